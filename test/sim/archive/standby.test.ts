// Several archivers of one cluster: one writes, and the others stand by. They run on virtual time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { decodeHead, decodeRange, decodeSegment, names } from "../../../node/tools/archive/format/format.ts";
import { type Host, SimEnvironment } from "./environment.ts";

/** This seed draws a bucket with conditional writes and without Object Lock. */
const seed = 2;

async function start(count: number) {
  const written: string[] = [];
  const env = new SimEnvironment({ seed, source: "service" }, { onWrite: (name) => written.push(name) });
  assert.deepEqual([env.bucket.isExclusive, env.bucket.lockMs], [true, 0]);
  const endpoints = new Map([["member", () => env.main.members]]);
  const hosts = Array.from({ length: count }, () => env.addHost(endpoints));
  const write = async (durationMs: number) => {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= 1_000) {
      env.main.append("write");
      await env.runFor(1_000);
    }
    assert.deepEqual(env.failures, []);
  };
  await write(12_000);
  const stateOf = (host: Host) => must(host.process, "the archiver runs").archiver.state;
  const segments = () =>
    [...env.bucket.files]
      .filter(([name]) => name.endsWith(".seg"))
      .map(([name, { bytes }]) => decodeSegment(bytes, name).header);
  return {
    env,
    written,
    write,
    stateOf,
    segments,
    writer: must(
      hosts.find((host) => !stateOf(host).isStandby),
      "one archiver writes",
    ),
    standbys: hosts.filter((host) => stateOf(host).isStandby),
    head: () => decodeHead(must(env.bucket.files.get(names.head(1)), "a head").bytes, "the head"),
  };
}

test("one of three archivers writes all segments and base snapshots, and the others are healthy", async () => {
  const { env, written, write, stateOf, segments, standbys } = await start(3);
  assert.equal(standbys.length, 2);
  const { sequence } = must(segments().at(-1), "a segment");
  written.length = 0;
  await write(env.baseIntervalMs);
  const later = segments().filter((one) => one.sequence > sequence);
  assert.equal(new Set(later.map(({ writerId }) => writerId)).size, 1);
  assert.equal(written.filter((name) => name.endsWith(".db")).length, 1);
  for (const { isStandby, isRestorable, problems, lagMs } of standbys.map(stateOf))
    assert.deepEqual([isStandby, isRestorable, problems, lagMs < 5_000], [true, true, [], true]);
});

test("a standby takes over without a gap, although the members have dropped the entries", async () => {
  const { env, written, write, segments, writer } = await start(2);
  env.kill(writer);
  await write(2_000);
  await env.runFor(500);
  for (const member of env.main.members) member.firstIndex = env.main.log.length - 1;
  const { index } = env.main.last;
  await write(6_000);
  assert.ok((segments().at(-1)?.lastIndex ?? 0) >= index);
  assert.ok(!written.includes(names.range(2)));
});

test("a standby that is stopped stores the entries that the writer has not", async () => {
  const { env, segments, writer, standbys } = await start(2);
  const { stopping, running } = must(standbys[0]?.process, "a standby runs");
  env.kill(writer);
  env.main.append("write");
  const { index } = env.main.last;
  stopping.abort();
  await env.runFor(20_000);
  assert.equal(await running, undefined);
  assert.ok((segments().at(-1)?.lastIndex ?? 0) >= index);
});

test("a standby reports the lag of the archive while it cannot take over, and fails at a stop", async () => {
  const { env, write, stateOf, writer, standbys } = await start(2);
  const standby = must(standbys[0], "a standby");
  env.kill(writer);
  env.bucket.falseConflicts = /\.seg$/;
  await write(15_000);
  assert.ok(stateOf(standby).lagMs >= 15_000);
  assert.match(stateOf(standby).problems.join(), /\.seg was not created/);
  standby.process?.stopping.abort();
  await env.runFor(20_000);
  assert.notEqual(await Promise.race([standby.process?.running, "still storing"]), undefined);
});

for (const stopped of ["writer", "standby"] as const) {
  test(`the head shows a running archiver within 10 s after the ${stopped} has stopped`, async () => {
    const { env, write, head, writer, standbys } = await start(2);
    await write(env.windowMs / 2);
    const process = must((stopped === "writer" ? writer : standbys[0])?.process, "it runs");
    process.stopping.abort();
    await env.runFor(10_000);
    assert.equal(await process.running, undefined);
    assert.notEqual(head().intervalMs, null);
  });
}

test("a base snapshot that retention has deleted while an archiver could not look is no damage", async () => {
  const { env, write, stateOf, standbys } = await start(2);
  const standby = must(standbys[0], "a standby");
  const durationMs = env.windowMs + 2 * env.baseIntervalMs;
  standby.pausedUntilMs = env.trueMs + durationMs;
  await write(durationMs + 10_000);
  assert.equal(stateOf(standby).lastDamageMs, undefined);
});

test("a writer that resumes after retention has deleted its next segment reports no damage", async () => {
  const { env, write, stateOf } = await start(2);
  const { promise, resolve: resume } = Promise.withResolvers<void>();
  let delayed = "";
  env.bucket.onCreate = (name) => {
    if (!name.endsWith(".seg") || delayed !== "") return undefined;
    delayed = name;
    return promise;
  };
  await write(env.windowMs);
  const later = new Map([...env.bucket.files].filter(([name]) => name.endsWith(".seg") && name > delayed));
  for (let i = 0; i < 60 && env.bucket.files.has(delayed); i++) await write(1_000);
  // Retention has got no further than to that segment.
  env.bucket.onRead = (name) => {
    const file = later.get(name);
    if (file !== undefined) env.bucket.files.set(name, file);
    return undefined;
  };
  resume();
  await write(10_000);
  for (const host of env.hosts) assert.equal(stateOf(host).lastDamageMs, undefined);
});

test("an archiver leaves a cluster that still runs, once its endpoint leads to the restored one", async () => {
  const { env, stateOf, writer } = await start(1);
  const old = env.main;
  const { index, revision } = old.last;
  const range = must(stateOf(writer).current, "it has a range").id;
  const restoredFrom = { members: [], index, revision, range, lineage: [], replaces: [], endRevision: 0 };
  const restored = env.create({ clusterId: 2n, size: 1, revision, parent: old, restoredFrom });
  (writer.endpoints as Map<string, unknown>).set("member", () => restored.members);
  await env.runFor(env.windowMs / 2);
  assert.equal(stateOf(writer).current?.clusterId, "2");
});

test("an archiver without a member lists the archive no more often than one at work", async () => {
  const { env, writer } = await start(1);
  const listingsIn = async (durationMs: number) => {
    const before = env.bucket.listingCount ?? 0;
    await env.runFor(durationMs);
    return (env.bucket.listingCount ?? 0) - before;
  };
  const atWork = await listingsIn(60_000);
  env.main.end();
  env.restart(writer, 0);
  await env.runFor(10_000);
  const waiting = await listingsIn(60_000);
  assert.ok(waiting > 0 && waiting <= atWork, `${waiting} listings, and ${atWork} at work`);
});

test("a restored cluster does not count an outage of the storage as the silence of its parent", async () => {
  const { env, written, write } = await start(1);
  const { index, revision } = env.main.last;
  const { id: range } = decodeRange(must(env.bucket.files.get(names.range(1)), "a range").bytes, "the range");
  const restoredFrom = { members: [], index, revision, range, lineage: [], replaces: [], endRevision: 0 };
  const copy = env.create({ clusterId: 2n, size: 1, revision, parent: env.main, restoredFrom });
  const host = env.addHost(new Map([["copy", () => copy.members]]));
  await env.runFor(1_500);
  env.isStorageDown = true;
  await write(env.windowMs);
  env.isStorageDown = false;
  await write(20_000);
  assert.equal(host.process?.archiver.state.foreignCluster, "2");
  assert.ok(!written.includes(names.range(2)));
});
