// Connects with a client certificate, and prints the identity that the server sees.
import { Client } from 'loquet';

const client = new Client({ tls: { cert: 'web/cert.pem', key: 'web/key.pem', ca: 'web/ca.pem' } });
await client.using('orders', async () => console.log((await client.who('orders')).holder.identity)); // web
