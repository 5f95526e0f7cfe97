// Runs etcd's robustness suite with our member in place of etcd. It records traffic during panics, sleeps, kills,
// partitions and delays, and checks it for linearizability and the watch guarantees.
//
//   node test/robustness/main.ts [--runs N] [--failpoint NAME] [--minimal-qps N] [--request-timeout T]
//     [--keep FOLDER] [PART...]
//
// Runs every exploratory case whose name contains a PART (all cases by default). The short form runs each case
// once, each with a different failpoint. The full form runs each case 5 times with random failpoints. --failpoint
// selects one by the suite's name for it (raftBeforeSave=panic, Kill). --minimal-qps is the request rate that a run
// must reach, and --request-timeout is the clients' timeout. The report and history of a failed run are kept in FOLDER.
//
// It needs root for a network namespace, because the suite's ports are fixed. The LazyFS cases are skipped: they need
// FUSE, and test/power simulates power failures instead.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { buildEtcdSuite, installPrograms, longPeerReadTimeout } from "../tools/etcd-tests.ts";
import { isOutside, runInside } from "../tools/network.ts";

/** The exploratory cases, each with its failpoint for the short form. */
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

const attemptsMax = 20;
const scratch = mkdtempSync(join(tmpdir(), "robustness-"));
const bin = join(scratch, "bin");
mkdirSync(bin);
await installPrograms(bin);

let passed = 0;
const failures: string[] = [];
for (let run = 1; run <= Number(values.runs); run++) {
  for (const name of wanted) {
    const startedAt = performance.now();
    const directory = join(resolve(values.keep), `${name.replace("/", "-")}-${run}`);
    const { failpoint, problem } = runCase(name, directory);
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
  /** The failpoint that the suite triggered. */
  readonly failpoint: string;
  /** Undefined if the case passed. Otherwise the run's output is kept in `directory`. */
  readonly problem: string | undefined;
}

function runCase(name: string, directory: string): CaseOutcome {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  let output = "";
  // The suite also randomizes the members' settings, and some failpoints are only available with certain settings.
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    output = runSuiteOnce(name, directory);
    if (!output.includes("no available failpoints")) break;
  }
  const failpoint = /Triggering failpoint\s+\{"failpoint": "([^"]+)"/.exec(output)?.[1] ?? "no failpoint";
  // The parent test passes even if its case was skipped.
  if (/^--- PASS: TestRobustnessExploratory /m.test(output) && !output.includes("--- SKIP")) {
    rmSync(directory, { recursive: true, force: true });
    return { failpoint, problem: undefined };
  }
  writeFileSync(join(directory, "log"), output);
  const errors =
    output
      .match(/^.*(?:Error:|Requiring minimal|panic:|--- SKIP|\tERROR\t).*(?:\n\s{8,}.*)?$/gm)
      ?.slice(0, 5) ?? [];
  return { failpoint, problem: [...errors.map((line) => line.trim()), `see ${directory}`].join("\n     ") };
}

function runSuiteOnce(name: string, directory: string): string {
  const pattern = ["TestRobustnessExploratory", ...name.split("/")].map((part) => `^${part}$`).join("/");
  const failpoint = values.failpoint ?? (isFull ? "" : (failpoints[name] ?? ""));
  const { stdout, stderr, error } = spawnSync(
    suite,
    ["-test.v", "-test.run", pattern, "-test.timeout", "10m", "-bin-dir", bin],
    {
      cwd: dirname(suite),
      encoding: "utf8",
      maxBuffer: 1 << 30,
      env: {
        ...process.env,
        ...longPeerReadTimeout,
        RESULTS_DIR: directory,
        ROBUSTNESS_FAILPOINT: failpoint,
        ROBUSTNESS_MINIMAL_QPS: values["minimal-qps"],
        ROBUSTNESS_REQUEST_TIMEOUT: values["request-timeout"],
      },
    },
  );
  if (error !== undefined) throw error;
  return `${stdout}${stderr}`;
}
