// The entry point for import and for bundlers. It exports the same classes as index.js.
import './lib/import-builtins.mjs';
import loquet from './index.js';

export const {
  Client,
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  PoolMismatchError, UnfinishedError, ClosedError,
} = loquet;
export default loquet;
