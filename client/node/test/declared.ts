// Compiles only if the implementation matches the declarations in index.d.ts.
import type * as declared from '../index';
import { Client } from '../lib/client';
import * as errors from '../lib/errors';

export const source: Omit<typeof declared, 'default'> = { Client, ...errors };
