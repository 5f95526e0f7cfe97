// A program that imports the package gets these exports. `startMember` runs in the caller's Node, which may be Node 20,
// so this file loads the member's code only for `run`. The build derives the package's types from this file alone.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { inspect } from "node:util";
import { parentVariable, readyPrefix } from "./observe/parent-link.ts";

/**
 * Runs the `etcdlike` command in this process; `argv` is its arguments. The process exits when the member does, with
 * the member's exit code.
 */
export async function run(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>> = process.env,
): Promise<void> {
  const { main } = await import("./main.ts");
  await main(argv, environment);
}

export interface MemberOptions {
  /** The data directory, which is kept. The default is a temporary directory, which is deleted. */
  readonly dataDir?: string | undefined;
  /** The client port on 127.0.0.1. The default is a free port. */
  readonly clientPort?: number | undefined;
  /** Further flags of the member, such as `--quota-backend-bytes=1000000`. They override the other options. */
  readonly flags?: readonly string[] | undefined;
  /** How long the member may take to become ready. The default is 60,000. */
  readonly startTimeoutMs?: number | undefined;
  /** Receives each line that the member logs. By default, the log is discarded. */
  readonly onLog?: ((line: string) => void) | undefined;
}

export interface Member extends AsyncDisposable {
  /** The client URLs, such as `http://127.0.0.1:41234`. */
  readonly endpoints: string[];
  /** Shuts the member down and waits for its exit. Rejects with the reason if the member has failed. */
  stop(): Promise<void>;
}

/** Another process can take a free port before the member listens on it. */
const startAttemptsMax = 3;

/**
 * Starts a member in a child process, and resolves when it serves requests. Rejects with the member's reason if it
 * cannot start. The member does not keep this process alive, and exits with it.
 */
export async function startMember(options: MemberOptions = {}): Promise<Member> {
  checkOptions(options);
  for (let attempt = 1; ; attempt++) {
    const [client, peer] = await twoFreePorts();
    try {
      return await launch(options, { client: options.clientPort ?? client, peer });
    } catch (error) {
      const isPortTaken = new RegExp(`:(${client}|${peer})\\b.*already in use`).test(String(error));
      if (!isPortTaken || attempt === startAttemptsMax) throw error;
    }
  }
}

async function launch(
  { dataDir, flags = [], startTimeoutMs = 60_000, onLog }: MemberOptions,
  ports: { readonly client: number; readonly peer: number },
): Promise<Member> {
  const tempDir = dataDir === undefined ? await mkdtemp(join(tmpdir(), "etcdlike-")) : "";
  const argv = [
    // With any name but "default", the member derives --initial-cluster from its peer URL.
    "--name=embedded",
    `--data-dir=${dataDir ?? tempDir}`,
    ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=http://127.0.0.1:${ports.client}`),
    ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=http://127.0.0.1:${ports.peer}`),
    // In a Pod, the termination message belongs to the caller.
    "--termination-log=/dev/null",
  ];
  // A detached member does not get the terminal's Ctrl-C, so the caller can use it during its own shutdown.
  const child = spawn(process.execPath, [launcherPath(), ...argv, ...flags], {
    env: { ...inheritedVariables(), [parentVariable]: tempDir },
    detached: true,
  });
  let reason: string | undefined;
  const ready = new Promise<string[]>((resolve) => {
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on("line", (line) => {
        if (line.startsWith(readyPrefix)) return resolve(line.slice(readyPrefix.length).split(","));
        reason = reasonIn(line) ?? reason;
        onLog?.(line);
      });
    }
  });
  const closed = once(child, "close").finally(() => tempDir && rm(tempDir, { recursive: true, force: true }));
  const failure = () =>
    new Error(
      `etcdlike exited with ${child.signalCode ?? `code ${child.exitCode}`}${reason ? `: ${reason}` : ""}`,
    );
  const timer = setTimeout(() => child.kill("SIGKILL"), startTimeoutMs);
  const endpoints = await Promise.race([ready, closed.then(() => undefined)]).finally(() =>
    clearTimeout(timer),
  );
  if (child.killed) throw new Error(`etcdlike was not ready within ${startTimeoutMs} ms (startTimeoutMs)`);
  if (endpoints === undefined) throw failure();

  const handles = [child, child.stdout as Socket, child.stderr as Socket];
  for (const handle of handles) handle.unref();
  const stop = async () => {
    for (const handle of handles) handle.ref();
    child.kill("SIGTERM");
    await closed;
    if (child.exitCode !== 0) throw failure();
  };
  return { endpoints, stop, [Symbol.asyncDispose]: stop };
}

/** Returns the error of a fatal log line. Before the log is open, errors are unindented plain text. */
function reasonIn(line: string): string | undefined {
  const final =
    /^\{"level":"fatal".*?"msg":("(?:[^"\\]|\\.)*")|failed to verify flags.*?"error": ?("(?:[^"\\]|\\.)*")/.exec(
      line,
    );
  const quoted = final?.[1] ?? final?.[2];
  if (quoted !== undefined) return JSON.parse(quoted);
  return /^[a-z]/i.test(line) && !line.startsWith("Node.js v") ? line : undefined;
}

/** Leaves out the variables that are meant for the caller, or for another member. */
function inheritedVariables(): NodeJS.ProcessEnv {
  const excluded = /^(ETCD_|ETCDLIKE_|NODE_OPTIONS$|NOTIFY_SOCKET$|npm_)/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !excluded.test(name)));
}

/** The launcher is next to this file, except in the npm package. */
function launcherPath(): string {
  const sibling = new URL("bin.mjs", import.meta.url);
  return fileURLToPath(existsSync(sibling) ? sibling : new URL("../../node/bin.mjs", import.meta.url));
}

async function twoFreePorts(): Promise<[number, number]> {
  const servers = [createServer(), createServer()];
  await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports as [number, number];
}

function checkOptions(options: MemberOptions): void {
  type Rule = readonly [expected: string, isValid: (value: unknown) => boolean];
  const upTo = (max: number): Rule => [
    `a whole number from 1 to ${max}`,
    (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= max,
  ];
  const rules: Record<keyof MemberOptions, Rule> = {
    dataDir: ["a path", (value) => typeof value === "string" && value !== ""],
    clientPort: upTo(65_535),
    flags: [
      "an array of strings",
      (value) => Array.isArray(value) && value.every((one) => typeof one === "string"),
    ],
    startTimeoutMs: upTo(2 ** 31 - 1),
    onLog: ["a function", (value) => typeof value === "function"],
  };
  if (typeof options !== "object" || options === null)
    throw new TypeError(`the options must be an object, not ${inspect(options)}`);
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(rules, name))
      throw new TypeError(`unknown option "${name}"; the options are ${Object.keys(rules).join(", ")}`);
    const [expected, isValid] = rules[name as keyof MemberOptions];
    if (value !== undefined && !isValid(value))
      throw new TypeError(`${name} must be ${expected}, not ${inspect(value)}`);
  }
}
