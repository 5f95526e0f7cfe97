// The member in the VM. Its limit of 128 MiB is set on the parent of its cgroup, as on a Pod or a systemd slice.
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../node/lib/assert.ts";
import { cgroupPrefix } from "../tools/cgroup.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { paths } from "./layout.ts";

const mebibyte = 2 ** 20;
const limitBytes = 128 * mebibyte;
/**
 * Just below its limit, a member is not OOM-killed, but reads its own code from the disk again and again. A healthy run
 * has fewer than 1,000 major page faults.
 */
const majorFaultsMax = 5_000;

export class LimitedMember {
  readonly endpoint = "127.0.0.1:2379";
  readonly #group = new MemoryGroup(limitBytes);
  readonly #inner = join(this.#group.directory, "member");
  #child: ChildProcess | undefined;
  #log: string[] = [];

  constructor() {
    mkdirSync(this.#inner);
  }

  /** Resolves when the member serves clients and has found its memory limit. */
  async start(): Promise<void> {
    const [program = "", ...args] = [
      ...cgroupPrefix(this.#inner),
      ...[paths.memberNode, join(paths.installation, "node", "bin.mjs"), `--data-dir=${paths.dataDir}`],
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=http://${this.endpoint}`),
      "--listen-peer-urls=http://127.0.0.1:2380",
    ];
    const child = spawn(program, args, { stdio: ["ignore", "inherit", "pipe"] });
    this.#child = child;
    this.#log = [];
    await new Promise<void>((resolve, reject) => {
      createInterface({ input: child.stderr }).on("line", (line) => {
        this.#log.push(line);
        if (line.includes("ready to serve client requests")) resolve();
      });
      child.on("close", (code, signal) => reject(new Error(`the member exited with ${code ?? signal}`)));
    });
    const detected = JSON.parse(this.#log.find((line) => line.includes("detected memory limit")) ?? "{}");
    assert.deepEqual([detected["limit-bytes"], detected.source], [limitBytes, this.#group.limitFile]);
  }

  async kill(): Promise<void> {
    assert.deepEqual(await this.#signal("SIGKILL"), [null, "SIGKILL"]);
  }

  async stop(): Promise<void> {
    assert.deepEqual(await this.#signal("SIGTERM"), [0, null]);
  }

  /** Removes the cgroups. The member must have exited. */
  remove(): void {
    rmdirSync(this.#inner);
    this.#group.remove();
  }

  /** Says how the member has run out of memory, if it has. */
  memoryProblem(): string | undefined {
    if (this.#counter("memory.events", "oom_kill") > 0) return "the member was OOM-killed";
    if (this.#counter("memory.stat", "pgmajfault") > majorFaultsMax) return "the member is thrashing";
    return undefined;
  }

  describeMemory(): string {
    const mibOf = (name: string) => Math.round(this.#counter("memory.stat", name) / mebibyte);
    return `${mibOf("anon")} MiB of anonymous memory, ${mibOf("anon_thp")} MiB in huge pages, ${this.#counter("memory.stat", "pgmajfault")} major faults`;
  }

  logTail(): string {
    return this.#log.slice(-10).join("\n");
  }

  /** Resolves to the exit code and the signal with which the process exits. */
  #signal(signal: NodeJS.Signals): Promise<unknown[]> {
    const child = must(this.#child, "the member was started");
    assert.ok(child.kill(signal), "the member is running");
    return once(child, "close");
  }

  #counter(file: string, name: string): number {
    const text = readFileSync(join(this.#group.directory, file), "utf8");
    return Number(must(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1], "the counter exists", { name }));
  }
}
