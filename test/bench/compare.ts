// Compares etcdlike with etcd: runs the same workloads on both in turn, on one machine and one file system.
//
//   npm run bench -- [--quick] [--rounds N] [--only NAME] [--kinds etcd,etcdlike]
//   npm run bench -- --write [--only NAME]
//
// `--write` measures what docs/benchmarks.md shows, on etcd, etcd 3.7 and the bundle, and writes that page and the README's table.
// With `--only` it rewrites only the sections that were measured.
// `--only` takes a substring of the name of a workload (workloads.ts) or of a scenario (below), or "crash". Separate
// several with "+". `--kinds` takes the names in contenders.ts. The load generator and the member share the CPUs, so
// the results are comparable between members, but not between machines.
import { execFileSync } from "node:child_process";
import { cpus, tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { TestClient } from "../conformance/client.ts";
import { type Member, start } from "../tools/member.ts";
import { secureListener } from "../tools/secure.ts";
import { measureBehindApiServer, measureRangeStream } from "./api-server.ts";
import { measureAuth, measureLogins } from "./auth.ts";
import { measureChurn } from "./churn.ts";
import { measureCluster, measureFailover } from "./cluster.ts";
import { measureColdReads } from "./cold-reads.ts";
import { type Contender, contendersOf } from "./contenders.ts";
import { killUnderLoad } from "./crash.ts";
import { measureDefragmentation } from "./defragment.ts";
import { measureIdle, measureSteady } from "./footprint.ts";
import { measureLargeValues, measurePods } from "./kubernetes.ts";
import { measureLarge } from "./large.ts";
import { timedDivisor, warmUpDivisor } from "./load.ts";
import { measureLongRange } from "./long-range.ts";
import { measureOrdinaryCluster, measureOrdinaryMember } from "./ordinary-day.ts";
import { writePages } from "./page.ts";
import { isOnPage } from "./page-rows.ts";
import { cpuSecondsOfExitedChildren, usageOf } from "./process.ts";
import { measureProduction } from "./production.ts";
import { measureRealPods } from "./real-pods.ts";
import { measureRecovery } from "./recovery.ts";
import { type Figure, Table } from "./table.ts";
import { measureWarmTxns } from "./warm-txns.ts";
import { largeQuotaFlags, revisionOf, type Workload, workloads } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    rounds: { type: "string" },
    only: { type: "string", default: "" },
    kinds: { type: "string" },
    write: { type: "boolean", default: false },
  },
});

const rounds = Number(args.rounds ?? (args.quick ? 1 : 3));
if (args.write && args.quick) throw new Error("--write cannot be combined with --quick");
const contenders = contendersOf(args.kinds ?? (args.write ? "etcd-3.7,etcd,built" : "etcd,etcdlike"));
const divisor = args.quick ? 10 : 1;
const crashLoadMs = args.quick ? 1_000 : 3_000;

/** A measurement that starts its own members. */
interface Scenario {
  readonly name: string;
  /** Runs in the first round only, because it is slow or repeats its measurement itself. */
  readonly isOnce?: true;
  /** Runs only if `--only` names it. */
  readonly isNamedOnly?: true;
  /** Whether its section of the page has a column for etcd 3.7. */
  readonly hasSecondPeer?: true;
  readonly run: (contender: Contender) => Promise<readonly Figure[]>;
}

/** These measure all contenders together, and return the figures of each for all rounds. Eight resolve a step of 5 %. */
const turnRounds = Number(args.rounds ?? (args.quick ? 2 : 8));
const inTurns: Readonly<Record<string, (all: readonly Contender[]) => Promise<Figure[][]>>> = {
  "ordinary, three members": (all) => measureOrdinaryCluster(all, turnRounds),
  "ordinary, one member, 4 kB": (all) => measureOrdinaryMember(all, turnRounds, 4_096),
  "ordinary, one member, 500 B": (all) => measureOrdinaryMember(all, turnRounds, 500),
  "real-pods": (all) => measureRealPods(all, turnRounds, divisor),
  "txn, warm": (all) => measureWarmTxns(all, turnRounds, divisor),
};

/**
 * Every time on the page has a spread, so these are measured in every round, and some are scaled down for that.
 */
const pageScenarios: readonly Scenario[] = [
  { name: "pods", hasSecondPeer: true, run: (one) => measurePods(one, 60) },
  { name: "large-values", run: (one) => measureLargeValues(one, 1) },
  { name: "production", hasSecondPeer: true, run: (one) => measureProduction(one, 1) },
  { name: "production, slow-disk", hasSecondPeer: true, run: (one) => measureProduction(one, 2, 2) },
  { name: "production, kubernetes", hasSecondPeer: true, run: (one) => measureBehindApiServer(one, 4, 3) },
  { name: "cluster", run: (one) => measureCluster(one, 1, isOnPage) },
  { name: "failover", run: (one) => measureFailover(one, 5) },
  { name: "recovery", run: (one) => measureRecovery(one, 300_000) },
  { name: "idle", run: measureIdle },
  { name: "large", isOnce: true, run: (one) => measureLarge(one, 1_000_000, rounds) },
  { name: "long", run: (one) => measureLongRange(one, 200 * 1024 ** 2) },
  { name: "defragment", run: (one) => measureDefragmentation(one, 256 * 1024 ** 2) },
];

const scenarios: readonly Scenario[] = [
  { name: "pods", run: (one) => measurePods(one, 60 / divisor) },
  { name: "large-values", run: (one) => measureLargeValues(one, divisor) },
  { name: "cold-reads", run: (one) => measureColdReads(one, 0) },
  { name: "cold-reads", run: (one) => measureColdReads(one, 1_000) },
  ...[1000, 1250, 1667].map(
    (rate): Scenario => ({
      name: `churn-${rate}`,
      isOnce: true,
      isNamedOnly: true,
      run: (one) => measureChurn(one, rate, divisor),
    }),
  ),
  { name: "production", run: (one) => measureProduction(one, divisor) },
  { name: "slow-disk", run: (one) => measureProduction(one, 2 * divisor, 2) },
  { name: "recovery", run: (one) => measureRecovery(one, 300_000 / divisor) },
  { name: "idle", run: measureIdle },
  { name: "large", isOnce: true, run: (one) => measureLarge(one, 1_000, rounds) },
  { name: "large", isOnce: true, run: (one) => measureLarge(one, 1_000_000 / divisor, rounds) },
  { name: "long", run: (one) => measureLongRange(one, (200 * 1024 ** 2) / divisor) },
  {
    name: "defragment",
    isOnce: true,
    run: (one) => measureDefragmentation(one, 1024 ** 3 / (args.quick ? 8 : 1)),
  },
  { name: "steady", isOnce: true, run: (one) => measureSteady(one, 300 / divisor) },
  { name: "auth", isOnce: true, run: (one) => measureAuth(one, divisor) },
  { name: "logins", run: measureLogins },
  { name: "cluster", run: (one) => measureCluster(one, divisor) },
  { name: "apiserver", run: (one) => measureBehindApiServer(one, divisor) },
  { name: "kubernetes", run: (one) => measureBehindApiServer(one, 4 * divisor, 3) },
  { name: "range-stream", run: (one) => measureRangeStream(one, 100_000 / divisor) },
  { name: "failover", isOnce: true, run: (one) => measureFailover(one, 50 / divisor) },
];

const table = new Table(contenders.map(({ name }) => name));
let failures = 0;

function isChosen(name: string): boolean {
  return args.only.split("+").some((part) => name.includes(part));
}

function contendersFor(scenario?: Scenario): readonly Contender[] {
  return contenders.filter(({ name }) => !args.write || name !== "etcd-3.7" || scenario?.hasSecondPeer);
}

function fail(text: string): undefined {
  failures++;
  console.log(`FAIL ${text}`);
}

async function measure(
  { name }: Contender,
  member: Member,
  workload: Workload,
  secureUrl: string,
): Promise<void> {
  const calls = Math.ceil(workload.calls / divisor);
  const client = new TestClient(member.endpoint);
  try {
    await workload.prepare?.(client);
    await workload.run(member, Math.ceil(calls / warmUpDivisor), secureUrl);
    const revision = await revisionOf(client);
    const before = await usageOf(member);
    const clientSecondsBefore = await cpuSecondsOfExitedChildren();
    const result = await workload.run(member, calls, secureUrl);
    const clientSeconds = (await cpuSecondsOfExitedChildren()) - clientSecondsBefore;
    const after = await usageOf(member);
    const made = (await revisionOf(client)) - revision;
    const latencies = await workload.timed?.(member, Math.ceil(calls / timedDivisor), secureUrl);
    const { meanMs = Number.NaN, p50Ms = Number.NaN, p99Ms = Number.NaN } = latencies ?? result;
    const expected = workload.revisions?.(calls);
    if (expected !== undefined && made !== expected)
      fail(`${name}, ${workload.name}: ${calls} calls made ${made} revisions, not ${expected}`);
    const add = (what: string, value: number) => {
      if (Number.isNaN(value)) fail(`${name}, ${workload.name}: no figure for ${what}`);
      else table.add(workload.name, what, name, value);
    };
    add("calls/s", result.callsPerSecond);
    add("mean ms", meanMs);
    add("p50 ms", p50Ms);
    add("p99 ms", p99Ms);
    add("CPU us/call", ((after.cpuSeconds - before.cpuSeconds) / result.calls) * 1e6);
    add("client CPU us/call", (clientSeconds / result.calls) * 1e6);
    add("fdatasyncs", after.fdatasyncs - before.fdatasyncs);
    add("revisions made", made);
  } catch (error) {
    fail(`${name}, ${workload.name}: ${error instanceof Error ? error.message : String(error)}`);
  } finally {
    client.close();
  }
}

const chosen = workloads.filter(
  (workload) => isChosen(workload.name) && (!args.write || isOnPage(workload.name)),
);
const fileSystem = execFileSync("df", ["--output=source,fstype", tmpdir()], { encoding: "utf8" }).split(
  "\n",
)[1];
console.log(`${cpus().length} processors, data on ${fileSystem?.trim()}, ${rounds} rounds`);

for (let round = 1; round <= rounds && chosen.length > 0; round++)
  for (const contender of contendersFor()) {
    console.log(`round ${round}, ${contender.name}`);
    const secure = await secureListener();
    const member = await start({
      ...contender,
      ports: secure.ports,
      flags: [...largeQuotaFlags, ...secure.flags],
    });
    for (const workload of chosen) await measure(contender, member, workload, secure.url);
    await member.stop();
    await secure.remove();
  }

// A suspended member cannot react to Ctrl-C, but an exit of this process kills it.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
for (const [name, run] of Object.entries(inTurns).filter(([name]) => isChosen(name))) {
  console.log(name);
  const all = contendersFor();
  const results = await run(all).catch((error: Error) => fail(`${name}: ${error.message}`));
  for (const [i, contender] of all.entries())
    for (const { workload, measure, value } of results?.[i] ?? [])
      table.add(workload, measure, contender.name, value);
}

for (const scenario of (args.write ? pageScenarios : scenarios).filter(
  ({ name, isNamedOnly }) => isChosen(name) && !(isNamedOnly && args.only === ""),
))
  for (let round = 1; round <= (scenario.isOnce ? 1 : rounds); round++)
    for (const contender of contendersFor(scenario)) {
      console.log(`round ${round}, ${scenario.name}, ${contender.name}`);
      const figures = await scenario
        .run(contender)
        .catch((error: Error) => fail(`${scenario.name}, ${contender.name}: ${error.message}`));
      for (const { workload, measure, value } of figures ?? [])
        table.add(workload, measure, contender.name, value);
    }

table.print();
if (args.write && failures === 0) writePages(table, rounds);

if (isChosen("crash"))
  for (const contender of contendersFor()) {
    const { acknowledged, lost, acknowledgedRevision, revision, restartMs } = await killUnderLoad(
      contender,
      crashLoadMs,
    );
    const text = `${acknowledged} puts acknowledged, ${lost.length} lost, revision ${revision} >= ${acknowledgedRevision}`;
    console.log(`kill -9 under load, ${contender.name}: ${text}, back after ${restartMs.toFixed(0)} ms`);
    if (acknowledged === 0 || lost.length > 0 || revision < acknowledgedRevision)
      fail(`${contender.name} after kill -9: ${text}; first lost: ${lost.slice(0, 5).join(", ")}`);
  }
exitProcess(failures === 0 ? 0 : 1);
