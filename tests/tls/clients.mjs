// node-redis and ioredis over TLS. Usage: node clients.mjs NODE_FOLDER PORT [CERTIFICATE KEY], in the folder of ca.crt.
import assert from "node:assert";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const [folder, port, cert, key] = process.argv.slice(2);
const require = createRequire(`${folder}/`);
const address = { host: "127.0.0.1", port: Number(port) };
const tls = { ca: readFileSync("ca.crt"), ...(cert && { cert: readFileSync(cert), key: readFileSync(key) }) };

const clients = [
  await require("redis").createClient({ socket: { ...address, ...tls, tls: true } }).connect(),
  new (require("ioredis"))({ ...address, tls }),
];
for (const client of clients) {
  assert.equal(await client.echo("hello"), "hello");
  await client.quit();
}
