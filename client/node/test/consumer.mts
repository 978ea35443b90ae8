// A sample application. package.test.js compiles it against the installed package, as ESM and as CommonJS.
import { Client, HeldError, type AcquireOptions, type Lock } from 'loquet';
import { FakeServer } from 'loquet/testing';

export const fake: Client = new FakeServer().client({ logger: console, onEvent: ({ kind }) => kind.length });

export async function use(client: Client, error: unknown): Promise<bigint> {
  // @ts-expect-error tryAcquire may return null
  const maybe: Lock = await client.tryAcquire('k');
  await client.lockAll(['a'], { keepAtLeast: 60_000 });
  // @ts-expect-error a number cannot represent every token
  await client.adopt(maybe.key, 17);
  if (error instanceof HeldError) console.log(error.holder?.remaining.toFixed());
  return client.using('k', { wait: 1, signal: AbortSignal.timeout(1) }, async ({ token }) => token);
}

export async function nightly(client: Client): Promise<number> {
  // @ts-expect-error oncePer is required
  await client.scheduled('k', { at: 'any', takeOver: true }, () => {});
  // @ts-expect-error at is required
  await client.scheduled('k', { oncePer: 1000 }, () => {});
  // @ts-expect-error a skip has no result
  const attempt: number = await client.scheduled('k', { oncePer: 1000, at: 'any', overdueAfter: 1000 }, (_, run) => run.attempt);
  const options = { oncePer: 1000, at: '00:00 UTC', overdueAfter: 'never' } as const;
  return await client.scheduled('k', options, async (_, { launched }) => launched.getTime()) ?? attempt;
}

export async function pools(client: Client): Promise<string | undefined> {
  const gpus = ['gpu0', 'gpu1'] as const;
  // @ts-expect-error a string is not a list of items
  await client.acquire('k', { pool: 'gpu0,gpu1' });
  // @ts-expect-error a set of keys has no pool
  await client.lockAll(['a'], { pool: 2 });
  // @ts-expect-error the token may not hold the key
  console.log((await client.check('k', 1n)).remaining);
  return client.using('k', { pool: gpus }, ({ item }) => item);
}

export async function reuse(client: Client, options: AcquireOptions): Promise<Error> {
  await client.lockAll(['a'], options);
  await client.lockAll(['a'], { ...options, wait: 1 });
  await client.lockAll(['a'], { pool: undefined });
  await client.election('k', options).campaign('v', options);
  return new HeldError('held', { holder: { identity: 'web', name: '', heldFor: 1, remaining: 1, limit: 1 } });
}

export async function elect(client: Client): Promise<bigint | undefined> {
  const election = client.election('k', { lease: 1000 });
  await using leadership = await election.campaign(new Uint8Array(1));
  await using observer = election.observe({ signal: leadership.signal });
  for await (const { leader } of observer) console.log(leader?.text.length);
  // @ts-expect-error a string is not a list of keys
  await client.lockAll('ab');
  await using set = await client.lockAll(['a', 'b'], { value: 'v' });
  return election.run('v', () => set.tokens.get('a'));
}
