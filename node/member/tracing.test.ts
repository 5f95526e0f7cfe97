import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { decide } from "../config/command-line.ts";
import { silentLogger } from "../lib/log.ts";
import { eventually } from "../lib/testing/eventually.ts";
import { freePort, scratchDir } from "../lib/testing/scratch.ts";
import { type Fields, fieldsOf, startCollector } from "../observe/tracing/testing/collector.ts";
import { codecs } from "../wire/codecs.ts";
import { startMember } from "./start-member.ts";

const traceId = "0af7651916cd43dd8448eb211c80319c";
const spanId = "b7ad6b7169203331";

test("a member exports the same spans as etcd, and only for requests that belong to a sampled trace", async (t) => {
  const dir = scratchDir(t);
  const collector = await startCollector();
  t.after(() => collector.stop());
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const decision = decide({
    argv: [
      ...["--enable-distributed-tracing", `--distributed-tracing-address=${collector.address}`],
      ...["--distributed-tracing-instance-id=m1", `--data-dir=${dir}/data`],
      ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
      `--listen-peer-urls=unix://${dir}/peer`,
    ],
    environment: {},
    readFile: () => assert.fail("there is no file"),
  });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  const fail = (error: unknown): never => assert.fail(String(error));
  const options = { config: decision.config, log: silentLogger, onFatal: fail, onUnexpected: fail };
  const member = await startMember(options);
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  const call = (method: string, bytes: Uint8Array, flags: string): Promise<unknown> =>
    new Promise((resolve) => {
      const metadata = new Metadata();
      metadata.set("traceparent", `00-${traceId}-${spanId}-${flags}`);
      const same = (buffer: Buffer): Buffer => buffer;
      client.makeUnaryRequest(`/${method}`, same, same, Buffer.from(bytes), metadata, (error) =>
        resolve(error),
      );
    });
  const range = (key: string): Uint8Array =>
    codecs.RangeRequest.encode(codecs.RangeRequest.create({ key: Buffer.from(key) }));
  assert.equal(await call("etcdserverpb.KV/Range", range("a"), "01"), null);
  assert.notEqual(await call("etcdserverpb.KV/Range", range(""), "01"), null);
  assert.equal(await call("etcdserverpb.KV/Range", range("b"), "00"), null);
  client.close();
  // Stopping the member flushes the pending spans.
  await member.stop();
  const request = await eventually("the spans to arrive", () => collector.requests[0]);

  const [resourceSpans] = inner(fieldsOf(request), 1);
  const attributes = inner(inner(resourceSpans, 1)[0], 1).map(attribute);
  assert.deepEqual(attributes, ["service.instance.id=m1", "service.name=etcd"]);
  const spans = inner(inner(resourceSpans, 2)[0], 2);
  assert.equal(spans.length, 2);
  for (const [at, code] of [0, 3].entries()) {
    const span = spans[at] as Fields;
    const hex = (number: number): string =>
      Buffer.from((span.get(number) ?? [])[0] as Buffer).toString("hex");
    assert.deepEqual([hex(1), hex(4)], [traceId, spanId]);
    assert.equal(String(span.get(5)?.[0]), "etcdserverpb.KV/Range");
    assert.equal(span.get(6)?.[0], 2n);
    assert.ok((span.get(7)?.[0] as bigint) <= (span.get(8)?.[0] as bigint));
    const spanAttributes = inner(span, 9).map(attribute);
    for (const expected of [
      "rpc.system=grpc",
      "rpc.service=etcdserverpb.KV",
      "rpc.method=Range",
      "net.sock.peer.addr=127.0.0.1",
      `rpc.grpc.status_code=${code}`,
    ])
      assert.ok(spanAttributes.includes(expected), `${expected} in ${spanAttributes}`);
  }
});

function inner(fields: Fields | undefined, number: number): readonly Fields[] {
  return (fields?.get(number) ?? []).map((value) => fieldsOf(value as Buffer));
}

function attribute(fields: Fields): string {
  const [value] = inner(fields, 2);
  return `${fields.get(1)?.[0]}=${value?.get(1)?.[0] ?? value?.get(3)?.[0]}`;
}
