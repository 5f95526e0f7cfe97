// Runs npm and the installed programs in a user's environment.
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { chmod, mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { checkout, Running } from "../e2e/support/command.ts";

const outputBytesMax = 1 << 24;
/** The timeout for one command, generous enough for a busy machine. */
const timeoutMs = 400_000;

const scratchDirs: string[] = [];
process.once("exit", () => {
  for (const dir of scratchDirs) rmSync(dir, { recursive: true, force: true });
});

/**
 * Creates a world-readable directory that is removed when this process exits. Its path has a space, as users' paths
 * may.
 */
export async function scratch(name: string): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), "etcdlike install-"));
  scratchDirs.push(dir);
  await chmod(dir, 0o755);
  await mkdir(join(dir, name));
  return join(dir, name);
}

export async function emptyProject(): Promise<string> {
  const project = await scratch("project");
  await writeFile(join(project, "package.json"), '{ "name": "project", "private": true }\n');
  return project;
}

/** Returns the environment without the additions of this checkout and of the parent npm. `nodeDir` has the user's Node. */
export function userEnvironment(nodeDir?: string): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(
    ([name]) => !/^(npm_(?!config_)|INIT_CWD$|NODE$)/.test(name),
  );
  const dirs = (process.env["PATH"] ?? "").split(delimiter).filter((dir) => !dir.startsWith(checkout));
  const path = (nodeDir === undefined ? dirs : [nodeDir, ...dirs]).join(delimiter);
  return { ...Object.fromEntries(kept), PATH: path };
}

/** Runs npm, and resolves to its output. */
export async function npm(
  cwd: string,
  ...args: readonly string[]
): Promise<{ stdout: string; stderr: string }> {
  const quiet = ["--no-audit", "--no-fund", "--prefer-offline"];
  const options = { cwd, env: userEnvironment(), maxBuffer: outputBytesMax, timeout: timeoutMs };
  return promisify(execFile)("npm", [...args, ...quiet], options);
}

/** Installs this Node version from its platform package, and returns its bin directory. */
export async function installNode(version: string): Promise<string> {
  const dir = await emptyProject();
  const name = `node-linux-${process.arch}`;
  await npm(dir, "install", `${name}@${version}`);
  return join(dir, "node_modules", name, "bin");
}

export interface UserOptions {
  readonly cwd: string;
  readonly nodeDir?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** Starts a program with a user's environment. The child process is the program itself, not a shell. */
export function startAsUser(command: readonly string[], { cwd, nodeDir, env }: UserOptions): Running {
  const variables = Object.entries({ ...userEnvironment(nodeDir), ...env });
  const assignments = variables.map(([name, value]) => `${name}=${value}`);
  return new Running(["env", "-i", ...assignments, ...command], { cwd, timeoutMs });
}
