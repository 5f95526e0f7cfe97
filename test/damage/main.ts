// Runs the sweeps of this folder, and prints their outcomes.
//
//   node test/damage/main.ts [PART...] [--seed N] [--every N] [--kind TEXT] [--only N]
//                            [--process-every N] [--format 1|2] [--release 3.5|3.6|3.7] [--wal TEXT] [--surgery]
//                            [--corpus DIR] [--backend etcd|etcdlike] [--jobs N] [--keep DIR]
//
// The parts are `blocks` (sweep.ts), `copies`, `followers`, `etcd` and `kubernetes`; the default is all, but the short form
// leaves out `kubernetes`. --every N runs every Nth damage, --kind those whose kind contains TEXT, and --only one of them.
// The flags of the last line are for `kubernetes` (kubernetes/sweep.ts). Its corpus differs in each run, so a trial can be
// repeated only with the same --corpus.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { sweepCopies } from "./copies.ts";
import { type Release, releases, walKinds } from "./etcd-fixture.ts";
import { sweepEtcd } from "./etcd-sweep.ts";
import { sweepFollowers } from "./followers.ts";
import { sweepKubernetes } from "./kubernetes/sweep.ts";
import { sweep } from "./sweep.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    every: { type: "string", default: isFull ? "1" : "17" },
    "process-every": { type: "string", default: "40" },
    format: { type: "string", default: "12" },
    release: { type: "string", default: "" },
    wal: { type: "string", default: "" },
    surgery: { type: "boolean", default: false },
    kind: { type: "string", default: "" },
    only: { type: "string" },
    corpus: { type: "string" },
    backend: { type: "string" },
    jobs: { type: "string", default: "1" },
    keep: { type: "string" },
  },
});

const [seed, every] = [Number(values.seed), Number(values.every)];
const has = (part: string) => positionals.length === 0 || positionals.includes(part);
const isChosen = (i: number, { kind }: { readonly kind: string }, step = every) =>
  values.only === undefined ? i % step === 0 && kind.includes(values.kind) : i === Number(values.only);
/** For each outcome, the part of the keys that came back each time, if the sweep measures it. */
const outcomes = new Map<string, (number | undefined)[]>();
const onOutcome = (outcome: string, share?: number) =>
  void outcomes.set(outcome, [...(outcomes.get(outcome) ?? []), share]);
let failedCount = 0;
function onFailure(text: string, error: unknown): void {
  failedCount++;
  const whole = error instanceof Error ? error.stack : error;
  console.log(`FAIL ${text}: ${values.only === undefined ? String(error).slice(0, 1000) : whole}`);
}
async function collect(text: string, part: Promise<string[]>): Promise<void> {
  for (const outcome of (await part.catch((error: unknown) => void onFailure(text, error))) ?? [])
    onOutcome(outcome);
}

const scratch = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "etcdlike-damage-"));
try {
  for (const format of has("blocks") ? ([1, 2] as const) : []) {
    if (!values.format.includes(String(format))) continue;
    await sweep({
      format,
      seed,
      isChosen,
      processEvery: Number(values["process-every"]),
      onOutcome,
      onFailure,
    });
  }
  for (let i = 0; has("copies") && i < 20; i += every)
    await collect(`copies --seed ${seed + i} --every 20`, sweepCopies(scratch, seed + i, 50));
  for (const kind of has("followers") ? (["etcdlike", "etcd"] as const) : [])
    await collect(`followers of ${kind}`, sweepFollowers(scratch, kind, every));
  for (const release of has("etcd") ? (Object.keys(releases) as Release[]) : []) {
    // The releases share their file formats, so the other two get a sample.
    const step = release === "3.6" || values.release === release ? every : 7 * every;
    for (const walKind of release.includes(values.release)
      ? walKinds.filter((one) => one.startsWith(values.wal))
      : []) {
      // etcd 3.7 finds the last Raft snapshot in its WAL, so it does not start on the fixture's older `db` after any repair.
      const withSurgery = values.surgery && release !== "3.7";
      const options = { scratch, release, walKind, seed, withSurgery, onOutcome, onFailure };
      await sweepEtcd({ ...options, isChosen: (i, damage) => isChosen(i, damage, step) });
    }
  }
  // Its corpus takes five minutes to create, so the short form runs this part only if it is named.
  const hasKubernetes = isFull ? has("kubernetes") : positionals.includes("kubernetes");
  for (const backend of hasKubernetes ? (["etcd", "etcdlike"] as const) : []) {
    if ((values.backend ?? backend) !== backend) continue;
    // etcdlike's store gets a sample, unless --backend names it.
    const step = backend === "etcd" || values.backend === backend ? every : 3 * every;
    const figures = await sweepKubernetes({
      backend,
      scratch,
      corpusDir: values.corpus,
      keepDir: values.keep,
      seed,
      jobCount: Number(values.jobs),
      isChosen: (i, kind) => isChosen(i, { kind }, step),
      onOutcome,
      onFailure,
    });
    console.log(figures);
  }
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
for (const [outcome, shares] of [...outcomes].sort()) {
  const percents = shares.flatMap((share) => (share === undefined ? [] : [100 * share]));
  const mean = percents.reduce((sum, one) => sum + one, 0) / percents.length;
  const right =
    percents.length === 0
      ? ""
      : ` (right keys: mean ${mean.toFixed(1)}%, least ${Math.min(...percents).toFixed(1)}%)`;
  console.log(`${String(shares.length).padStart(6)} ${outcome}${right}`);
}
console.log(`${failedCount} failed`);
exitProcess(failedCount === 0 && outcomes.size > 0 ? 0 : 1);
