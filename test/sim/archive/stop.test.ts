// What an archiver reports when it cannot store entries, and when it is stopped. It runs on virtual time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { decodeSegment } from "../../../node/tools/archive/format/format.ts";
import { SimEnvironment } from "./environment.ts";

function start(prepare: (env: SimEnvironment) => void = () => {}) {
  const lines: string[] = [];
  const env = new SimEnvironment({ seed: 1, source: "service" }, {}, (line) => lines.push(line));
  prepare(env);
  const host = env.addHost(new Map([["member", () => env.main.members]]));
  const { archiver, stopping, running } = must(host.process, "the archiver runs");
  return {
    env,
    archiver,
    log: () => lines.join("\n"),
    /** Returns the message of the archiver's failure, or "stored". */
    async stop(): Promise<string> {
      stopping.abort();
      await env.runFor(20_000);
      assert.deepEqual(env.failures, []);
      return Promise.race([running, "still running"]).then((result) =>
        typeof result === "string" ? result : (result?.message ?? "stored"),
      );
    },
  };
}

function storedIndexOf({ bucket }: SimEnvironment): number {
  const segments = [...bucket.files].filter(([name]) => name.endsWith(".seg"));
  return Math.max(...segments.map(([name, { bytes }]) => decodeSegment(bytes, name).header.lastIndex));
}

test("a stop succeeds once the entries that were committed before it are stored", async () => {
  const { env, stop } = start();
  await env.runFor(8_000);
  env.main.append("write");
  const { index } = env.main.last;
  assert.equal(await stop(), "stored");
  assert.ok(storedIndexOf(env) >= index);
});

test("a stop between two sessions stores the entries too", async () => {
  const { env, log, stop } = start();
  await env.runFor(8_000);
  const other = env.create({ clusterId: 2n, size: 1, revision: 1 });
  const host = env.addHost(new Map([["member", () => other.members]]));
  host.adopted = other;
  env.restart(host, 0);
  const hasEnded = () => /archiver 1: stopped writing the timeline/.test(log());
  for (let i = 0; i < 1_000 && !hasEnded(); i++) await env.runFor(200);
  assert.ok(hasEnded());
  env.main.append("write");
  const { index } = env.main.last;
  assert.equal(await stop(), "stored");
  assert.ok(storedIndexOf(env) >= index);
});

test("a stop without a member succeeds if every known entry is stored, and says that it could not ask", async () => {
  const { env, log, stop } = start();
  await env.runFor(8_000);
  env.main.end();
  await env.runFor(2_000);
  assert.equal(await stop(), "stored");
  assert.match(log(), /no member responds/);
});

test("a segment that conflicts with no file is a lasting failure, and its entries are stored afterwards", async () => {
  const { env, archiver, log, stop } = start();
  await env.runFor(8_000);
  env.bucket.falseConflicts = /\.seg$/;
  env.main.append("write");
  const { index } = env.main.last;
  await env.runFor(30_000);
  assert.match(log(), /failed; retrying.*\.seg was not created, but does not exist/);
  assert.match(archiver.state.problems.join(), /does not exist/);
  assert.doesNotMatch(log(), /recovered from a failure/, "a successful listing does not hide the failure");
  env.bucket.falseConflicts = undefined;
  await env.runFor(6_000);
  assert.equal(await stop(), "stored");
  assert.ok(storedIndexOf(env) >= index);
});

for (const [file, pattern] of [
  ["a range's record", /^ranges\//],
  ["a base snapshot's record", /^bases\/.*\.json$/],
] as const) {
  test(`${file} that conflicts with no file is a lasting failure, and fails the stop`, async () => {
    const { env, archiver, log, stop } = start(({ bucket }) => {
      bucket.falseConflicts = pattern;
    });
    await env.runFor(15_000);
    assert.match(archiver.state.problems.join(), /\.json was not created/);
    assert.doesNotMatch(log(), /recovered from a failure|stored a base snapshot/);
    assert.match(await stop(), /\.json was not created/);
  });
}

test("a stop fails if the archiver has never reached its storage or a member", async () => {
  const withoutStorage = start((env) => {
    env.isStorageDown = true;
  });
  await withoutStorage.env.runFor(2_000);
  assert.match(await withoutStorage.stop(), /not stored: .*the storage does not respond/);
  const withoutMember = start((env) => env.main.end());
  await withoutMember.env.runFor(2_000);
  assert.match(await withoutMember.stop(), /not stored: .*no connection/);
});

test("a stop fails while the archiver rejects its cluster, and the log says why the session has ended", async () => {
  const { env, log, stop } = start();
  await env.runFor(8_000);
  env.main.end();
  env.main = env.create({ clusterId: 2n, size: 1, revision: 1 });
  await env.runFor(10_000);
  assert.match(log(), /stopped writing the timeline.*no member continues/);
  assert.match(await stop(), /not stored: .*the location belongs to cluster 1/);
});

test("a stop fails if the member is too far ahead to catch up with", async () => {
  const { env, stop } = start();
  await env.runFor(8_000);
  for (let i = 0; i < 8_000; i++) env.main.append("write");
  assert.match(await stop(), /not stored: .*ends with entry \d+/);
});

for (const [files, pattern] of [
  ["segments", /\.seg$/],
  ["segments and heads", /./],
] as const) {
  test(`a stop fails if the storage has acknowledged the last ${files} without storing them`, async () => {
    const { env, stop } = start();
    await env.runFor(8_000);
    env.bucket.droppedWrites = pattern;
    env.main.append("write");
    assert.match(await stop(), /cannot be restored: .*\.seg is missing/);
  });
}

/** Starts an archiver whose reads of base snapshots end after `delayMs`, and calls `onRead` before they do. */
function startWithSlowReads(delayMs: number, onRead = (_env: SimEnvironment, _name: string) => {}) {
  return start((env) => {
    env.bucket.onRead = async (name) => {
      if (!name.endsWith(".db")) return;
      await new Promise<void>((resolve) => env.after(delayMs, resolve));
      onRead(env, name);
    };
  });
}

test("a stop during the first read-back waits for its result", async () => {
  const damage = ({ bucket }: SimEnvironment, name: string) => {
    must(bucket.files.get(name), "it is listed").bytes.fill(0);
    bucket.droppedWrites = /\.damaged$/;
  };
  for (const [{ env, archiver, stop }, result] of [
    [startWithSlowReads(8_000), /^stored$/],
    [startWithSlowReads(4_000, damage), /cannot be restored/],
    [startWithSlowReads(60_000), /not read back within 10 s/],
  ] as const) {
    await env.runFor(6_000);
    assert.equal(archiver.state.isRestorable, undefined);
    assert.match(await stop(), result);
  }
});
