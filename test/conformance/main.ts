// The differential test: etcdlike and a real etcd get the same requests, and all responses are compared.
//
//   node test/conformance/main.ts [--seed N] [--seeds M] [--ops K] [--only PART,...] [--subject KIND] [--defect NAME]
//
// Parts: histories (random, seeded), defects (each planted defect must be caught), cases (known edge cases), etcdctl
// (its output, line by line), gateway (JSON over HTTP), guards (access control under each setting), chains (random
// certificates, verified by Go), configuration (files that a real etcd reads), clusters (three members). `--group NAME`
// selects among cases, guards and clusters. `--subject etcd` compares etcd with itself, which validates the test.
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { type Member, type MemberKind, start } from "../tools/member.ts";
import { runCases } from "./cases/run.ts";
import { runClusters } from "./clusters/run.ts";
import { runConfiguration } from "./configuration.ts";
import { defectNames } from "./defects.ts";
import { runEtcdctl } from "./etcdctl/run.ts";
import { runGateway } from "./gateway/run.ts";
import { runChains } from "./guards/chains.ts";
import { runGuards } from "./guards/run.ts";
import { type HistoryDifference, runHistory } from "./history.ts";
import { printMask } from "./mask.ts";
import { VariantCounts } from "./variants.ts";

const defaultOps = 2_000;
const defectOps = 600;
/**
 * A shorter run may miss a rare response variant by chance. From this length on, a missing variant is a bug in the
 * test.
 */
const opsThatMustReachAll = 6_000;
const parts = [
  ...([
    "histories",
    "defects",
    "cases",
    "etcdctl",
    "gateway",
    "guards",
    "chains",
    "configuration",
    "clusters",
  ] as const),
];

const { values: args } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    // Selects the 20 seeds of a full run.
    ci: { type: "boolean", default: isFull },
    seeds: { type: "string" },
    ops: { type: "string", default: String(defaultOps) },
    only: { type: "string" },
    subject: { type: "string", default: "etcdlike" },
    defect: { type: "string" },
    group: { type: "string" },
  },
});

const subjectKind = args.subject as MemberKind;
const firstSeed = Number(args.seed);
const seedCount = Number(args.seeds ?? (args.ci ? 20 : 3));
const ops = Number(args.ops);
const counts = { passed: 0, failed: 0 };

function result(ok: boolean, name: string): void {
  counts[ok ? "passed" : "failed"]++;
  console.log(`${ok ? "ok  " : "FAIL"} ${name}`);
}

async function onTwoMembers<T>(
  kind: MemberKind,
  run: (reference: Member, subject: Member) => Promise<T>,
): Promise<T> {
  const reference = await start({ kind: "etcd", env: { ETCD_VERIFY: "all" } });
  try {
    const subject = await start({ kind });
    try {
      return await run(reference, subject);
    } finally {
      await subject.stop();
    }
  } finally {
    await reference.stop();
  }
}

function history(
  seed: number,
  opCount: number,
  variants: VariantCounts,
  defect?: string,
  kind = subjectKind,
) {
  return onTwoMembers(kind, (reference, subject) =>
    runHistory({
      seed,
      ops: opCount,
      referenceEndpoint: reference.endpoint,
      subjectEndpoint: subject.endpoint,
      variants,
      ...(defect === undefined ? {} : { defect }),
    }),
  );
}

/** A member that does not start, or a stop that fails, is a failure of this seed alone. */
function notRun(error: Error): HistoryDifference {
  return { opIndex: 0, what: error.message, context: [] };
}

function report(seed: number, difference: HistoryDifference): void {
  console.log(`  seed ${seed}, operation ${difference.opIndex}: ${difference.what}`);
  for (const line of difference.context) console.log(`    ${line}`);
  const repeat = `--only histories --seed ${seed} --seeds 1 --ops ${difference.opIndex + 1}`;
  console.log(`  repeat with: node test/conformance/main.ts ${repeat}`);
}

async function histories(): Promise<void> {
  const variants = new VariantCounts();
  for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
    const startedAt = performance.now();
    const difference = await history(seed, ops, variants, args.defect).catch(notRun);
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    result(difference === undefined, `history of seed ${seed}, ${ops} operations, ${seconds} s`);
    if (difference !== undefined) report(seed, difference);
  }
  variants.print();
  if (ops * seedCount < opsThatMustReachAll) return;
  const zeros = variants.zeros();
  result(
    zeros.length === 0,
    `every variant was seen${zeros.length === 0 ? "" : `, but not: ${zeros.join("; ")}`}`,
  );
}

/** Compares etcd with an etcd whose responses are corrupted, so only the planted defect can cause a difference. */
async function defects(): Promise<void> {
  for (const defect of defectNames) {
    const difference = await history(firstSeed, defectOps, new VariantCounts(), defect, "etcd");
    const caught = difference === undefined ? "not caught" : `caught at operation ${difference.opIndex}`;
    result(difference !== undefined, `planted defect ${defect}: ${caught}`);
    if (difference !== undefined) console.log(`       ${difference.what}`);
  }
}

async function runPart(part: (typeof parts)[number]): Promise<void> {
  if (part === "histories") await histories();
  if (part === "defects") await defects();
  if (part === "cases") await runCases(subjectKind, result, args.group);
  if (part === "etcdctl") await runEtcdctl(subjectKind, result);
  if (part === "gateway") await runGateway(subjectKind, firstSeed, result);
  if (part === "configuration") await runConfiguration(result);
  if (part === "guards") await runGuards(subjectKind, result, args.group);
  if (part === "chains") {
    await runChains(firstSeed, result);
    // This module generates keys when it is loaded, which the other parts need not wait for.
    const { runChangedChains } = await import("./guards/changed-chains.ts");
    await runChangedChains(firstSeed, result);
  }
  if (part === "clusters") await runClusters(subjectKind, result, args.group);
}

const wanted: readonly string[] = args.only?.split(",") ?? parts;
const unknown = wanted.filter((name) => !parts.some((part) => part === name));
if (unknown.length > 0) throw new Error(`--only takes ${parts.join(", ")}, not ${unknown.join(", ")}`);
printMask();
for (const part of parts) {
  if (!wanted.includes(part)) continue;
  const startedAt = performance.now();
  console.log(`# ${part}`);
  try {
    await runPart(part);
  } catch (error) {
    result(false, `${part}: aborted`);
    console.log(error);
  }
  console.log(`# ${part} took ${((performance.now() - startedAt) / 1000).toFixed(0)} s`);
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
exitProcess(counts.failed === 0 && counts.passed > 0 ? 0 : 1);
