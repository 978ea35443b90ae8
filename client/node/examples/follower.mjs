// Prints the leader's address whenever it changes.
import { Client } from 'loquet';

for await (const { leader } of new Client().election('leader').observe()) {
  console.log(leader ? `the leader is at ${JSON.stringify(leader.text)}` : 'no leader');
}
