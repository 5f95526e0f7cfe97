// Creates the corpus of one backend: it records a history, and then asks an undamaged member for the truth of each moment.
import { mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../../node/lib/random.ts";
import { startControlPlane } from "../../k8s/support/control-plane.ts";
import { startInBackground } from "../../tools/background.ts";
import { etcdctlCommand } from "../../tools/etcdctl.ts";
import { start } from "../../tools/member.ts";
import type { Backend } from "./backends.ts";
import { writeTruth } from "./corpus.ts";
import { readDataDir, writeDataDir } from "./files.ts";
import { type Copy, recordHistory } from "./history.ts";
import { servedState, withMember } from "./served-state.ts";
import { Workload } from "./workload.ts";

export interface CorpusOptions {
  readonly backend: Backend;
  readonly dir: string;
  readonly scratch: string;
  readonly seed: number;
}

interface Deletion {
  readonly key: string;
  readonly revision: number;
}

interface WatchLine {
  readonly Events: readonly {
    readonly type?: number;
    readonly kv: { readonly key: string; readonly mod_revision: number };
  }[];
}

/** With these intervals, the history has dozens of compactions, and leases that expire with their Events. */
const apiServerFlags = [
  "--etcd-compaction-interval=3s",
  "--event-ttl=40s",
  "--lease-reuse-duration-seconds=2",
];
const deleteEventType = 1;

/** The directory appears only when the corpus is complete. */
export async function createCorpus(options: CorpusOptions): Promise<void> {
  const { backend, scratch } = options;
  const partial = `${options.dir}.partial`;
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  const watchLog = join(scratch, `${backend.kind}-watch.log`);
  const copies = await runCluster({ ...options, dir: partial }, watchLog);
  const deletions = deletionsIn(watchLog);
  for (const { dir, occasion } of copies) {
    const dataDir = join(scratch, "undamaged");
    writeDataDir(dataDir, readDataDir(dir));
    const state = await withMember(backend.kind, dataDir, servedState);
    const earlier = deletions.filter(({ revision }) => revision <= state.revision);
    writeTruth(dir, {
      occasion,
      ...state,
      deletions: new Map(earlier.map((one) => [one.key, one.revision])),
    });
  }
  renameSync(partial, options.dir);
}

/** A watch logs every change, because a compaction removes the revisions of deletions from the store. */
async function runCluster({ backend, dir, seed }: CorpusOptions, watchLog: string): Promise<Copy[]> {
  const cleanups: (() => Promise<void>)[] = [];
  try {
    const member = await start({ kind: backend.kind, flags: backend.flags });
    cleanups.push(member.stop);
    const [etcdctl, ...args] = await etcdctlCommand(member, "watch", "--prefix", "/", "--rev=1", "-w=json");
    const watch = startInBackground(etcdctl, args, { logFile: watchLog });
    cleanups.push(watch.kill);
    const storage = { flags: [`--etcd-servers=${member.clientUrl}`] };
    const plane = await startControlPlane({ storage, flags: apiServerFlags });
    cleanups.push(plane.stop);
    const random = new SeededRandom(seed);
    const copies = await recordHistory({
      backend,
      member,
      workload: new Workload(plane, random),
      random,
      dir,
    });
    if (!watch.isRunning()) throw new Error(`the watch ended early: ${watch.tail()}`);
    return copies;
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

function deletionsIn(watchLog: string): Deletion[] {
  // The kill may have cut the last line.
  const lines = readFileSync(watchLog, "utf8").split("\n").slice(0, -1);
  return lines
    .filter((line) => line.startsWith('{"Header"'))
    .flatMap((line) => (JSON.parse(line) as WatchLine).Events)
    .filter(({ type }) => type === deleteEventType)
    .map(({ kv }) => ({ key: atob(kv.key), revision: kv.mod_revision }));
}
