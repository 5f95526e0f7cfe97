import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../lib/testing/scratch.ts";
import { JournalOutput } from "./journal.ts";
import { listenForDatagrams } from "./testing/datagram-listener.ts";

const info = { level: "warn", caller: "raft/raft.ts:7" } as const;

test("sends each log line as one datagram with the same fields as etcd", (t) => {
  const path = join(scratchDir(t), "socket");
  const journal = listenForDatagrams(path);
  t.after(() => journal.close());
  const fallbackLines: string[] = [];
  const output = new JournalOutput({ write: (line) => fallbackLines.push(line) }, path);
  assert.equal(String(journal.received()), "\n");
  output.write('{"msg":"a line"}\n', info);
  assert.equal(
    String(journal.received()),
    'PRIORITY=4\nPACKAGE=raft\nSYSLOG_IDENTIFIER=etcdlike\nMESSAGE={"msg":"a line"}\n',
  );
  output.write("two\nlines\n", { ...info, level: "error" });
  const datagram = journal.received();
  assert.ok(String(datagram).startsWith("PRIORITY=3\n"));
  assert.deepEqual(
    datagram.subarray(datagram.indexOf("MESSAGE\n")),
    Buffer.from("MESSAGE\n\x09\0\0\0\0\0\0\0two\nlines\n"),
  );
  assert.deepEqual(fallbackLines, []);
});

test("falls back to stderr for lines that the journal does not accept", (t) => {
  const path = join(scratchDir(t), "socket");
  const journal = listenForDatagrams(path);
  const fallbackLines: string[] = [];
  const output = new JournalOutput({ write: (line) => fallbackLines.push(line) }, path);
  const long = `${"x".repeat(1 << 20)}\n`;
  output.write(long, info);
  journal.close();
  output.write("later\n", info);
  assert.deepEqual(fallbackLines, [long, "later\n"]);
  assert.throws(() => new JournalOutput({ write() {} }, join(path, "none")), /errno/);
});
