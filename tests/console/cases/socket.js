// The WebSocket without a browser: refusals, limits and malformed frames.

import assert from "node:assert/strict";
import { test } from "node:test";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { connect } from "node:tls";
import { Server, until } from "../fixture/server.js";

const MASK = [1, 2, 3, 4];
const masked = (text) => Buffer.from(text).map((byte, at) => byte ^ MASK[at % 4]);
const frame = (first, text) => Buffer.from([first, 0x80 | text.length, ...MASK, ...masked(text)]);
const UPGRADE = {
  connection: "Upgrade",
  upgrade: "websocket",
  "sec-websocket-version": "13",
  "sec-websocket-key": btoa("sixteen bytes ok"),
};

/** Resolves to the open socket, or to the status of a refusal. */
function open(server, headers = {}, transport = { agent: false }) {
  return new Promise((resolve, reject) => {
    const request = get(`${server.url}console/socket`, { ...transport, headers: { ...UPGRADE, ...headers } });
    request.on("error", reject).on("response", (response) => resolve(response.resume().statusCode));
    request.on("upgrade", (_, socket, head) => {
      let received = head.toString("latin1");
      socket.on("data", (data) => (received += data.toString("latin1"))).on("error", () => {});
      resolve(Object.assign(socket, { receives: (text) => until(() => received.includes(text)) }));
    });
  });
}

test("the socket is refused for other websites, bad handshakes and http-console no", async (t) => {
  const server = await Server.start(t);
  for (const origin of ["http://other.invalid", "http://127.0.0.1:1", "null"])
    assert.equal(await open(server, { origin }), 403);
  assert.equal(await open(server, { host: "other.invalid", origin: "http://other.invalid" }), 421);
  for (const header of Object.keys(UPGRADE)) assert.equal(await open(server, { [header]: "8" }), 400);
  const off = await Server.start(t, "--http-console no");
  assert.deepEqual([await open(off), (await fetch(off.url)).status], [403, 403]);
});

test("the socket joins fragments, answers pings and closes on a malformed frame", async (t) => {
  const server = await Server.start(t);
  const socket = await open(server);
  socket.write(Buffer.concat([frame(0x02, "ECH"), frame(0x89, "hi"), frame(0x00, ""), frame(0x80, "O joined\r\n")]));
  await socket.receives("\x8a\x02hi\x82\x0c$6\r\njoined\r\n");
  socket.write(frame(0x88, ""));
  await socket.receives("\x88\x02\x03\xe8");
  const badOpcodes = [0x80, 0x81, 0x83, 0xc2, 0x09].map((first) => frame(first, "SET k v\r\n"));
  const [unmasked, longPing] = [Buffer.from([0x82, 0]), Buffer.from([0x89, 0xfe])];
  for (const malformed of [...badOpcodes, unmasked, longPing]) {
    const socket = await open(server);
    socket.write(malformed);
    await socket.receives("\x88\x02\x03\xea");
  }
  assert.equal(await server.call("DBSIZE"), 0);
  await until(async () => (await server.call("INFO clients")).includes("connected_clients:1\r"));
});

test("the socket needs a password, and an endless frame meets the limits before AUTH", async (t) => {
  const server = await Server.start(t);
  await server.call("CONFIG SET requirepass pw");
  const socket = await open(server);
  socket.write(frame(0x82, "GET k\r\n"));
  await socket.receives("-NOAUTH");
  const header = Buffer.from([0x82, 0xff, 0x7f, ...Array(7).fill(0xff), ...MASK]);
  socket.write(Buffer.concat([header, masked("*1\r\n$9999999\r\n".padEnd(32768))]));
  await socket.receives("unauthenticated bulk length");
});

test("sockets count towards maxclients, and leave room for health checks", async (t) => {
  const small = await Server.start(t, "--maxclients 1");
  await (await open(small)).receives("max number of clients");
  const server = await Server.start(t, "--http-maxclients 4");
  await open(server);
  await open(server);
  await (await open(server)).receives("too many console connections");
  assert.equal((await fetch(`${server.url}livez`)).status, 200);
});

test("a socket that is not read meets the output limit", async (t) => {
  const server = await Server.start(t);
  await server.call("CONFIG SET client-output-buffer-limit", "pubsub 1mb 0 0");
  const socket = await open(server);
  socket.write(frame(0x82, "SUBSCRIBE news\r\n"));
  await socket.receives("news");
  socket.pause();
  await until(async () => (await server.call("PUBLISH news", "v".repeat(400_000))) === 0);
  await until(async () => /output_buffer_limit_disconnections:1\r/.test(await server.call("INFO stats")));
  socket.destroy();
});

test("a client certificate signs the socket in", async (t) => {
  const { folder } = await Server.start(t);
  const request =
    "req -x509 -newkey ed25519 -nodes -subj /CN=ada -addext basicConstraints=CA:FALSE -keyout key -out crt";
  execFileSync("openssl", request.split(" "), { cwd: folder, stdio: "pipe" });
  const files = `--tls-cert-file ${folder}/crt --tls-key-file ${folder}/key --tls-ca-cert-file ${folder}/crt`;
  const server = await Server.start(t, `--http-tls yes --tls-auth-clients-user CN ${files}`);
  await server.call("ACL SETUSER ada on +@all");
  const [cert, key] = ["crt", "key"].map((name) => readFileSync(`${folder}/${name}`));
  const createConnection = () => connect(server.httpPort, "127.0.0.1", { cert, key, ca: cert, servername: "ada" });
  const socket = await open(server, {}, { createConnection });
  socket.write(frame(0x82, "ACL WHOAMI\r\n"));
  await socket.receives("$3\r\nada");
});
