// Shows that a blocked event loop loses its lock, and that check() notices it.
import { Client } from 'loquet';

try {
  await new Client().using('import', { lease: 3000 }, ({ check }) => {
    for (;;) check(); // never yields, so nothing is renewed
  });
} catch (error) {
  console.log(error.message); // lock 'import' may no longer be held: ... this process was blocked for 2.3 s
}
