// Compiles only if the implementation matches the declarations in index.d.ts and testing.d.ts.
import type * as declared from '../index';
import type * as declaredTesting from '../testing';
import { Client } from '../lib/client';
import * as errors from '../lib/errors';
import { FakeServer } from '../lib/testing/fake-server';

export const source: Omit<typeof declared, 'default'> = { Client, ...errors };
export const testing: Omit<typeof declaredTesting, 'default'> = { FakeServer };
