import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type ListenOptions, type Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../testing/scratch.ts";
import { remoteClientOf } from "./remote-client.ts";

async function connected(t: TestContext, address: ListenOptions) {
  const server = createServer({ pauseOnConnect: true }).listen(address);
  await once(server, "listening");
  const { path } = address;
  const client =
    path === undefined ? connect((server.address() as AddressInfo).port, "127.0.0.1") : connect(path);
  const [[socket]] = (await Promise.all([once(server, "connection"), once(client, "connect")])) as [
    [Socket],
    [],
  ];
  t.after(() => [client.destroy(), socket.destroy(), server.close()]);
  return { client, socket };
}

const tcp = { host: "127.0.0.1", port: 0 };

test("a client keeps its address and port after its connection has closed", async (t) => {
  const { client, socket } = await connected(t, tcp);
  const before = remoteClientOf(socket);
  socket.destroy();
  assert.equal(remoteClientOf(socket), before);
  assert.deepEqual(before, { remote: `127.0.0.1:${client.localPort}`, commonName: undefined });
});

test("a client that has reset its connection is not taken for one on a unix socket", async (t) => {
  const { client, socket } = await connected(t, tcp);
  await once(client.resetAndDestroy(), "close");
  assert.equal(remoteClientOf(socket).remote, "unknown");
  const local = await connected(t, { path: join(scratchDir(t), "socket") });
  assert.equal(remoteClientOf(local.socket).remote, "@");
});
