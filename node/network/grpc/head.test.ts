import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { type GrpcHead, headOf, type Target } from "./head.ts";
import { HeadCache } from "./http2/head-cache.ts";
import { HpackDecoder } from "./http2/hpack-decoder.ts";
import { type RequestHead, requestHead } from "./http2/request-head.ts";

const targets = new Map(
  ["/a/A", "/a/B"].map((path) => [path, { kind: "target", route: { path } } as Target]),
);

function fieldsOf(path: string, timeout: string, token: string): string[] {
  const pseudo = [":method", "POST", ":scheme", "http", ":path", path];
  return [...pseudo, "content-type", "application/grpc", "grpc-timeout", timeout, "token", token];
}

function cachedReader(): (fields: readonly string[]) => RequestHead {
  const cache = new HeadCache(new HpackDecoder({ tableBytes: 4096, listBytesMax: 4096 }));
  return (fields) => {
    const literals = fields.flatMap((text, i) => [
      ...(i % 2 === 0 ? [0] : []),
      text.length,
      ...Buffer.from(text),
    ]);
    return cache.head(Uint8Array.from(literals), 0, literals.length);
  };
}

test("calls that differ only in their deadline share one metadata object", () => {
  const read = cachedReader();
  const [one, other] = ["5S", "4999m"].map(
    (time) => headOf(read(fieldsOf("/a/A", time, "x")), targets) as GrpcHead,
  );
  assert.deepEqual([one?.timeoutMs, other?.timeoutMs], [5_000, 4_999]);
  assert.equal(one?.metadata, other?.metadata);
});

test("cached header parsing gives the same result as uncached parsing, after any earlier requests", () => {
  const outcomeOf = (read: () => RequestHead): unknown => {
    try {
      const request = read();
      return [request.fields, headOf(request, targets)];
    } catch (error) {
      return error;
    }
  };
  const random = new SeededRandom(1);
  const oneOf = (...texts: string[]) => texts[random.below(texts.length)] as string;
  const read = cachedReader();
  for (let i = 0; i < 1_000; i++) {
    const timeout = oneOf(`${i}m`, `${i}S`, "15", "1\nS", "");
    const fields = fieldsOf(oneOf("/a/A", "/a/B", "/a/C"), timeout, oneOf("w", "x", "y", "z"));
    assert.deepEqual(
      outcomeOf(() => read(fields)),
      outcomeOf(() => requestHead(fields, false)),
    );
  }
});
