// etcd's own robustness suite with our member in the place of etcd: recorded traffic under panics, sleeps, kills, cuts
// and delays, held against linearizability and what watches promise.
//
//   npm run test:robustness -- [--runs N] [--failpoint NAME] [--minimal-qps N] [--request-timeout T]
//     [--keep FOLDER] [PART...]
//
// Runs every exploratory case whose name contains one of the parts (all without any). The short form runs each case
// once, with a failpoint of another kind. The full form runs each five times, and the suite draws the failpoints.
// --failpoint names one instead, as the suite writes them (raftBeforeSave=panic, Kill). --minimal-qps is the traffic
// that a run must reach, and --request-timeout the time after which clients give up. The report of a failed run, with
// its history, stays in FOLDER.
//
// It takes root, for a network of its own, since the suite's ports are fixed. The cases on LazyFS are left out: they need
// a file system in user space, and test/power cuts the power instead.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { buildEtcdSuite, layOutPrograms, patientWithSilence } from "../tools/etcd-tests.ts";
import { isOutside, runInside } from "../tools/network.ts";

/** The exploratory cases, and the failpoint of each in the short form. */
const failpoints: Readonly<Record<string, string>> = {
  "EtcdHighTraffic/ClusterOfSize1": "raftAfterSave=panic",
  "EtcdTrafficDeleteLeases/ClusterOfSize1": "defragBeforeRename=panic",
  "KubernetesHighTraffic/ClusterOfSize1": "compactAfterCommitScheduledCompact=panic",
  "KubernetesLowTraffic/ClusterOfSize1": "beforeSendWatchResponse=sleep",
  "EtcdHighTraffic/ClusterOfSize3": "Kill",
  "EtcdTrafficDeleteLeases/ClusterOfSize3": "blackholePeerNetwork",
  "KubernetesHighTraffic/ClusterOfSize3": "raftAfterApplySnap=panic",
  "KubernetesLowTraffic/ClusterOfSize3": "MemberReplace",
};
const cases = Object.keys(failpoints);

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: isFull ? "5" : "1" },
    failpoint: { type: "string" },
    // The suite's own 100 requests per second and 200 ms would make the result depend on the machine's speed.
    "minimal-qps": { type: "string", default: "20" },
    "request-timeout": { type: "string", default: "2s" },
    // Accepted for existing command lines. Members always run from the bundle.
    built: { type: "boolean" },
    keep: { type: "string", default: join(tmpdir(), "etcdlike-robustness") },
  },
});
const wanted = cases.filter(
  (name) => positionals.length === 0 || positionals.some((part) => name.includes(part)),
);
if (wanted.length === 0) {
  console.error(`no case matches ${positionals.join(" ")}; there are ${cases.join(", ")}`);
  exitProcess(2);
}

const suite = await buildEtcdSuite("robustness");
if (isOutside) await runInside({ namespaces: ["net"] });
spawnSync("ip", ["link", "set", "lo", "up"], { stdio: "inherit" });

const drawsMax = 20;
const scratch = mkdtempSync(join(tmpdir(), "robustness-"));
const bin = join(scratch, "bin");
mkdirSync(bin);
await layOutPrograms(bin);

let passed = 0;
const failures: string[] = [];
for (let run = 1; run <= Number(values.runs); run++) {
  for (const name of wanted) {
    const startedAt = performance.now();
    const folder = join(resolve(values.keep), `${name.replace("/", "-")}-${run}`);
    const { failpoint, problem } = runCase(name, folder);
    const took = ((performance.now() - startedAt) / 1000).toFixed(0);
    const what = `${name}, ${failpoint} (${took} s)`;
    if (problem === undefined) passed++;
    else failures.push(`${what}\n     ${problem}`);
    console.log(problem === undefined ? `ok   ${what}` : `FAIL ${what}\n     ${problem}`);
  }
}
rmSync(scratch, { recursive: true, force: true });
if (failures.length > 0) console.log(["failed:", ...failures].join("\n"));
console.log(`${passed} passed, ${failures.length} failed`);
exitProcess(failures.length === 0 ? 0 : 1);

interface CaseOutcome {
  /** The one that was drawn. */
  readonly failpoint: string;
  /** Undefined when nothing went wrong. What the run left otherwise stands in `folder`. */
  readonly problem: string | undefined;
}

function runCase(name: string, folder: string): CaseOutcome {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  let output = "";
  // The suite draws the members' settings, too, and some failpoints are only possible with some of them.
  for (let draw = 0; draw < drawsMax; draw++) {
    output = runSuiteOnce(name, folder);
    if (!output.includes("no available failpoints")) break;
  }
  const failpoint = /Triggering failpoint\s+\{"failpoint": "([^"]+)"/.exec(output)?.[1] ?? "no failpoint";
  // Of a case that was skipped, the test around it still passes.
  if (/^--- PASS: TestRobustnessExploratory /m.test(output) && !output.includes("--- SKIP")) {
    rmSync(folder, { recursive: true, force: true });
    return { failpoint, problem: undefined };
  }
  writeFileSync(join(folder, "log"), output);
  const errors =
    output
      .match(/^.*(?:Error:|Requiring minimal|panic:|--- SKIP|\tERROR\t).*(?:\n\s{8,}.*)?$/gm)
      ?.slice(0, 5) ?? [];
  return { failpoint, problem: [...errors.map((line) => line.trim()), `see ${folder}`].join("\n     ") };
}

function runSuiteOnce(name: string, folder: string): string {
  const pattern = ["TestRobustnessExploratory", ...name.split("/")].map((part) => `^${part}$`).join("/");
  const { stdout, stderr, error } = spawnSync(
    suite,
    ["-test.v", "-test.run", pattern, "-test.timeout", "10m", "-bin-dir", bin],
    {
      cwd: dirname(suite),
      encoding: "utf8",
      maxBuffer: 1 << 30,
      env: {
        ...process.env,
        ...patientWithSilence,
        RESULTS_DIR: folder,
        ROBUSTNESS_FAILPOINT: values.failpoint ?? (isFull ? "" : failpoints[name]),
        ROBUSTNESS_MINIMAL_QPS: values["minimal-qps"],
        ROBUSTNESS_REQUEST_TIMEOUT: values["request-timeout"],
      },
    },
  );
  if (error !== undefined) throw error;
  return `${stdout}${stderr}`;
}
