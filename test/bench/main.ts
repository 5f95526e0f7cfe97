// Side by side with etcd: the same loads on both, in turn, on one file system and one machine.
//
//   npm run bench -- [--quick] [--rounds N] [--only NAME] [--kinds etcd,etcdlike]
//
// `--only` takes a part of a workload's name, or "large", "long", "defragment", "cluster", "apiserver", "failover" or "crash";
// several with "+" between them. `--kinds` takes the names of contenders.ts. Load generator and member share the
// processors, so figures compare members with each other and not with other machines.
import { execFileSync } from "node:child_process";
import { cpus, tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { endProcess } from "../../node/lib/end-process.ts";
import { TestClient } from "../conformance/client.ts";
import { type Member, start } from "../tools/member.ts";
import { secureListener } from "../tools/secure.ts";
import { measureBehindApiServer } from "./api-server.ts";
import { measureCluster, measureFailover } from "./cluster.ts";
import { type Contender, contendersOf } from "./contenders.ts";
import { killUnderLoad } from "./crash.ts";
import { measureDefragmentation } from "./defragment.ts";
import { measureLarge } from "./large.ts";
import { quantile, timedDivisor, warmUpDivisor } from "./load.ts";
import { measureLongRange } from "./long-range.ts";
import { cpuSecondsOfEnded, usageOf } from "./process.ts";
import { Table } from "./table.ts";
import { revisionOf, type Workload, workloads } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    rounds: { type: "string" },
    only: { type: "string", default: "" },
    kinds: { type: "string", default: "etcd,etcdlike" },
  },
});

const rounds = Number(args.rounds ?? (args.quick ? 1 : 3));
const contenders = contendersOf(args.kinds);
const quickDivisor = 10;
const largeKeys = args.quick ? 100_000 : 1_000_000;
const smallKeys = 1_000;
const defragmentBytes = (args.quick ? 1 / 8 : 1) * 1024 ** 3;
const longRangeBytes = (args.quick ? 20 : 200) * 1024 ** 2;
const failoverKills = args.quick ? 5 : 50;
const crashLoadMs = args.quick ? 1_000 : 3_000;
/** A million keys need more than the two GiB that are etcd's default while they are loaded. */
const quota = ["--quota-backend-bytes", String(8 * 1024 * 1024 * 1024)];

const table = new Table(contenders.map(({ name }) => name));
let failures = 0;

function isChosen(name: string): boolean {
  return args.only.split("+").some((part) => name.includes(part));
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
  const calls = args.quick ? Math.ceil(workload.calls / quickDivisor) : workload.calls;
  const client = new TestClient(member.endpoint);
  try {
    await workload.prepare?.(client);
    await workload.run(member, Math.ceil(calls / warmUpDivisor), secureUrl);
    const revision = await revisionOf(client);
    const before = await usageOf(member);
    const clientSecondsBefore = await cpuSecondsOfEnded();
    const result = await workload.run(member, calls, secureUrl);
    const clientSeconds = (await cpuSecondsOfEnded()) - clientSecondsBefore;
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

const chosen = workloads.filter((workload) => isChosen(workload.name));
const fileSystem = execFileSync("df", ["--output=source,fstype", tmpdir()], { encoding: "utf8" }).split(
  "\n",
)[1];
console.log(`${cpus().length} processors, data on ${fileSystem?.trim()}, ${rounds} rounds`);

for (let round = 1; round <= rounds && chosen.length > 0; round++)
  for (const contender of contenders) {
    console.log(`round ${round}, ${contender.name}`);
    const secure = await secureListener();
    const member = await start({ ...contender, ports: secure.ports, flags: [...quota, ...secure.flags] });
    for (const workload of chosen) await measure(contender, member, workload, secure.url);
    await member.stop();
    await secure.remove();
  }

if (isChosen("large"))
  for (const contender of contenders)
    for (const keys of [smallKeys, largeKeys]) {
      console.log(`${keys} keys, ${contender.name}`);
      const name = `${keys.toLocaleString("en")} keys of 256 bytes`;
      const result = await measureLarge(contender, keys, rounds).catch((error: Error) =>
        fail(`${contender.name}, ${name}: ${error.message}`),
      );
      if (result === undefined) continue;
      const { loadedMib, startMs, startAfterKillMs, residentMib } = result;
      table.add(name, "resident MiB, loaded", contender.name, loadedMib);
      for (const value of startMs) table.add(name, "start ms", contender.name, value);
      for (const value of startAfterKillMs) table.add(name, "start ms after kill -9", contender.name, value);
      for (const value of residentMib) table.add(name, "resident MiB", contender.name, value);
    }

if (isChosen("long"))
  for (let round = 1; round <= rounds; round++)
    for (const contender of contenders) {
      console.log(`round ${round}, a range of ${longRangeBytes / 1024 ** 2} MiB, ${contender.name}`);
      const result = await measureLongRange(contender, longRangeBytes).catch((error: Error) =>
        fail(`long range of ${contender.name}: ${error.message}`),
      );
      if (result === undefined) continue;
      const name = `range of ${longRangeBytes / 1024 ** 2} MiB under puts`;
      table.add(name, "took ms", contender.name, result.tookMs);
      table.add(name, "memory / answer", contender.name, result.memoryOverAnswer);
      table.add(name, "no put answered, ms", contender.name, result.stallMs);
      table.add(name, "put p99 ms", contender.name, result.putP99Ms);
      table.add(name, "put p99 ms, no range", contender.name, result.quietPutP99Ms);
      table.add(name, "puts refused", contender.name, result.refused);
    }

if (isChosen("defragment"))
  for (const contender of contenders) {
    console.log(`defragmentation of ${defragmentBytes / 1024 ** 2} MiB, ${contender.name}`);
    const results = await measureDefragmentation(contender, defragmentBytes).catch((error: Error) =>
      fail(`defragmentation of ${contender.name}: ${error.message}`),
    );
    if (results === undefined) continue;
    const size = `${defragmentBytes / 1024 ** 2} MiB`;
    table.add(
      `Compact of ${size} of which nine tenths were deleted`,
      "took ms",
      contender.name,
      results.compactMs,
    );
    for (const [what, result] of [
      ["full", results.full],
      ["nine tenths deleted", results.trimmed],
    ] as const) {
      const name = `Defragment of ${size} under puts, ${what}`;
      table.add(name, "took ms", contender.name, result.tookMs);
      table.add(name, "no put answered, ms", contender.name, result.stallMs);
      table.add(name, "put p99 ms", contender.name, result.putP99Ms);
      table.add(name, "puts refused", contender.name, result.refused);
      table.add(name, "space needed / size", contender.name, result.spaceNeeded);
      table.add(name, "size / in use after", contender.name, result.sizeOverInUse);
    }
  }

if (isChosen("cluster"))
  for (let round = 1; round <= rounds; round++)
    for (const contender of contenders) {
      console.log(`round ${round}, 3 members of ${contender.name}`);
      const figures = await measureCluster(contender, args.quick ? quickDivisor : 1).catch((error: Error) =>
        fail(`3 members of ${contender.name}: ${error.message}`),
      );
      for (const { workload, measure, value } of figures ?? [])
        table.add(workload, measure, contender.name, value);
    }

if (isChosen("apiserver"))
  for (let round = 1; round <= rounds; round++)
    for (const contender of contenders) {
      console.log(`round ${round}, kube-apiserver on ${contender.name}`);
      const figures = await measureBehindApiServer(contender, args.quick ? quickDivisor : 1).catch(
        (error: Error) => fail(`kube-apiserver on ${contender.name}: ${error.message}`),
      );
      for (const { workload, measure, value } of figures ?? [])
        table.add(workload, measure, contender.name, value);
    }

if (isChosen("failover"))
  for (const contender of contenders) {
    console.log(`${failoverKills} kills of the leader, 3 members of ${contender.name}`);
    const tookMs = await measureFailover(contender, failoverKills).catch((error: Error) =>
      fail(`failover of ${contender.name}: ${error.message}`),
    );
    if (tookMs === undefined) continue;
    const sorted = [...tookMs].sort((a, b) => a - b);
    const name = `3 members, first write after kill -9 of the leader, ${failoverKills} kills`;
    table.add(name, "p50 ms", contender.name, quantile(sorted, 0.5));
    table.add(name, "p99 ms", contender.name, quantile(sorted, 0.99));
  }

table.print();

if (isChosen("crash"))
  for (const contender of contenders) {
    const { acknowledged, lost, acknowledgedRevision, revision, restartMs } = await killUnderLoad(
      contender,
      crashLoadMs,
    );
    const text = `${acknowledged} puts acknowledged, ${lost.length} lost, revision ${revision} >= ${acknowledgedRevision}`;
    console.log(`kill -9 under load, ${contender.name}: ${text}, back after ${restartMs.toFixed(0)} ms`);
    if (acknowledged === 0 || lost.length > 0 || revision < acknowledgedRevision)
      fail(`${contender.name} after kill -9: ${text}; first lost: ${lost.slice(0, 5).join(", ")}`);
  }
endProcess(failures === 0 ? 0 : 1);
