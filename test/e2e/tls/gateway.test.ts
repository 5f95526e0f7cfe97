// The JSON gateway over TLS, where etcd also serves it over HTTP/2. etcd and etcdlike get the same requests.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect } from "node:http2";
import { test } from "node:test";
import { WebSocket } from "ws";
import {
  createTlsFixture,
  curl,
  type Identity,
  secureFlags,
  startSecure,
  type TlsFixture,
} from "./support.ts";

const timeout = 120_000;
const put = `{"key":"Zm9v","value":"YmFy"}`;

for (const kind of ["etcd", "etcdlike"] as const) {
  test(`${kind}: the gateway serves JSON over HTTP/1.1 and HTTP/2 to clients with a certificate`, {
    timeout,
  }, async (t) => {
    const fixture = await createTlsFixture(t);
    const [member] = await startSecure(t, [kind], () => secureFlags(fixture));
    assert.ok(member !== undefined);
    const url = `https://${member.endpoint}/v3/kv`;
    const known: Identity = { ca: fixture.ca.caFile, pair: fixture.client };
    for (const version of ["1.1", "2"]) {
      const options = [`--http${version}`, "--write-out", " %{http_version} %{content_type}"];
      assert.match(
        await curl(known, ...options, `${url}/put`, "-d", put),
        new RegExp(` ${version} application/json$`),
      );
      assert.match(await curl(known, ...options, `${url}/range`, "-d", `{"key":"Zm9v"}`), /"value":"YmFy"/);
      assert.match(await curl(known, ...options, `${url}/range`, "-d", "{"), /unexpected EOF/);
      await assert.rejects(curl({ ca: fixture.ca.caFile }, ...options, `${url}/range`, "-d", "{}"));
    }
  });

  test(`${kind}: a watch over HTTP/2 accepts requests while it streams events`, { timeout }, async (t) => {
    const fixture = await createTlsFixture(t);
    const [member] = await startSecure(t, [kind], () => secureFlags(fixture));
    assert.ok(member !== undefined);
    const session = connect(`https://${member.endpoint}`, await credentialsOf(fixture));
    t.after(() => session.destroy());
    const stream = session.request({ ":method": "POST", ":path": "/v3/watch" }, { endStream: false });
    let output = "";
    stream.on("data", (chunk) => {
      output += chunk;
    });
    const waitForOutput = async (pattern: RegExp): Promise<void> => {
      while (!pattern.test(output)) await once(stream, "data");
    };
    stream.write(`{"create_request":{"key":"Zm9v"}}`);
    await waitForOutput(/"created":true/);
    await curl(
      { ca: fixture.ca.caFile, pair: fixture.client },
      `https://${member.endpoint}/v3/kv/put`,
      "-d",
      put,
    );
    await waitForOutput(/"events":\[\{"kv":\{"key":"Zm9v"/);
    stream.write(`{"create_request":{"key":"Zm9v","watch_id":"7"}}`);
    await waitForOutput(/"watch_id":"7","created":true/);
    stream.end(`{"cancel_request":{"watch_id":"7"}}`);
    await waitForOutput(/"watch_id":"7","canceled":true/);
  });

  test(`${kind}: the gateway serves a watch over a WebSocket to clients with a certificate`, {
    timeout,
  }, async (t) => {
    const fixture = await createTlsFixture(t);
    const [member] = await startSecure(t, [kind], () => secureFlags(fixture));
    assert.ok(member !== undefined);
    const { ca } = await credentialsOf(fixture);
    const url = `wss://${member.endpoint}/v3/watch`;
    await assert.rejects(once(new WebSocket(url, { ca }), "open"));
    const socket = new WebSocket(url, await credentialsOf(fixture));
    t.after(() => socket.terminate());
    await once(socket, "open");
    socket.send(`{"create_request":{"key":"Zm9v"}}`);
    assert.match(String((await once(socket, "message"))[0]), /"created":true/);
    const event = once(socket, "message");
    await curl(
      { ca: fixture.ca.caFile, pair: fixture.client },
      `https://${member.endpoint}/v3/kv/put`,
      "-d",
      put,
    );
    assert.match(String((await event)[0]), /"events":\[\{"kv":\{"key":"Zm9v"/);
  });
}

async function credentialsOf({ ca, client }: TlsFixture) {
  return {
    ca: await readFile(ca.caFile),
    cert: await readFile(client.certFile),
    key: await readFile(client.keyFile),
  };
}
