// Shows that maxHold ends the lock of work that hangs, and that check() notices it although the event loop is blocked.
import { Client } from 'loquet';

try {
  await new Client().using('import', { maxHold: 2000 }, ({ check }) => {
    for (;;) check(); // never yields, so lock.signal is not aborted until check() finds the loss
  });
} catch (error) {
  console.log(error.message); // lock 'import' may no longer be held: it has reached its maximum hold time (maxHold)
}
