// Compiles only if the source is what index.d.ts declares.
import type * as declared from '../index';
import { Client } from '../lib/client';
import * as errors from '../lib/errors';

export const source: Omit<typeof declared, 'default'> = { Client, ...errors };
