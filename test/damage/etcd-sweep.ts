// Damages each block of a real etcd's directory, and runs `snapshot salvage`. A real etcd must start on the result, and
// every key must be right or reported. For lost writes and bit flips, which bbolt need not show, it only measures that.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { textOf } from "../../node/lib/bytes.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import { keyOfText } from "../../node/lib/text/key-text.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { tool } from "../tools/etcdctl.ts";
import { tornCopy } from "./copies.ts";
import { blockDamages, blocksOf, type Damage, damagedFile, lostWrites } from "./damages.ts";
import {
  createEtcdFixture,
  dbFile,
  type EtcdFixture,
  keysOf,
  pageOf,
  type Release,
  startEtcd,
  type walKinds,
} from "./etcd-fixture.ts";
import { rootPassword } from "./fixture.ts";
import { keysAfterSurgery } from "./surgery.ts";
import {
  checkMoreDamage,
  type Keys,
  type Recovered,
  unreportedKeys,
  writeFiles,
  wrongKeys,
} from "./verdict.ts";

export interface EtcdSweepOptions {
  readonly scratch: string;
  readonly release: Release;
  readonly walKind: (typeof walKinds)[number];
  readonly seed: number;
  readonly isChosen: (i: number, damage: Damage) => boolean;
  /** Also repairs each zeroed block of the `db` with `bbolt surgery`. */
  readonly withSurgery: boolean;
  /** `share` is the part of the keys that came back right, from 0 to 1. */
  readonly onOutcome: (outcome: string, share: number) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

const [flipCount, copyCount] = [100, 40];
/** The kinds of findings that doubt only the value of a key. */
const valueDoubts = ["unverified", "value"];

export async function sweepEtcd(options: EtcdSweepOptions): Promise<void> {
  const { release, walKind, seed, onOutcome } = options;
  const scratch = join(options.scratch, `etcd-${release}-${walKind.replace(" ", "-")}`);
  const fixture = await createEtcdFixture(scratch, release, walKind);
  const [expected, dataDir] = [fixture.keys, join(scratch, "damaged")];
  const shareOf = (keys: Keys = new Map()) =>
    1 - wrongKeys(expected, keys).filter((key) => expected.has(key)).length / expected.size;
  if (options.withSurgery && walKind !== "no WAL") {
    writeFiles(dataDir, fixture.files);
    const etcd = await startEtcd(release, dataDir);
    assert.deepEqual(await keysOf(etcd).finally(etcd.stop), expected, "etcd starts on the undamaged files");
  }
  const started = new Map<string, Keys>();
  for (const [i, damage] of damagesOf(fixture, seed).entries()) {
    if (!options.isChosen(i, damage)) continue;
    const { kind, path, offset } = damage;
    const files = new Map(fixture.files).set(path, damagedFile(fixture, damage));
    const name = `etcd ${release}, ${walKind}, ${kind} in ${path === dbFile ? "db" : path.split(".").at(-1)}`;
    try {
      writeFiles(dataDir, files);
      const result = withoutOtherVersions(await salvage({ scratch, release, dataDir }, started), expected);
      const { outcome, isUnseen } = judge(result, { expected, damage, files, walKind });
      const damaged =
        path === dbFile
          ? { block: Math.floor(offset / 4096), page: pageOf(fixture.files.get(path) as Buffer, offset) }
          : undefined;
      if (!isUnseen)
        await checkMoreDamage(
          { dataDir, files, storePath: dbFile, damaged },
          { expected, keys: result.keys },
          new SeededRandom(i),
        );
      onOutcome(`${name}: salvage: ${outcome}`, shareOf(result.keys));
      if (!options.withSurgery || kind !== "zeros" || path !== dbFile) continue;
      const keys = await keysAfterSurgery(
        { scratch, release, expected },
        { intact: fixture.files.get(path) as Buffer, files, offset },
      );
      onOutcome(`${name}: surgery: ${surgeryOutcomeOf(expected, keys)}`, shareOf(keys));
    } catch (error) {
      options.onFailure(`--only ${i}: ${name} at ${offset}`, error);
    }
  }
  rmSync(scratch, { recursive: true });
}

interface Trial {
  readonly expected: Keys;
  readonly damage: Damage;
  /** The damaged directory. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  readonly walKind: EtcdSweepOptions["walKind"];
}

/** Throws if wrong keys are not reported although the damage shows. `isUnseen` means that salvage could not see all of it. */
function judge(
  result: Recovered,
  { expected, damage, files, walKind }: Trial,
): { readonly outcome: string; readonly isUnseen: boolean } {
  const { kind, path, offset } = damage;
  const isEarlier = ["earlier block", "torn copy"].includes(kind);
  const lacksEntries = path.endsWith(".wal") || (isEarlier && walKind === "no WAL");
  const unreported = unreportedKeys(expected, result, lacksEntries);
  // A WAL whose last block is zeroed looks as it does after a power cut.
  const isLastBlock = path.endsWith(".wal") && !files.get(path)?.subarray(offset).some(Boolean);
  const mayHide = isLastBlock || isEarlier || kind === "bit flip";
  if (!mayHide) assert.deepEqual(unreported, [], "wrong keys are not reported");
  if (unreported.length > 0) return { outcome: "wrong keys, not reported", isUnseen: true };
  const wrong = wrongKeys(expected, result.keys);
  if (wrong.length === 0) return { outcome: "all keys", isUnseen: false };
  const isUnverified = result.listed.some(
    ({ kind, key = "" }) => valueDoubts.includes(kind) && wrong.includes(key),
  );
  if (!isUnverified) return { outcome: "wrong keys, reported", isUnseen: false };
  // If a value is changed into other data, nothing says whether it or an older copy is right.
  return { outcome: "wrong keys, listed as damaged or unverified", isUnseen: damage.bytes.some(Boolean) };
}

function surgeryOutcomeOf(expected: Keys, keys: Keys | undefined): string {
  if (keys === undefined) return "no start";
  return wrongKeys(expected, keys).length > 0 ? "wrong keys" : "all keys";
}

/** Drops the doubts about the value of a key that came back in another version, which they do not cover. */
function withoutOtherVersions({ keys, listed }: Recovered, expected: Keys): Recovered {
  const modRevisionIn = (all: Keys, key = "") => all.get(key)?.split(" ").at(-3);
  const isSame = (key?: string) => modRevisionIn(keys, key) === modRevisionIn(expected, key);
  return { keys, listed: listed.filter(({ kind, key }) => !valueDoubts.includes(kind) || isSame(key)) };
}

function damagesOf({ files, earlier }: EtcdFixture, seed: number): Damage[] {
  const random = new SeededRandom(seed);
  const db = files.get(dbFile) as Buffer;
  // bbolt grows its file in large steps.
  const usedBytes = Math.max(db.readUInt32LE(56), db.readUInt32LE(4096 + 56)) * 4096;
  const flips = Array.from({ length: flipCount }, (_, i): Damage => {
    // Every other flip is aimed at the header and the first elements of a page.
    const offset = 4096 * random.below(usedBytes / 4096) + random.below(i % 2 === 0 ? 4096 : 128);
    return {
      kind: "bit flip",
      path: dbFile,
      offset,
      bytes: Uint8Array.of((db[offset] as number) ^ (1 << random.below(8))),
    };
  });
  const copies = Array.from({ length: copyCount }, (): Damage => {
    const bytes = tornCopy([...earlier.slice(-1 - random.below(8)), db], random);
    return { kind: "torn copy", path: dbFile, offset: 0, bytes };
  });
  const ends = blocksOf(files)
    .filter(({ path, offset }) => !path.endsWith(".snap") && offset % (8 * 4096) === 0)
    .map(({ path, offset }): Damage => {
      const bytes = new Uint8Array((files.get(path) as Buffer).length - offset);
      return { kind: "zeroed end", path, offset, bytes };
    });
  const all = [
    ...blockDamages(files, random),
    ...lostWrites(dbFile, db, earlier, "earlier block"),
    ...flips,
    ...copies,
    ...ends,
  ];
  const isUsed = ({ path, offset }: Damage) => path !== dbFile || offset < usedBytes;
  return all.filter(
    (damage) => isUsed(damage) && !damagedFile({ files }, damage).equals(files.get(damage.path) as Buffer),
  );
}

/** Starts etcd on the result: 3.6 by way of a snapshot file, and the others on a directory. Equal results start once. */
async function salvage(
  {
    scratch,
    release,
    dataDir,
  }: { readonly scratch: string; readonly release: Release; readonly dataDir: string },
  started: Map<string, Keys>,
): Promise<Recovered> {
  const [salvaged, forEtcd] = [join(scratch, "salvaged"), join(scratch, "for-etcd")];
  for (const path of [salvaged, forEtcd]) rmSync(path, { recursive: true, force: true });
  const target =
    release === "3.6"
      ? [`--snapshot-file=${salvaged}`]
      : [`--data-dir=${salvaged}`, "--name=default", "--initial-advertise-peer-urls=http://localhost:2380"];
  const argv = ["snapshot", "salvage", dataDir, "--accept-loss", ...target];
  let run = await runInProcess(argv);
  if (run.stdout.includes("the user root is lost"))
    run = await runInProcess(argv, { environment: { ETCDLIKE_ROOT_PASSWORD: rootPassword } });
  assert.equal(run.exitCode, 0, run.stdout);
  const { sha256 } = JSON.parse(run.stdout);
  if (!started.has(sha256)) {
    if (release === "3.6") await tool("etcdutl", "snapshot", "restore", salvaged, `--data-dir=${forEtcd}`);
    else
      assert.equal(
        (await runInProcess(["export-datadir", `--data-dir=${salvaged}`, `--out=${forEtcd}`])).exitCode,
        0,
      );
    const etcd = await startEtcd(release, forEtcd);
    started.set(sha256, await keysOf(etcd).finally(() => etcd.kill().then(etcd.stop)));
  }
  const lines = run.stderr.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));
  const listed = lines
    .filter(({ kind }) => kind !== undefined)
    .map((one) => ({ ...one, key: one.key && textOf(keyOfText(one.key)) }));
  return { keys: started.get(sha256) as Keys, listed };
}
