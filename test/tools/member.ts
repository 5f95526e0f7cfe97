// Starts and stops one etcdlike or etcd member as a child process, on free loopback ports and with a temporary data
// directory. Both kinds take the same flags, so the same test code works for both.

import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream, existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { bundledProgram } from "./bundle.ts";
import { freePorts } from "./ports.ts";
import { toolPath } from "./toolchain.ts";

export type MemberKind = "etcd" | "etcdlike";

export interface MemberOptions {
  readonly kind: MemberKind;
  /** The tool name of the etcd binary, such as `etcd-3.5` or `etcd-3.7`. The default is `etcd`. */
  readonly tool?: string | undefined;
  /** Extra flags, appended to those that every member gets. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Fixed ports, for tests whose expected output contains them. By default, free ports are chosen. */
  readonly ports?: { readonly client: number; readonly peer: number };
  /** An existing data directory, which `stop` does not remove. The default is a temporary directory. */
  readonly dataDir?: string;
  readonly readyTimeoutMs?: number;
  /** The log text that `start` waits for. The default is the message that the member is ready to serve clients. */
  readonly readyText?: string;
  /** The address that the member listens on and advertises. The default is loopback. */
  readonly host?: string;
  /** The scheme of its client and peer URLs. With "https", `flags` must name the certificates. */
  readonly scheme?: "http" | "https";
  /** A wrapper command that execs the member's command line, for example to enter a network namespace. */
  readonly prefix?: readonly string[];
  /** The `bin.mjs` to run. The default is that of this checkout's bundle. */
  readonly program?: string | undefined;
  /** Called with the PID as soon as the process is spawned, long before the member is ready. */
  readonly onSpawned?: (pid: number) => void;
}

export const loopback = "127.0.0.1";

export interface Member {
  readonly kind: MemberKind;
  readonly clientUrl: string;
  /** Host and port, as gRPC clients want it. */
  readonly endpoint: string;
  readonly peerUrl: string;
  readonly ports: { readonly client: number; readonly peer: number };
  readonly pid: number;
  readonly dataDir: string;
  readonly logFile: string;
  /** From process start until the readiness log line. */
  readonly readyMs: number;
  /** Resolves to the exit code when the process exits, or to `null` if a signal killed it. */
  readonly exited: Promise<number | null>;
  /** Sends SIGTERM, waits for the exit, and removes the files that `start` created. */
  stop(): Promise<void>;
  /** Sends SIGKILL. The data directory is kept. */
  kill(): Promise<void>;
}

const readyTextDefault = "ready to serve client requests";
const stopTimeoutMs = 20_000;
const logTailBytes = 4_000;

export async function start(options: MemberOptions): Promise<Member> {
  const ports = options.ports ?? (await freePorts());
  const { host = loopback, scheme = "http" } = options;
  const clientUrl = `${scheme}://${host}:${ports.client}`;
  const peerUrl = `${scheme}://${host}:${ports.peer}`;
  const scratch = await mkdtemp(join(tmpdir(), `${options.kind}-test-`));
  const dataDir = options.dataDir ?? join(scratch, "data");
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  const logFile = join(scratch, "log");
  const flags = [
    ...["--name", "default", "--data-dir", dataDir],
    ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
    ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
    ...["--initial-cluster", `default=${peerUrl}`],
    ...(options.flags ?? []),
  ];
  const command = await commandOf(options);
  const startedAt = performance.now();
  const [program, ...args] = [...(options.prefix ?? []), ...command];
  const child = spawn(must(program, "a command has a program"), [...args, ...flags], {
    cwd: scratch,
    env: { ...process.env, ...options.env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const exited = new Promise<number | null>((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", resolve);
  });
  if (child.pid !== undefined) options.onSpawned?.(child.pid);
  const stopWithParent = () => child.kill("SIGKILL");
  // There is one listener for each running member.
  process.setMaxListeners(0).once("exit", stopWithParent);
  void exited.finally(() => process.off("exit", stopWithParent));

  try {
    const { readyText = readyTextDefault, readyTimeoutMs = 90_000 } = options;
    await ready(child, exited, logFile, { text: readyText, timeoutMs: readyTimeoutMs });
  } catch (error) {
    child.kill("SIGKILL");
    const tail = (await readFile(logFile, "utf8")).slice(-logTailBytes);
    await rm(scratch, { recursive: true, force: true });
    throw new Error(`${options.kind} did not become ready; the end of its log:\n${tail}`, { cause: error });
  }
  const readyMs = performance.now() - startedAt;

  return {
    kind: options.kind,
    clientUrl,
    endpoint: `${host}:${ports.client}`,
    peerUrl,
    ports,
    pid: child.pid ?? 0,
    dataDir,
    logFile,
    readyMs,
    exited,
    async stop() {
      child.kill("SIGTERM");
      const timer = setTimeout(() => child.kill("SIGKILL"), stopTimeoutMs);
      await exited;
      clearTimeout(timer);
      await rm(scratch, { recursive: true, force: true });
    },
    async kill() {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

/** Starts a member that is killed, and whose temporary files are removed, when the test ends. */
export async function startMember(t: TestContext, options: MemberOptions): Promise<Member> {
  const member = await start(options);
  t.after(async () => {
    await member.kill();
    await showLogIfFailed(t, member);
    await member.stop();
  });
  return member;
}

/** Adds the end of the member's log to the report of a failed test. A member that was stopped has no log any more. */
export async function showLogIfFailed(t: TestContext, { endpoint, logFile }: Member): Promise<void> {
  // Node has this property, but its type declarations lack it.
  const { passed } = t as TestContext & { readonly passed: boolean };
  if (passed || !existsSync(logFile)) return;
  t.diagnostic(
    `the end of the log of ${endpoint}:\n${(await readFile(logFile, "utf8")).slice(-logTailBytes)}`,
  );
}

/** Returns the program of a member, and the arguments that come before its flags. */
export async function commandOf({
  kind,
  tool,
  program,
}: MemberOptions): Promise<readonly [string, ...string[]]> {
  if (kind === "etcd") return [await toolPath(tool ?? "etcd")];
  return [process.execPath, program ?? bundledProgram()];
}

/** Copies the process's output to its log file, and resolves when `text` appears in it. */
function ready(
  child: ChildProcess,
  exited: Promise<number | null>,
  logFile: string,
  { text, timeoutMs }: { readonly text: string; readonly timeoutMs: number },
): Promise<void> {
  const log = createWriteStream(logFile);
  // The last lines of output may arrive after the exit event.
  const closed = new Promise((resolve) => child.once("close", resolve));
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`not ready after ${timeoutMs} ms`)), timeoutMs);
    let seen = "";
    const onChunk = (chunk: Buffer) => {
      log.write(chunk);
      if (seen.includes(text)) return;
      seen = (seen + chunk.toString("latin1")).slice(-64 * 1024);
      if (!seen.includes(text)) return;
      clearTimeout(timer);
      resolve();
    };
    child.stdout?.on("data", onChunk);
    child.stderr?.on("data", onChunk);
    exited.then(
      (code) => {
        clearTimeout(timer);
        void closed.then(() => log.end(() => reject(new Error(`the process ended with ${code}`))));
      },
      (error: unknown) => {
        clearTimeout(timer);
        log.end(() => reject(error));
      },
    );
  });
}
