import { once } from "node:events";
import { createServer, type Http2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { Call } from "../../api/call.ts";
import { silentLogger } from "../../lib/log.ts";
import { Tracer } from "./tracer.ts";

test("a tracer sends its remaining spans and stops, even if the collector never responds", async (t) => {
  const streams: Http2Stream[] = [];
  const collector = createServer().on("stream", (stream) => streams.push(stream.on("error", () => {})));
  await once(collector.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    for (const { session } of streams) session?.destroy();
    collector.close();
  });
  const address = `127.0.0.1:${(collector.address() as AddressInfo).port}`;
  const options = { address, samplingRatePerMillion: 1_000_000, serviceName: "etcd", instanceId: "" };
  const tracer = new Tracer(options, silentLogger);
  const call = { metadata: new Map(), peer: undefined } as unknown as Call;
  // One full batch is being exported, and one span is queued behind it.
  for (let i = 0; i < 513; i++) tracer.begin("etcdserverpb.KV/Put", call)?.(0, "");
  await once(collector, "stream");
  await Promise.all([tracer.stop(), once(collector, "stream")]);
});
