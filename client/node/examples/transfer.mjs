// Acquires two keys together.
import { Client } from 'loquet';

const locks = await new Client().lockAll(['accounts/bob', 'accounts/alice'], { wait: 60_000 });
try {
  for (const [key, token] of locks.tokens) console.log(`${key} ${token}`);
} finally {
  await locks.release();
}
