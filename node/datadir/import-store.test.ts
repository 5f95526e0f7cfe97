import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { decodeMember, encodeMember } from "../core/membership/member.ts";
import { recordKey } from "../core/mvcc/revision.ts";
import { readDurableState, writeDurableState } from "../core/replica/durable-state.ts";
import type { LogSnapshot } from "../core/replica/log-store.ts";
import { must } from "../lib/assert.ts";
import { concatBytes, emptyBytes, textOf, utf8 } from "../lib/bytes.ts";
import { FatalError } from "../lib/fatal.ts";
import { hexId, leaseId, type NodeId, nodeId } from "../lib/ids.ts";
import { silentLogger } from "../lib/log.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { BoltWriter } from "../storage/bbolt/writer.ts";
import { nodeDisk, withoutSyncs } from "../storage/disk.ts";
import { LmdbEngine } from "../storage/lmdb/engine.ts";
import { StoreDir } from "../storage/lmdb/store-dir.ts";
import { createLog } from "../storage/wal/open-log.ts";
import { SyncWal } from "../storage/wal/testing/sync-wal.ts";
import { codecs } from "../wire/codecs.ts";
import type { ConfState, Entry } from "../wire/raft.ts";
import { raftCodecs } from "../wire/raft-codec.ts";
import { AlarmAction, type InternalRaftRequest, type PutRequest } from "../wire/rpc.ts";
import { type CheckedDataDir, checkDataDir } from "./check-data-dir.ts";
import { planTakeover, takeOver } from "./import-store.ts";
import { checkV2Entries, checkV2Snapshot } from "./v2-content.ts";

const [first, second, zombie] = [1n, 2n, 3n].map(nodeId) as [NodeId, NodeId, NodeId];
const confState: ConfState = {
  voters: [first, second],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

type Records = Record<string, Uint8Array>;

function metaAt(index: number, term: number): Records {
  const meta: Records = {};
  const put = (_bucket: string, key: Uint8Array, value: Uint8Array): void => {
    meta[textOf(key)] = value;
  };
  writeDurableState({ put }, { index, term, confState });
  return meta;
}

function memberRecord(id: NodeId, isLearner = false): Records {
  const member = { id, name: `m${id}`, peerUrls: [`http://127.0.0.1:${id}`], clientUrls: [], isLearner };
  return { [hexId(id)]: utf8(encodeMember(member)) };
}

/** Creates an etcd member directory whose store has these records. */
function etcdDirWith(t: TestContext, buckets: Readonly<Record<string, Records>>) {
  const memberPath = scratchDir(t);
  mkdirSync(`${memberPath}/snap`);
  const pages: Uint8Array[] = [];
  const writer = new BoltWriter((page) => pages.push(page.slice()));
  for (const name of Object.keys(buckets).sort()) {
    writer.beginBucket(name);
    const records = buckets[name] as Records;
    for (const key of Object.keys(records).sort()) writer.add(utf8(key), records[key] as Uint8Array);
  }
  const head = writer.finish();
  writeFileSync(`${memberPath}/snap/db`, concatBytes([head, ...pages]));
  return { memberPath };
}

interface Log {
  readonly count: number;
  readonly term: number;
  /** The data of the last entries; the others are empty. */
  readonly last?: readonly Partial<Entry>[];
  readonly snapshot?: LogSnapshot;
}

function logOf(count: number, term: number): Log {
  return { count, term };
}

function writeLog(memberDir: string, { count, term, last = [], snapshot }: Log): void {
  rmSync(`${memberDir}/wal`, { recursive: true, force: true });
  const options = { disk: withoutSyncs(nodeDisk), memberDir, segmentBytes: 65_536 };
  const wal = new SyncWal(options, createLog(options, { nodeId: first, clusterId: 9n }).position);
  for (let index = 1; index <= count; index++) {
    wal.appendEntry({
      type: "EntryNormal",
      term,
      index,
      data: emptyBytes,
      ...last[index - 1 - count + last.length],
    });
  }
  wal.appendHardState({ term, vote: first, commit: count });
  if (snapshot !== undefined) wal.saveSnapshot(snapshot, 0);
  wal.write();
  wal.close();
}

async function checked({ memberPath }: ReturnType<typeof etcdDirWith>, log: Log): Promise<CheckedDataDir> {
  writeLog(memberPath, log);
  return must(checkDataDir({ memberDir: memberPath }), "the directory has data");
}

async function takenOver(at: ReturnType<typeof etcdDirWith>, log: Log): Promise<void> {
  const found = await checked(at, log);
  assert.ok(found.takeover !== undefined);
  await takeOver(at.memberPath, planTakeover(found.takeover, found), silentLogger);
}

async function withEngine(memberPath: string, inspect: (engine: LmdbEngine) => void): Promise<void> {
  const engine = new LmdbEngine({ memberPath, onFatal: (error) => assert.fail(error) });
  inspect(engine);
  await new Promise<void>((done) => engine.close(done));
}

test("aligns the stored members with Raft's configuration when etcd 3.5 missed a promotion or a removal", async (t) => {
  const members = { ...memberRecord(first), ...memberRecord(second, true), ...memberRecord(zombie) };
  const at = etcdDirWith(t, { meta: metaAt(7, 3), members, key: {} });
  await takenOver(at, logOf(9, 3));
  await withEngine(at.memberPath, (engine) => {
    const stored = engine.get("members", utf8(hexId(second)));
    assert.equal(decodeMember(textOf(stored ?? emptyBytes)).isLearner, false);
    assert.equal(engine.get("members", utf8(hexId(zombie))), undefined);
    assert.notEqual(engine.get("members_removed", utf8(hexId(zombie))), undefined);
    assert.deepEqual(readDurableState(engine), { index: 7, term: 3, confState });
  });
});

test("when etcd's store lacks a term and a ConfState, the import takes the term from the WAL and the ConfState from the member list", async (t) => {
  const { consistent_index: index } = metaAt(7, 3);
  const members = { ...memberRecord(first), ...memberRecord(second) };
  const at = etcdDirWith(t, { meta: { consistent_index: index ?? emptyBytes }, members, key: {} });
  await takenOver(at, logOf(9, 4));
  await withEngine(at.memberPath, (engine) => {
    assert.deepEqual(readDurableState(engine), { index: 7, term: 4, confState });
  });
});

test("rejects a store that does not match the WAL, and leaves the directory unchanged", async (t) => {
  for (const [meta, contents, text] of [
    [metaAt(7, 3), logOf(6, 3), /has applied index 7 of term 3, the log has no such entry/],
    [metaAt(7, 3), logOf(9, 4), /has applied index 7 of term 3, the log has term 4 there/],
  ] as const) {
    const at = etcdDirWith(t, { meta, members: memberRecord(first), key: {} });
    const db = readFileSync(`${at.memberPath}/snap/db`);
    await assert.rejects(takenOver(at, contents), (error) => {
      assert.ok(error instanceof FatalError && error.reason === "STORE_DAMAGED");
      assert.match(error.message, text);
      return true;
    });
    assert.equal(new StoreDir(at.memberPath).livePath, undefined);
    assert.ok(db.equals(readFileSync(`${at.memberPath}/snap/db`)));
  }
});

test("when both etcd and etcdlike have left a store, the store with the higher applied index is used", async (t) => {
  const at = etcdDirWith(t, {
    meta: metaAt(7, 3),
    members: memberRecord(first),
    key: {},
    cluster: { a: utf8("old") },
  });
  await takenOver(at, logOf(9, 3));
  const again = await checked(at, logOf(9, 3));
  assert.deepEqual([again.own?.index, again.takeover], [7, undefined]);

  const later = etcdDirWith(t, {
    meta: metaAt(9, 3),
    members: memberRecord(first),
    key: {},
    cluster: { a: utf8("new") },
  });
  writeFileSync(`${at.memberPath}/snap/db`, readFileSync(`${later.memberPath}/snap/db`));
  await takenOver(at, logOf(9, 3));
  await withEngine(at.memberPath, (engine) => {
    assert.deepEqual(engine.get("cluster", utf8("a")), utf8("new"));
    assert.equal(readDurableState(engine)?.index, 9);
  });

  // An unreadable snap/db does not invalidate our store, which is checked against the WAL in any case.
  writeFileSync(`${at.memberPath}/snap/db`, "no database");
  const last = await checked(at, logOf(9, 3));
  assert.deepEqual([last.own?.index, last.takeover], [9, undefined]);
});

test("the import rejects an etcd store that is damaged or has an unsupported newer version", async (t) => {
  const rejected = async (buckets: Readonly<Record<string, Records>>, reason: string, text: RegExp) => {
    const at = etcdDirWith(t, { members: memberRecord(first), key: {}, ...buckets });
    await assert.rejects(checked(at, logOf(9, 3)), (error) => {
      assert.ok(error instanceof FatalError);
      assert.equal(error.reason, reason);
      assert.match(error.message, text);
      return true;
    });
  };
  const meta = metaAt(7, 3);
  const storageVersion = utf8("3.8.0");
  await rejected(
    { meta: { ...meta, storageVersion } },
    "UNKNOWN_ENTRY",
    /storage version 3\.8\.0, .*downgrade enable/,
  );
  const clusterVersion = utf8("4.0.0");
  await rejected({ meta, cluster: { clusterVersion } }, "UNKNOWN_ENTRY", /has cluster version 4\.0\.0/);
  const broken = { ...meta, consistent_index: Uint8Array.of(1) };
  await rejected({ meta: broken }, "STORE_DAMAGED", /stored counter of 1 bytes, expected 8/);
});

test("the import replaces the stale ConfState that an etcdutl restore leaves in the store with the ConfState from the WAL", async (t) => {
  const restored = { ...confState, voters: [first] };
  const snapshot = { index: 5, term: 3, confState: restored, data: emptyBytes };
  const data = raftCodecs.ConfChange.encode({
    id: 0n,
    type: "ConfChangeAddNode",
    nodeId: second,
    context: emptyBytes,
  });
  for (const [last, expected] of [
    [[], restored],
    [[{ type: "EntryConfChange", data }], confState],
  ] as const) {
    const at = etcdDirWith(t, { meta: metaAt(7, 3), members: memberRecord(first), key: {} });
    await takenOver(at, { count: 7, term: 3, snapshot, last });
    await withEngine(at.memberPath, (engine) =>
      assert.deepEqual(readDurableState(engine)?.confState, expected),
    );
  }
});

test("v2 keys, users and roles in a snapshot are rejected, unless --v2-deprecation=write-only-skip-check is set", () => {
  const tree = (path: string, ...names: readonly string[]): object => {
    const [name, ...rest] = names;
    return {
      Path: path || "/",
      Children: name === undefined ? null : { [name]: tree(`${path}/${name}`, ...rest) },
    };
  };
  const outcome = (path: string, skipsV2Check = false): string => {
    const data = utf8(JSON.stringify({ Root: tree("", ...path.split("/")) }));
    let result = "accepted";
    const warn = (): void => {
      result = "warned";
    };
    checkV2Snapshot(data, "a.snap", { skipsV2Check, log: { ...silentLogger, warn } });
    return result;
  };
  for (const path of ["0/members/1", "1", "2/users", "2/enabled"]) assert.equal(outcome(path), "accepted");
  assert.throws(
    () => outcome("1/shop/network"),
    /disallowed custom content in v2store.* a\.snap .*\(\/shop\).*skip-check/,
  );
  assert.throws(() => outcome("2/users/ada"), /\(\/users\/ada\)/);
  assert.equal(outcome("1/shop", true), "warned");
  assert.equal(outcome("1/_hidden"), "warned");
});

test("v2 requests in the WAL after the last snapshot are rejected, unless they change cluster metadata", async (t) => {
  const at = etcdDirWith(t, { meta: metaAt(7, 3), members: memberRecord(first), key: {} });
  const check = async (
    Method: string,
    Path: string,
    isBare: boolean,
    snapshot?: LogSnapshot,
  ): Promise<void> => {
    const v2 = codecs.Request.create({ ID: 1n, Method, Path, Val: "3.5.0" });
    const data = isBare
      ? codecs.Request.encode(v2)
      : codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ v2 }));
    const log = { count: 7, term: 3, last: [{ data }], ...(snapshot && { snapshot }) };
    checkV2Entries(await checked(at, log), "wal");
  };
  for (const isBare of [true, false]) {
    await check("PUT", "/0/version", isBare);
    await assert.rejects(
      check("PUT", "/1/shop", isBare),
      /disallowed v2 WAL.*entry 7 in wal .*\(PUT \/shop\)/,
    );
    await check("PUT", "/1/shop", isBare, { index: 7, term: 3, confState, data: emptyBytes });
  }
});

test("rejects a store with data but no WAL instead of creating an empty WAL", (t) => {
  const { memberPath } = etcdDirWith(t, { meta: metaAt(7, 3), members: memberRecord(first), key: {} });
  assert.throws(() => checkDataDir({ memberDir: memberPath }), {
    reason: "DATA_LOST",
    message: /no write-ahead log in \S+\/wal, but the data directory has \S+\/snap\/db/,
  });
  assert.equal(checkDataDir({ memberDir: etcdDirWith(t, { meta: {}, key: {} }).memberPath }), undefined);
});

test("a store whose index and term match the WAL is still rejected if the WAL's entries cannot have produced the store's last change", async (t) => {
  const entry = (request: Partial<InternalRaftRequest>): Partial<Entry> => ({
    data: codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create(request)),
  });
  const put = (key: string, value: string, more: Partial<PutRequest> = {}): Partial<Entry> =>
    entry({ put: codecs.PutRequest.create({ key: utf8(key), value: utf8(value), ...more }) });
  const disarm = entry({ alarm: codecs.AlarmRequest.create({ action: AlarmAction.DEACTIVATE }) });
  const record = codecs.KeyValue.encode(codecs.KeyValue.create({ key: utf8("a"), value: utf8("1") }));
  const stored = {
    meta: metaAt(7, 3),
    members: memberRecord(first),
    key: { [textOf(recordKey(2, 0, false))]: record },
  };
  const withPeer = { members: { ...memberRecord(first), ...memberRecord(second) } };
  const withAuth = { auth: { authEnabled: Uint8Array.of(1) } };
  const cases: [string, boolean, readonly Partial<Entry>[], Record<string, Records>?][] = [
    ["the last put", true, [put("b", "2"), put("a", "1")]],
    ["a put that keeps the value", true, [put("a", "", { ignoreValue: true })]],
    ["a later put whose lease may be gone", true, [put("a", "1"), put("b", "2", { lease: leaseId(5n) })]],
    ["a later put during an alarm", true, [put("a", "1"), put("b", "2"), disarm]],
    ["a later put that may lack permission", true, [put("a", "1"), put("b", "2")], withAuth],
    ["another value, which peers compare by hash", true, [put("a", "2")], withPeer],
    ["another value", false, [put("a", "2")]],
    ["another key", false, [put("b", "1")], withPeer],
    ["another key, with authentication", false, [put("b", "1")], withAuth],
    ["a later put", false, [put("a", "1"), put("b", "2")]],
    ["no put at all", false, []],
  ];
  for (const [name, fits, last, buckets] of cases) {
    const checking = checked(etcdDirWith(t, { ...stored, ...buckets }), { count: 7, term: 3, last });
    if (fits) await assert.doesNotReject(checking, name);
    else await assert.rejects(checking, /snap\/db does not fit the WAL .* another history/, name);
  }
});
