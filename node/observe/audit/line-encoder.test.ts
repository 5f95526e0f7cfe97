import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { AuditEntry } from "../../api/audit/entry.ts";
import { leaseId } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { keyOfCutText } from "../../lib/text/key-text.ts";
import { LineEncoder, lineBytesMax } from "./line-encoder.ts";
import { entryOf, operationOf } from "./testing/entries.ts";

const wallMs = Date.UTC(2027, 0, 5, 9, 12, 44, 31);

function lineOf(entry: AuditEntry, memberName = "m1", prefixes: readonly Uint8Array[] = []): string {
  const encoder = new LineEncoder({ memberName, prefixes }, 0);
  encoder.append(entry, wallMs);
  return new TextDecoder("utf-8", { fatal: true }).decode(encoder.take());
}

test("a line has the documented fields", () => {
  const keys = [
    operationOf("put", "/a", { lease: leaseId(255n) }),
    operationOf("delete", "/b/", { rangeEnd: Buffer.from("/b0"), deleted: 3 }),
  ];
  assert.equal(
    lineOf(entryOf({ method: "KV.Txn", subject: { keys, details: { succeeded: true, role: undefined } } })),
    '{"ts":"2027-01-05T09:12:44.031Z","audit":"write","method":"KV.Txn","member":"m1","user":"alice",' +
      '"remote":"10.0.0.7:51234","succeeded":true,"keys":[{"op":"put","key":"/a","lease":"00000000000000ff"},' +
      '{"op":"delete","key":"/b/","rangeEnd":"/b0","deleted":3}],"outcome":"ok","revision":5}\n',
  );
});

test("a line lists the prefixes of its audit log as far as they fit, and never a part of one", () => {
  const fieldsOf = (...texts: readonly string[]) => {
    const { prefixes, omittedPrefixes } = JSON.parse(
      lineOf(
        entryOf(),
        "m1",
        texts.map((text) => Buffer.from(text)),
      ),
    );
    return [prefixes, omittedPrefixes];
  };
  assert.deepEqual(fieldsOf("/a/", "/b\n"), [["/a/", "/b\\u000a"], undefined]);
  assert.deepEqual(fieldsOf("/a/", "p".repeat(256), "/b/"), [["/a/", "/b/"], 1]);
});

test("cached fragments follow the time, the kind and the user of a connection", () => {
  const encoder = new LineEncoder({ memberName: "m1" }, 4096);
  const first = entryOf();
  const rows = [
    [wallMs, "write", "alice", 0],
    [wallMs + 968, "read", "bob", 10],
    [wallMs + 969, "write", "", 999],
    [wallMs - 60_000, "write", "alice", Number.MAX_SAFE_INTEGER],
  ] as const;
  for (const [ms, kind, user, revision] of rows) encoder.append({ ...first, kind, user, revision }, ms);
  const lines = Buffer.from(encoder.take()).toString().trimEnd().split("\n");
  assert.deepEqual(
    lines
      .map((line) => JSON.parse(line))
      .map(({ ts, audit, user, revision }) => [Date.parse(ts), audit, user, revision]),
    rows,
  );
});

test("any key becomes printable text on one line, from which its bytes can be recovered", () => {
  const random = new SeededRandom(1);
  const parts = [
    "a",
    "\\",
    '"',
    "\n",
    "\x1b[2J",
    "\x7f",
    "\u0085",
    "\u2028",
    "\u202e",
    "é",
    "😀",
    "x41",
    "u0041",
    "...",
  ]
    .map((text) => Buffer.from(text))
    .concat([0x00, 0x80, 0xc3, 0xff].map((byte) => Buffer.of(byte)));
  for (let i = 0; i < 2000; i++) {
    const key = Buffer.concat(
      Array.from({ length: random.below(6) }, () => parts[random.below(parts.length)] as Buffer),
    );
    const line = lineOf(entryOf({ subject: { keys: [operationOf("put", key)] } }));
    assert.doesNotMatch(line.slice(0, -1), /[\p{Cc}\p{Zl}\p{Bidi_Control}]/u);
    const parsed = keyOfCutText(JSON.parse(line).keys[0].key);
    assert.deepEqual([Buffer.from(parsed.key), parsed.isCut], [key, false]);
  }
  assert.match(
    lineOf(entryOf({ user: "jörg\n", subject: { keys: [operationOf("put", "/größe")] } })),
    /"jörg\\\\u000a".*"\/größe"/,
  );
});

test("a long key or name is cut with a mark", () => {
  const keys = [operationOf("put", "k".repeat(1024)), operationOf("put", "k".repeat(1025))];
  const line = JSON.parse(lineOf(entryOf({ user: "u".repeat(1e6), subject: { keys } })));
  assert.equal(line.user, `${"u".repeat(256)}\\...`);
  assert.deepEqual(
    line.keys.map(({ key }: { key: string }) => key),
    ["k".repeat(1024), `${"k".repeat(1024)}\\...`],
  );
});

test("a line with too many keys lists its deletes first, and counts the rest", () => {
  const puts = Array.from({ length: 100 }, (_, i) => operationOf("put", String(i).padEnd(1000, "k")));
  const line = JSON.parse(
    lineOf(entryOf({ subject: { keys: [...puts, operationOf("delete", "/last")], omittedKeys: 5 } })),
  );
  assert.deepEqual(line.keys[0], { op: "delete", key: "/last" });
  assert.equal(line.keys.length + line.omittedKeys, 106);
});

test("a line stays within its limit when every field has the longest escapes", () => {
  const [text, bytes] = ["\x01".repeat(5000), Buffer.alloc(5000, 1)];
  const longest = { user: text, error: { code: "FailedPrecondition", message: text } };
  const details = { role: text, permission: text, key: bytes, rangeEnd: bytes };
  for (const length of [1, 7, 100, 5000]) {
    const keys = Array(2000).fill(
      operationOf("delete", bytes.subarray(0, length), { rangeEnd: bytes.subarray(0, length) }),
    );
    for (const subject of [{ details }, { keys }, { details, keys }]) {
      for (const outcome of ["rejected", "unknown"] as const) {
        const line = lineOf(
          entryOf({ ...longest, outcome, subject, revision: Number.MAX_SAFE_INTEGER }),
          text,
          Array(100).fill(Buffer.from("/p")),
        );
        assert.ok(Buffer.byteLength(line) <= lineBytesMax, `${Buffer.byteLength(line)} bytes`);
        assert.equal(JSON.parse(line).outcome, outcome);
      }
    }
  }
});

for (const [kind, length] of [
  ["a long name", 1_000_000],
  ["a short name that is a slice of a long text", 20],
] as const) {
  test(`an open connection does not retain ${kind}`, () => {
    setFlagsFromString("--expose-gc");
    const collectGarbage: () => void = runInNewContext("gc");
    const retainedBytes = (): number => {
      collectGarbage();
      // A V8 background thread sweeps the buffers, and the next GC waits for it.
      collectGarbage();
      const { heapUsed, external } = process.memoryUsage();
      return heapUsed + external;
    };
    const encoder = new LineEncoder({ memberName: "m1" }, 0);
    const clients = Array.from({ length: 100 }, () => ({ remote: "10.0.0.7:1", commonName: undefined }));
    const bytesBefore = retainedBytes();
    for (const client of clients) {
      const user = Buffer.alloc(1_000_000, "u").toString().slice(0, length);
      encoder.append(entryOf({ kind: "login", user, client }), wallMs);
      encoder.take();
    }
    const addedBytes = retainedBytes() - bytesBefore;
    assert.ok(addedBytes < 10_000_000, `${clients.length} connections retain ${addedBytes} bytes`);
    // This keeps the encoder alive during the measurement.
    assert.equal(encoder.length, 0);
  });
}

for (const outcome of ["rejected", "failed"] as const) {
  test(`a line with the outcome ${outcome} lists only the keys that fit in 2 KiB`, () => {
    const error = { code: "PermissionDenied", message: "e".repeat(256) };
    for (const [key, isListed] of [
      ["/a", true],
      ["k".repeat(1024), true],
      [Buffer.alloc(1024, 1), false],
    ] as const) {
      const keys = Array(128).fill(operationOf("get", key));
      const text = lineOf(entryOf({ outcome, error, subject: { keys } }));
      const line = JSON.parse(text);
      assert.ok(text.length <= 2048, `${text.length} bytes`);
      assert.deepEqual([line.keys.length > 0, line.keys.length + line.omittedKeys], [isListed, 128]);
    }
  });
}

test("the key of a rejected permission is cut like a name", () => {
  const subject = { details: { key: Buffer.alloc(1024, "k") } };
  assert.equal(JSON.parse(lineOf(entryOf({ outcome: "rejected", subject }))).key, `${"k".repeat(256)}\\...`);
  assert.equal(JSON.parse(lineOf(entryOf({ subject }))).key, "k".repeat(1024));
});
