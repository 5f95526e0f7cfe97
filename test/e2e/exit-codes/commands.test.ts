// Runs every command of `etcdlike` in each situation of docs/reference/exit-codes.md. plugin.test.ts does
// the same for the plugin.

import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { startCluster } from "../../../node/index.ts";
import { decodeSegment } from "../../../node/tools/archive/format/format.ts";
import { exitCodeRows } from "../../docs/exit-codes.ts";
import { freePort } from "../../tools/ports.ts";
import { mustRun } from "../archive/support.ts";
import { binPath, Running, startCommand } from "../support/command.ts";
import { type Arguments, type Scenario, testExitCodes } from "../support/exit-codes.ts";
import { createFixtures } from "./fixtures.ts";

const fixtures = await createFixtures();
const { member, closedUrl, snapshot, archive, forkedArchive, dataDir, auditLog, leasedRevision } = fixtures;
after(() => fixtures.remove());

const online = `--endpoints=${member.clientUrl}`;
const offline = [`--endpoints=${closedUrl}`, "--command-timeout=1s"];
const unreachable = /refused/;
const missing = /no such file|no artifact|not a data directory|does not exist/i;

const atConnect = { syscalls: "connect" };
const atSync = { syscalls: "fsync,fdatasync" };
const atDeletion = { syscalls: "unlink,unlinkat" };
const atOpenOf = (path: string) => ({ syscalls: "open,openat", path });
const [base = ""] = globSync(join(archive, "bases/*.db*"));

const outIn = (dir: string) => join(dir, "out");

function copyInto(dir: string, path: string): string {
  cpSync(path, join(dir, "copy"), { recursive: true });
  return join(dir, "copy");
}

/** Changes four bytes, by default in the middle of the file. */
function damage(path: string, position?: number): string {
  const bytes = readFileSync(path);
  bytes.write("XXXX", position ?? bytes.length >> 1);
  writeFileSync(path, bytes);
  return path;
}

const snapshotCopyIn = (dir: string) => join(copyInto(dir, dirname(snapshot)), "a.db");

/** Damages a value, which leaves the file's structure intact. */
function damagedSnapshotIn(dir: string): string {
  const path = snapshotCopyIn(dir);
  return damage(path, readFileSync(path).indexOf("large/2") + 1_000);
}

function truncated(path: string, bytes: number): string {
  truncateSync(path, bytes);
  return path;
}

/** Returns the arguments for the latest snapshot of a folder whose newest file is truncated. */
function latestBeforeDamagedIn(dir: string): readonly string[] {
  const folder = dirname(snapshotCopyIn(dir));
  for (const suffix of ["", ".manifest.json"]) cpSync(`${snapshot}${suffix}`, join(folder, `b.db${suffix}`));
  truncated(join(folder, "b.db"), 100);
  return [folder, "--latest"];
}

function withoutManifest(path: string): string {
  rmSync(`${path}.manifest.json`);
  return path;
}

function damagedArchiveIn(dir: string): string {
  const copy = copyInto(dir, archive);
  const hasEntries = (path: string) => decodeSegment(readFileSync(path), path).header.entryBytes > 0;
  const segments = globSync(join(copy, "segments/**/*.seg")).sort();
  damage(segments.filter(hasEntries).at(-2) ?? "");
  return copy;
}

/** Destroys a value in the store, and the WAL that could replace it. */
function damagedDataDirIn(dir: string): string {
  const copy = copyInto(dir, dataDir);
  for (const path of globSync(join(copy, "member/**/data.mdb"))) damage(path);
  rmSync(join(copy, "member/wal"), { recursive: true });
  return copy;
}

/** A failed restore may leave empty directories, but no file, and no directory `member`. */
function assertNoOutput(dir: string): void {
  if (!existsSync(outIn(dir))) return;
  const entries = readdirSync(outIn(dir), { recursive: true, withFileTypes: true });
  assert.deepEqual(
    entries.filter((entry) => !entry.isDirectory() || entry.name === "member"),
    [],
  );
}

function clientScenario(...args: readonly string[]): Scenario {
  return {
    works: () => [...args, online],
    fails: [[() => [...args, ...offline], unreachable]],
    interruptAt: atConnect,
  };
}

/** A command that reads a backup, and writes what `flagsOf` says. */
function readerScenario(
  kind: "snapshot" | "archive",
  flagsOf: (dir: string) => readonly string[] = () => [],
): Scenario {
  const [intact, damagedIn] =
    kind === "snapshot" ? [snapshot, damagedSnapshotIn] : [archive, damagedArchiveIn];
  return {
    works: (dir) => [intact, ...flagsOf(dir)],
    fails: [
      [(dir) => [damagedIn(dir), ...flagsOf(dir)], /sha-?256|checksum/i],
      [(dir) => [join(dir, "none"), ...flagsOf(dir)], /no such file|no artifact|no archive/],
    ],
    interruptAt: atOpenOf(kind === "snapshot" ? snapshot : base),
    needsSpace: flagsOf("").length > 0,
    checkLeft: assertNoOutput,
  };
}

const scratchFlags = (dir: string) => [`--scratch-dir=${dir}`];
const dataDirFlags = (dir: string) => [`--data-dir=${outIn(dir)}`];
const memberFlags = (dir: string) => [
  ...dataDirFlags(dir),
  "--name=m",
  `--initial-advertise-peer-urls=${closedUrl}`,
];

function auditScenario(key: string): Scenario {
  return {
    works: () => [key, auditLog],
    fails: [[(dir) => [key, join(dir, "none")], missing]],
    partial: [[() => ["not-logged", auditLog], /neither proves nor rules out/]],
    interruptAt: atOpenOf(auditLog),
  };
}

function serverScenario(...args: readonly string[]): Scenario {
  return {
    works: async () => [...args, `--listen=127.0.0.1:${await freePort()}`],
    fails: [[() => [...args, `--listen=${member.endpoint}`], /cannot listen/]],
    interruptAt: { text: "Ctrl-C" },
    isEndless: true,
  };
}

function printerScenario(...args: readonly string[]): Scenario {
  return { works: () => args, fails: [[() => ["one", "two"], /argument/]], interruptAt: atOpenOf(binPath) };
}

const peerCheckOf =
  (peerUrl: string): Arguments =>
  async () => {
    const url = `http://127.0.0.1:${await freePort()}`;
    return [peerUrl, `--listen-url=${url}`, `--advertise-url=${url}`, "--timeout-seconds=3"];
  };

const clusters = new AsyncDisposableStack();
after(() => clusters.disposeAsync());

async function oneOfTwoMembers(): Promise<readonly string[]> {
  const { endpoints } = clusters.use(await startCluster({ size: 2 }));
  return [`--endpoints=${endpoints[0]}`, "--cluster=false"];
}

const uploadTo = (path: string) => [path, online];

const scenarios: Readonly<Record<string, Scenario>> = {
  put: clientScenario("key", "value"),
  get: clientScenario("app/0"),
  del: clientScenario("key"),
  watch: {
    ...clientScenario("app/0", "--rev=1"),
    fails: [[() => ["app/0", "--user=nobody:x", ...offline], unreachable]],
    interruptAt: { text: "PUT" },
    isEndless: true,
  },
  usage: clientScenario(),
  status: { ...clientScenario(), partial: [[oneOfTwoMembers, /Note: /]] },
  top: { ...clientScenario(), partial: [[() => [`${online},${closedUrl}`], /requests are missing/]] },
  healthcheck: {
    works: () => [],
    fails: [[() => ["--command-timeout=1ms"], /^Error: /]],
    interruptAt: atConnect,
  },
  "check-peers": {
    works: peerCheckOf(member.peerUrl),
    fails: [[peerCheckOf(closedUrl), /refused/i]],
    interruptAt: atConnect,
  },
  console: serverScenario(online),
  demo: serverScenario("--members=1"),
  undo: {
    ...clientScenario("--key=app/0", `--to-revision=${leasedRevision}`, "--yes"),
    fails: [[() => ["--key=app/2", "--to-revision=2", online], /Nothing was changed/]],
    partial: [[() => ["--key=app/leased", `--to-revision=${leasedRevision}`, "--yes", online], /^skip /m]],
  },
  "audit who-changed": auditScenario("app/0"),
  "audit who-deleted": auditScenario("app/leased"),
  "snapshot upload": {
    works: (dir) => uploadTo(outIn(dir)),
    fails: [[(dir) => uploadTo(snapshotCopyIn(dir)), /the file exists/]],
    partial: [
      [
        (dir) => {
          mkdirSync(`${outIn(dir)}.manifest.json`);
          return uploadTo(outIn(dir));
        },
        /the manifest was not written/,
      ],
    ],
    interruptAt: atSync,
    needsSpace: true,
    checkLeft: assertNoOutput,
  },
  "snapshot verify": {
    ...readerScenario("snapshot", scratchFlags),
    // The download fits, and the restored store does not.
    spareBytes: 3 << 20,
    partial: [
      [(dir) => [snapshot, ...scratchFlags(dir), ...offline], /was not compared/],
      [(dir) => [...latestBeforeDamagedIn(dir), ...scratchFlags(dir)], /"damaged":\["b.db"\]/],
    ],
  },
  "snapshot list": {
    works: () => [dirname(snapshot)],
    fails: [[(dir) => [join(dir, "none")], missing]],
    partial: [[(dir) => [dirname(damage(`${snapshotCopyIn(dir)}.manifest.json`, 0))], /Warning: a\.db: /]],
    interruptAt: atOpenOf(`${snapshot}.manifest.json`),
  },
  "snapshot fetch": {
    ...readerScenario("snapshot", (dir) => [`--out=${outIn(dir)}`]),
    fails: [
      [(dir) => [damagedSnapshotIn(dir), `--out=${outIn(dir)}`], /"keptAs":".*out.damaged"/],
      [(dir) => [withoutManifest(damagedSnapshotIn(dir)), `--out=${outIn(dir)}`], /the SHA-256 at its end/],
      [
        (dir) => [withoutManifest(truncated(snapshotCopyIn(dir), 20_480)), `--out=${outIn(dir)}`],
        /is truncated/,
      ],
      [(dir) => [withoutManifest(truncated(snapshotCopyIn(dir), 0)), `--out=${outIn(dir)}`], /is empty/],
    ],
    partial: [[(dir) => [...latestBeforeDamagedIn(dir), `--out=${outIn(dir)}`], /"isPartial":true/]],
  },
  "snapshot delete": {
    works: (dir) => [snapshotCopyIn(dir)],
    fails: [[(dir) => [join(dir, "none")], missing]],
    interruptAt: atDeletion,
  },
  "snapshot status": readerScenario("snapshot"),
  hashkv: readerScenario("snapshot"),
  "snapshot restore": readerScenario("snapshot", dataDirFlags),
  "snapshot bootstrap": readerScenario("snapshot", memberFlags),
  "snapshot salvage": {
    works: (dir) => [dataDir, `--snapshot-file=${outIn(dir)}`],
    fails: [[(dir) => [damagedDataDirIn(dir), `--snapshot-file=${outIn(dir)}`], /--accept-loss/]],
    interruptAt: atOpenOf(globSync(join(dataDir, "member/wal/*.wal"))[0] ?? ""),
    needsSpace: true,
    checkLeft: assertNoOutput,
  },
  "archive run": {
    works: (dir) => [join(dir, "archive"), online, "--segment-interval=200ms"],
    fails: [[(dir) => [dir, online, `--listen=${member.endpoint}`], /EADDRINUSE|in use/]],
    interruptAt: { text: "stored a base snapshot" },
    needsSpace: true,
    isEndless: true,
    retryText: "failed; retrying",
  },
  "archive status": {
    ...readerScenario("archive"),
    interruptAt: atOpenOf(join(archive, "ranges/000001.json")),
  },
  "archive verify": readerScenario("archive"),
  "archive rehearse": readerScenario("archive", scratchFlags),
  "archive log": {
    ...readerScenario("archive", scratchFlags),
    partial: [[(dir) => [forkedArchive, ...scratchFlags(dir)], /the list may lack/]],
  },
  "archive deletions": {
    ...readerScenario("archive", (dir) => [...scratchFlags(dir), "--since=2020-01-01T00:00:00Z"]),
    partial: [
      [(dir) => [forkedArchive, ...scratchFlags(dir), "--since=2020-01-01T00:00:00Z"], /the list may lack/],
    ],
  },
  "archive restore": readerScenario("archive", dataDirFlags),
  "archive bootstrap": readerScenario("archive", memberFlags),
  "archive delete": {
    works: (dir) => [copyInto(dir, forkedArchive), "--timeline=1", "--yes"],
    fails: [[() => [forkedArchive, "--timeline=1"], /nothing was deleted/]],
    interruptAt: atDeletion,
    checkLeft: async (dir) => {
      const copy = join(dir, "copy");
      if (existsSync(copy)) await mustRun(["archive", "delete", copy, "--timeline=1", "--yes"]);
    },
  },
  "storage check": {
    works: (dir) => [dir],
    fails: [[() => [snapshot], /not a directory|ENOTDIR|EEXIST/i]],
    interruptAt: { text: "Checking in" },
    needsSpace: true,
    checkLeft: (dir) => assert.deepEqual(readdirSync(dir), []),
  },
  inspect: {
    works: () => [dataDir],
    fails: [[(dir) => [damagedDataDirIn(dir)], /"problems": \[\n/]],
    interruptAt: atOpenOf(globSync(join(dataDir, "member/wal/*.wal"))[0] ?? ""),
  },
  "export-datadir": {
    works: (dir) => [`--data-dir=${dataDir}`, `--out=${outIn(dir)}`],
    fails: [[(dir) => [`--data-dir=${damagedDataDirIn(dir)}`, `--out=${outIn(dir)}`], /^Error: /m]],
    interruptAt: atSync,
    needsSpace: true,
    checkLeft: assertNoOutput,
  },
  defrag: {
    works: (dir) => [`--data-dir=${copyInto(dir, dataDir)}`],
    fails: [[(dir) => [`--data-dir=${join(dir, "none")}`], /^Error: /m]],
    interruptAt: atSync,
    needsSpace: true,
    checkLeft: async (dir) => {
      if (existsSync(join(dir, "copy"))) await mustRun(["inspect", join(dir, "copy")]);
    },
  },
  version: printerScenario(),
  completion: printerScenario("bash"),
};

testExitCodes(
  exitCodeRows().filter(({ command }) => !command.startsWith("kubectl ")),
  scenarios,
  (prefix, command, args) => {
    const [program = "", ...rest] = [...prefix, process.execPath, binPath, ...command.split(" "), ...args];
    const env = command === "healthcheck" ? { ETCD_ADVERTISE_CLIENT_URLS: member.clientUrl } : {};
    return new Running([program, ...rest], { env });
  },
);

test("a command whose reader has gone exits with 141", async () => {
  for (const args of [["--help"], ["--version"], ["get", "app/0", online], ["archive", "log", archive]]) {
    const running = startCommand(args);
    running.child.stdout.destroy();
    assert.equal((await running.finished).code, 141, args.join(" "));
  }
});
