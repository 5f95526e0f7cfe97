// People's cases: small programs that try one thing each as a user does and end with 0 when the product is right. They
// stand beside the checkout, in ../shared/cases, and not everybody has them: without that folder nothing is run, which is
// said, and counts as passed.
//
//   npm run test:cases -- [--folder FOLDER] [PART...]
//
// Runs those whose path contains one of the parts (all without any), one at a time in each folder, two in all, and
// prints a line a case. Each finds the checkout in P and the folder of etcd, etcdctl and kube-apiserver in T.
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { endProcess } from "../../node/lib/end-process.ts";
import { olderNode } from "../install/npm.ts";
import { debianTool } from "../tools/debian.ts";
import { toolPath } from "../tools/toolchain.ts";

const checkout = join(import.meta.dirname, "..", "..");
const { values, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: { folder: { type: "string", default: join(checkout, "..", "shared", "cases") } },
});
const root = values.folder;

/** Those that are done soon come first. Cases of one folder use the same ports, so they run one at a time. */
const folders = [
  { name: ".", limitSeconds: 60 },
  { name: "guards", limitSeconds: 90 },
  { name: "requests", limitSeconds: 90 },
  { name: "takeover", limitSeconds: 120 },
  { name: "host", limitSeconds: 300 },
  { name: "stalls", limitSeconds: 300 },
  { name: "size", limitSeconds: 300 },
  { name: "network", limitSeconds: 150 },
] as const;
const lanesMax = 2;
/** What a case gets to clean up after its time. */
const graceMs = 5_000;
/** Of what a case prints, the end is enough. */
const keptCharacters = 10_000;

if (!existsSync(root)) {
  console.log(`no cases are run: there is no folder ${root}`);
  endProcess(0);
}

const queues = folders.map(({ name, limitSeconds }) => ({ limitSeconds, files: casesIn(name) }));
const failed: string[] = [];
let passed = 0;
const running = new Set<ChildProcess>();
process.once("exit", () => {
  for (const child of running) signalGroup(child, "SIGKILL");
});
for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => endProcess(1));

if (queues.some(({ files }) => files.length > 0)) {
  const tools = await toolFolder();
  await Promise.all(Array.from({ length: lanesMax }, (_, lane) => runQueues({ tools, lane })));
}
if (failed.length > 0) console.log(["failed:", ...failed].join("\n  "));
console.log(`${passed} passed, ${failed.length} failed`);
endProcess(failed.length === 0 && passed > 0 ? 0 : 1);

/** A file that another one of its folder loads or runs is a part of that one, and no case. */
function casesIn(folder: string): string[] {
  const files = globSync("*.{sh,mjs}", { cwd: join(root, folder) }).sort();
  const texts = new Map(files.map((file) => [file, readFileSync(join(root, folder, file), "utf8")]));
  const isPart = (file: string) =>
    [...texts].some(([other, text]) => other !== file && text.includes(`/${file}`));
  return files
    .filter((file) => !isPart(file))
    .map((file) => join(folder, file))
    .filter((path) => parts.length === 0 || parts.some((part) => path.includes(part)));
}

/** One folder with all the programs that cases ask for. */
async function toolFolder(): Promise<string> {
  for (const tool of ["ip", "nft", "vde_switch", "wirefilter"]) await debianTool(tool);
  const folder = mkdtempSync(join(tmpdir(), "etcdlike-cases-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  for (const tool of ["etcd", "etcd-3.5", "etcdctl", "etcdutl", "kube-apiserver"]) {
    symlinkSync(await toolPath(tool), join(folder, tool));
  }
  symlinkSync(join(await olderNode("20.19.0"), "node"), join(folder, "node-20"));
  return folder;
}

/** `lane` tells the cases that run side by side apart, so that each gets ports of its own in C and R. */
interface Setting {
  readonly tools: string;
  readonly lane: number;
}

async function runQueues(setting: Setting): Promise<void> {
  for (let queue = queues.shift(); queue !== undefined; queue = queues.shift()) {
    for (const file of queue.files) await runCase(file, queue.limitSeconds, setting);
  }
}

async function runCase(file: string, limitSeconds: number, setting: Setting): Promise<void> {
  const started = performance.now();
  const { code, lastLine } = await outcomeOf(file, limitSeconds, setting);
  const took = `${((performance.now() - started) / 1000).toFixed(1)} s`;
  const problem = code === 0 ? "" : code === null ? `not done after ${limitSeconds} s; ` : `exit ${code}; `;
  console.log(`${code === 0 ? "ok  " : "FAIL"} ${file} (${took}): ${problem}${lastLine}`);
  if (code === 0) passed++;
  else failed.push(file);
}

/** `code` is null when the case was ended by its limit. */
function outcomeOf(file: string, limitSeconds: number, { tools, lane }: Setting) {
  const path = join(root, file);
  const program = file.endsWith(".mjs") ? process.execPath : "bash";
  // A group of its own: members that a case has started end with it.
  const child = spawn(program, [path], {
    cwd: checkout,
    detached: true,
    env: {
      ...process.env,
      // npm sets this to the Node that runs npm itself, which may be too old.
      NODE: process.execPath,
      P: checkout,
      T: tools,
      OLD_NODE: join(tools, "node-20"),
      C: `${23_879 - 100 * lane}`,
      R: `${23_880 - 100 * lane}`,
    },
    stdio: ["ignore", "pipe", "pipe"],
  });
  running.add(child);
  const printed = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name].on("data", (chunk: Buffer) => {
      printed[name] = (printed[name] + chunk.toString()).slice(-keptCharacters);
    });
  }
  let isLate = false;
  const limit = setTimeout(() => {
    isLate = true;
    signalGroup(child, "SIGTERM");
    setTimeout(() => signalGroup(child, "SIGKILL"), graceMs).unref();
  }, limitSeconds * 1000);
  return new Promise<{ code: number | null; lastLine: string }>((resolve) => {
    child.on("exit", (code, signal) => {
      clearTimeout(limit);
      running.delete(child);
      signalGroup(child, "SIGKILL");
      // Its verdict; one that gave none may have said why on the other.
      const lastLine = (printed.stdout.trim() || printed.stderr.trim()).split("\n").at(-1) ?? "";
      resolve({ code: isLate ? null : (code ?? (signal === null ? 1 : 128)), lastLine });
    });
  });
}

function signalGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // Nobody of the group is left.
  }
}
