// Runs `snapshot salvage` as a script would, and reads each result with a real etcd.
import { createHash } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { tool } from "../../tools/etcdctl.ts";
import type { Member } from "../../tools/member.ts";
import { parseReport, type Report } from "./report.ts";
import { post, type ServedState, servedState, withMember } from "./served-state.ts";

export interface Salvage {
  /** There is one attempt, or one for each candidate if the command could not decide. */
  readonly attempts: readonly Attempt[];
  readonly hasCandidates: boolean;
  readonly needsRootPassword: boolean;
}

export type Attempt =
  | { readonly ok: true; readonly result: ServedState; readonly report: Report }
  | { readonly ok: false; readonly error: string };

export interface SalvageOptions {
  /** A data directory, or a bare store file. */
  readonly source: string;
  /** The directory for the results and for the command's output. */
  readonly dir: string;
}

interface Run {
  readonly exitCode: number;
  readonly stderr: string;
  readonly output: Output;
  readonly resultFile: string;
  readonly hasRootPassword: boolean;
}

interface Output {
  readonly error?: string;
  readonly lost?: { readonly count?: number };
  readonly candidates?: readonly { readonly base: string }[];
}

const rootPassword = "salvaged";
/** The last results, by SHA-256. The trials of a moment follow each other, and many have the same result. */
const cache = new Map<string, ServedState>();
const cacheSizeMax = 8;

/** Throws if the command crashes, or if its output breaks the contract. */
export async function salvage(options: SalvageOptions): Promise<Salvage> {
  const first = await run(options, "result", []);
  const candidates = first.exitCode === 0 ? [] : (first.output.candidates ?? []);
  const runs = candidates.length === 0 ? [first] : [];
  for (const [i, { base }] of candidates.entries())
    runs.push(await run(options, `candidate-${i}`, ["--base", base]));
  const attempts: Attempt[] = [];
  for (const one of runs) attempts.push(await attemptOf(one, options.dir));
  return {
    attempts,
    hasCandidates: candidates.length > 0,
    needsRootPassword: runs.some(({ hasRootPassword }) => hasRootPassword),
  };
}

async function run({ source, dir }: SalvageOptions, name: string, flags: readonly string[]): Promise<Run> {
  const resultFile = join(dir, `${name}.db`);
  const argv = ["snapshot", "salvage", source, "--snapshot-file", resultFile, "--accept-loss", ...flags];
  const plain = await runInProcess(argv);
  const hasRootPassword = plain.exitCode !== 0 && plain.stdout.includes("the user root is lost");
  const { exitCode, stdout, stderr } = hasRootPassword
    ? await runInProcess(argv, { environment: { ETCDLIKE_ROOT_PASSWORD: rootPassword } })
    : plain;
  writeFileSync(join(dir, `${name}.stdout`), stdout);
  writeFileSync(join(dir, `${name}.stderr`), stderr);
  if (stdout === "") throw new Error(`the command exited with ${exitCode} and no result: ${stderr}`);
  return { exitCode, stderr, output: JSON.parse(stdout) as Output, resultFile, hasRootPassword };
}

async function attemptOf(run: Run, dir: string): Promise<Attempt> {
  const { exitCode, output, stderr } = run;
  if (exitCode !== 0) return { ok: false, error: `the command exited with ${exitCode}: ${output.error}` };
  const report = parseReport(output.lost?.count ?? 0, stderr);
  try {
    return { ok: true, report, result: await cachedResult(run, dir) };
  } catch (error) {
    return { ok: false, error: `etcd does not serve the result: ${error}` };
  }
}

async function cachedResult(run: Run, dir: string): Promise<ServedState> {
  const hash = createHash("sha256").update(readFileSync(run.resultFile)).digest("hex");
  const result = cache.get(hash) ?? (await readWithEtcd(run, dir));
  cache.delete(hash);
  cache.set(hash, result);
  if (cache.size > cacheSizeMax) cache.delete(cache.keys().next().value as string);
  return result;
}

async function readWithEtcd({ resultFile, hasRootPassword }: Run, dir: string): Promise<ServedState> {
  const dataDir = join(dir, "restored");
  try {
    await tool("etcdutl", "snapshot", "restore", resultFile, `--data-dir=${dataDir}`);
    return await withMember("etcd", dataDir, async (etcd) =>
      servedState(etcd, hasRootPassword ? await rootToken(etcd) : undefined),
    );
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
}

/** Returns undefined if authentication is not enabled. */
async function rootToken(etcd: Member): Promise<string | undefined> {
  try {
    const login = { name: "root", password: rootPassword };
    return (await post<{ token: string }>(etcd, "auth/authenticate", login)).token;
  } catch (error) {
    if (String(error).includes("authentication is not enabled")) return undefined;
    throw error;
  }
}
