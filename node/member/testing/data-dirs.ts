// Assembles data directories from the files of several real members, and checks how a member handles them at startup.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { decide } from "../../config/command-line.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import { FatalError } from "../../lib/fatal.ts";
import { type Logger, silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { freePort } from "../../lib/testing/scratch.ts";
import { connectWith } from "../../network/tls/connect.ts";
import { openDataDir } from "../../storage/data-dir.ts";
import { dbPath, originalDbPath } from "../../storage/lmdb/db-link.ts";
import { findLiveStore, nodeStoreDisk } from "../../storage/lmdb/store-dir.ts";
import { defragmentDataDir } from "../../tools/datadir/defragment.ts";
import { exportDataDir } from "../../tools/datadir/export-data-dir.ts";
import { openData } from "../open-data.ts";
import { startMember } from "../start-member.ts";

export interface StartOptions {
  readonly flags?: readonly string[];
  readonly log?: Logger;
}

/** Sends a request to the JSON gateway, for example to "kv/put". */
export type Call = (method: string, body: object) => Promise<Record<string, unknown>>;

export const peerUrl = "http://127.0.0.1:1";

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

function configOf(dataDir: string, port: number, flags: readonly string[]): MemberConfig {
  const url = `http://127.0.0.1:${port}`;
  const argv = [
    ...[`--data-dir=${dataDir}`, `--listen-client-urls=${url}`, "--advertise-client-urls=http://127.0.0.1:2"],
    ...["--listen-peer-urls=http://127.0.0.1:0", `--initial-advertise-peer-urls=${peerUrl}`],
    ...[`--initial-cluster=default=${peerUrl}`, "--wal-segment-bytes=65536", "--unsafe-no-fsync", ...flags],
  ];
  const decision = decide({ argv, environment: {}, readFile: () => assert.fail("there is no file") });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  return decision.config;
}

/** Runs a member in this process until `use` has finished. */
export async function withMember<T>(
  dataDir: string,
  { flags = [], log = silentLogger }: StartOptions,
  use: (call: Call) => Promise<T>,
): Promise<T> {
  const port = await freePort();
  const member = await startMember({
    config: configOf(dataDir, port, flags),
    log,
    onFatal: (error) => assert.fail(error),
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const call: Call = (method, body) =>
    new Promise((resolve, reject) => {
      const options = { host: "127.0.0.1", port, path: `/v3/${method}`, method: "POST", agent: false };
      request(options, (response) => resolve(json(response) as ReturnType<Call>))
        .on("error", reject)
        .end(JSON.stringify(body));
    });
  try {
    return await use(call);
  } finally {
    await member.stop();
  }
}

export function put(call: Call, key: string, value: string): ReturnType<Call> {
  return call("kv/put", { key: base64(key), value: base64(value) });
}

export async function allKeys(call: Call): Promise<string> {
  const { kvs = [] } = await call("kv/range", { key: "AA==", range_end: "AA==" });
  return JSON.stringify(kvs);
}

/** Returns the error with which startup fails, or undefined if the member would serve. */
export async function rejectionOf(
  dataDir: string,
  options: StartOptions = {},
): Promise<FatalError | undefined> {
  const { flags = [], log = silentLogger } = options;
  const locked = openDataDir(dataDir, silentLogger);
  try {
    const connect = connectWith(undefined, { localAddress: undefined, serverName: undefined });
    await openData(configOf(dataDir, 2, flags), locked, { connect, log });
    return undefined;
  } catch (error) {
    if (error instanceof FatalError) return error;
    throw error;
  } finally {
    locked.unlock();
  }
}

/** The names and contents of all files except locks. */
export function fingerprintOf(dataDir: string): readonly string[] {
  return readdirSync(dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith("lock"))
    .map(({ parentPath, name }) => join(parentPath, name))
    .map((path) => `${path} ${createHash("sha1").update(readFileSync(path)).digest("hex")}`)
    .sort();
}

const parts = ["wal", "snap", "db", "current", "store"] as const;
/** `otherHistory` is a cluster that was created with the same flags and has the same number of entries. */
export type Origin = "present" | "missing" | "older" | "otherHistory" | "otherCluster";
export type Combination = Readonly<Record<(typeof parts)[number], Origin>>;

/** A stopped member's directory, with an up-to-date `snap/db` as etcd would have it, and the keys in it. */
interface Source {
  readonly member: string;
  readonly db: string;
  readonly keys: string;
}

export interface Sources extends Readonly<Record<Exclude<Origin, "missing">, Source>> {
  readonly dir: string;
  readonly hasSnapshots: boolean;
}

export async function createSources(dir: string, hasSnapshots: boolean): Promise<Sources> {
  const write = async (
    name: string,
    from: string | undefined,
    tag: string,
    flags: string[] = [],
  ): Promise<Source> => {
    const dataDir = join(dir, name);
    if (from !== undefined) cpSync(join(dir, from), dataDir, { recursive: true });
    const snapFiles = (): number =>
      readdirSync(`${dataDir}/member/snap`).filter((name) => name.endsWith(".snap")).length;
    const count = hasSnapshots
      ? ["--snapshot-count=7", "--snapshot-catchup-entries=1", "--backend-batch-interval=1ms"]
      : [];
    const keys = await withMember(dataDir, { flags: [...flags, ...count] }, async (call) => {
      const before = snapFiles();
      for (let i = 0; i < 8; i++) await put(call, `key${i % 5}`, `${tag}${i}`);
      if (hasSnapshots) await eventually("a snapshot", () => snapFiles() > before);
      return allKeys(call);
    });
    // Defragmenting gives the newer store a different directory name than the older store.
    if (from !== undefined) await defragmentDataDir(dataDir, silentLogger);
    await exportDataDir({ dataDir, walDir: undefined, out: `${dataDir}.etcd`, log: silentLogger });
    return { member: `${dataDir}/member`, db: `${dataDir}.etcd/member/snap/db`, keys };
  };
  const token = ["--initial-cluster-token=other"];
  await write("otherHistory-older", undefined, "c");
  await write("otherCluster-older", undefined, "a", token);
  return {
    dir,
    hasSnapshots,
    older: await write("older", undefined, "a"),
    present: await write("present", "older", "b"),
    otherHistory: await write("otherHistory", "otherHistory-older", "d"),
    otherCluster: await write("otherCluster", "otherCluster-older", "e", token),
  };
}

/** Creates a data directory with this combination of files, replacing the previous one, and returns its path. */
export function combine(sources: Sources, combination: Combination): string {
  const dataDir = join(sources.dir, "combined");
  rmSync(dataDir, { recursive: true, force: true });
  mkdirSync(`${dataDir}/member/snap`, { recursive: true, mode: 0o700 });
  for (const part of parts) {
    const origin = combination[part];
    if (origin === "missing") continue;
    const { member, db } = sources[origin];
    const store = readFileSync(`${member}/CURRENT`, "utf8").trim();
    const name = { wal: "wal", snap: "snap", db: "snap/db", current: "CURRENT", store }[part];
    const options = { recursive: true, filter: (path: string) => path !== dbPath(member) };
    cpSync(part === "db" ? db : `${member}/${name}`, `${dataDir}/member/${name}`, options);
  }
  return dataDir;
}

export function allCombinations(among: readonly Origin[], hasSnapshots: boolean): readonly Combination[] {
  let all: readonly Partial<Combination>[] = [{}];
  for (const part of parts) {
    // CURRENT has the same content in every history.
    const own = among.filter((origin) => part !== "current" || !origin.startsWith("other"));
    const choices = part === "snap" && !hasSnapshots ? (["present"] as const) : own;
    all = all.flatMap((rest) => choices.map((origin) => ({ ...rest, [part]: origin })));
  }
  return all as readonly Combination[];
}

/** Asserts that a member serves the newest state of its WAL's history, or rejects the directory without modifying it. */
export async function expectRightOrRejected(sources: Sources, combination: Combination): Promise<void> {
  const dataDir = combine(sources, combination);
  const label = JSON.stringify(combination);
  const before = fingerprintOf(dataDir);
  const rejection = await rejectionOf(dataDir);
  if (rejection !== undefined) {
    assert.ok(!mustServe(sources, combination), `${label}: ${rejection.message}`);
    assert.ok(
      rejection.message.includes(`${dataDir}/member/`),
      `${label} names no file: ${rejection.message}`,
    );
    assert.match(
      rejection.message,
      /Put back the|check --wal-dir|without --wal-dir|to continue from it, move/,
      label,
    );
    assert.deepEqual(fingerprintOf(dataDir), before, label);
    return;
  }
  const { wal, snap, db, current, store } = combination;
  const evidence = sources.hasSnapshots ? [snap, db, store] : [db, store];
  const served = await withMember(dataDir, {}, allKeys);
  if (wal === "missing") {
    assert.ok(
      [...evidence, current].every((origin) => origin === "missing"),
      `${label} starts without a WAL`,
    );
    return;
  }
  assert.ok(wal !== "older" || !evidence.includes("present"), `${label} serves an old state`);
  assert.equal(served, sources[wal].keys, label);
  assert.equal(existsSync(originalDbPath(`${dataDir}/member`)), db !== "missing", label);
  assert.ok(isLinked(dataDir), label);
}

/** Says whether member/snap/db is the file of the live store. */
export function isLinked(dataDir: string): boolean {
  const member = `${dataDir}/member`;
  return nodeStoreDisk.isSameFile(dbPath(member), `${findLiveStore(member, 0)}/data.mdb`);
}

/** Returns true for the combinations that result from normal operation, a crash or a migration from etcd. */
function mustServe({ hasSnapshots }: Sources, { wal, snap, db, current, store }: Combination): boolean {
  if (wal !== "present" || snap !== "present" || db.startsWith("other")) return false;
  if (current !== store && current !== "missing") return false;
  return store === "present" || (!store.startsWith("other") && (db === "present" || !hasSnapshots));
}
