// Runs members as child processes, for `startMember`, `startCluster` and the demo. The code in this directory runs in the
// caller's process, which may be Jest's sandbox, so it loads no package and none of the member's code. Tested
// in test/e2e/start-member.test.ts and start-cluster.test.ts, and from the installed package in test/install.

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { parentVariable, readyPrefix } from "../observe/parent-link.ts";

/** Another process can take a free port before the member listens on it. */
const startAttemptsMax = 3;

/** A Node program that prints `readyPrefix` when it has started, and exits when its standard input closes. */
export class Child {
  readonly process: ChildProcessWithoutNullStreams;
  /** Resolves when the process has exited and its output has been read. */
  readonly closed: Promise<void>;
  readonly #ready: Promise<string>;
  #reason: string | undefined;

  /** A member deletes `tempDir` if this process exits first. */
  constructor(argv: readonly string[], onLog?: (line: string) => void, tempDir = "") {
    // A detached child does not get the terminal's Ctrl-C, so the caller can use it during its own shutdown.
    this.process = spawn(process.execPath, argv, {
      env: { ...inheritedVariables(), [parentVariable]: tempDir },
      detached: true,
    });
    this.process.on("error", ({ message }) => {
      this.#reason = message;
    });
    this.closed = new Promise((resolve) => this.process.on("close", () => resolve()));
    this.#ready = new Promise((resolve) => {
      for (const input of [this.process.stdout, this.process.stderr]) {
        createInterface({ input }).on("line", (line) => {
          if (line.startsWith(readyPrefix)) return resolve(line.slice(readyPrefix.length));
          this.#reason = reasonIn(line) ?? this.#reason;
          onLog?.(line);
        });
      }
    });
    this.#keepAlive("unref");
  }

  /** Resolves with the rest of the ready line. Rejects if the process exits first, or after `timeoutMs`. */
  ready(name: string, timeoutMs = 60_000): Promise<string> {
    let timer: NodeJS.Timeout;
    return new Promise<string>((resolve, reject) => {
      const late = new Error(`${name} was not ready within ${timeoutMs} ms (startTimeoutMs)`);
      timer = setTimeout(() => reject(late), timeoutMs);
      void this.#ready.then(resolve);
      void this.closed.then(() => reject(this.failure(name)));
    }).finally(() => clearTimeout(timer));
  }

  /** Sends the signals, and waits for the exit. */
  async end(...signals: readonly NodeJS.Signals[]): Promise<void> {
    this.#keepAlive("ref");
    for (const signal of signals) this.process.kill(signal);
    await this.closed;
  }

  failure(name: string): Error {
    const { signalCode, exitCode } = this.process;
    const reason = this.#reason ? `: ${this.#reason}` : "";
    return new Error(`${name} exited with ${signalCode ?? `code ${exitCode}`}${reason}`);
  }

  #keepAlive(method: "ref" | "unref"): void {
    for (const handle of [this.process, this.process.stdout as Socket, this.process.stderr as Socket])
      handle[method]();
  }
}

/** Returns Node's arguments for a member that listens on these URLs. */
export function memberArgv(member: { name: string; dataDir: string; clientUrl: string; peerUrl: string }) {
  return [
    launcherPath(),
    `--name=${member.name}`,
    `--data-dir=${member.dataDir}`,
    ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${member.clientUrl}`),
    ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${member.peerUrl}`),
    // In a Pod, the termination message belongs to the caller.
    "--termination-log=/dev/null",
  ];
}

function launcherPath(): string {
  const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url).href);
  // A checkout and the npm package have the launcher in node/. An image has it beside the bundle.
  const [installed, bundled] = [pathOf("../../node/bin.mjs"), pathOf("bin.mjs")];
  // The modules of the single executable lie below its own path.
  const isExecutable = bundled.startsWith(`${process.execPath}/`);
  return !isExecutable && existsSync(installed) ? installed : bundled;
}

/** Calls `start` with free ports of 127.0.0.1, and again with others if it fails because one has been taken. */
export async function withFreePorts<T>(count: number, start: (ports: number[]) => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const servers = Array.from({ length: count }, () => createServer());
    await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
    const ports = servers.map((server) => (server.address() as AddressInfo).port);
    await Promise.all(servers.map((server) => once(server.close(), "close")));
    try {
      return await start(ports);
    } catch (error) {
      const isPortTaken = new RegExp(`:(${ports.join("|")})\\b.*already in use`).test(String(error));
      if (!isPortTaken || attempt === startAttemptsMax) throw error;
    }
  }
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
  const kept = Object.entries(process.env).filter(([name]) => !excluded.test(name));
  // With Yarn's Plug'n'Play, no package can be found without these options.
  const yarnOptions = process.env["NODE_OPTIONS"]?.match(/--[a-z-]+[ =]("[^"]*\.pnp\.[^"]*"|\S*\.pnp\.\S*)/g);
  return { ...Object.fromEntries(kept), NODE_OPTIONS: yarnOptions?.join(" ") };
}
