// One run of a row, with one kind of member at one size. It owns the row's processes, directories and measurements.
import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { cpuSecondsOf } from "../bench/process.ts";
import { TestClient } from "../conformance/client.ts";
import { binPath } from "../e2e/support/command.ts";
import { mebibyte, memoryOf } from "../e2e/support/memory.ts";
import { type Member, type MemberKind, type MemberOptions, start } from "../tools/member.ts";
import { type Figures, Meter } from "./meter.ts";

export interface Row {
  /** The name for `--row`. */
  readonly name: string;
  /** The unit of `size`, such as "keys". */
  readonly unit: string;
  /** The size of the larger run. The smaller run has a tenth of it. */
  readonly size: number;
  /** The kinds of member that the row applies to. Defaults to all. */
  readonly kinds?: readonly MemberKind[];
  run(rowRun: RowRun): Promise<void>;
}

export interface Measured {
  readonly what: string;
  readonly figures: Figures;
}

export interface Limits {
  /** The limit of the JavaScript heap. */
  readonly heapMib: number;
  /** The anonymous memory at which an etcdlike member is killed, which fails the row. */
  readonly memoryMib: number;
}

export interface Subject {
  readonly member: Member;
  readonly client: TestClient;
  readonly meter: Meter;
  /** Stops the member, its client and its meter. */
  stop(): Promise<void>;
}

const callTimeoutMs = 600_000;
const readyTimeoutMs = 600_000;
const pollIntervalMs = 10;
const outputCharsMax = 2_000;
/** A quota and a transaction limit that are large enough for every row. */
const largeLimitFlags = ["--quota-backend-bytes", String(64 * 1024 ** 3), "--max-txn-ops", "100000"];

export class RowRun {
  readonly kind: MemberKind;
  readonly size: number;
  readonly measured: Measured[] = [];
  readonly #limits: Limits;
  /** Cleanup functions in order of creation. They run in reverse order. */
  readonly #removals: (() => unknown)[] = [];
  /** Rejects when a member exits unexpectedly. */
  readonly #ended: Promise<never>;
  #onEnd: (error: Error) => void = () => {};

  constructor(kind: MemberKind, size: number, limits: Limits) {
    this.kind = kind;
    this.size = size;
    this.#limits = limits;
    this.#ended = new Promise((_, reject) => {
      this.#onEnd = reject;
    });
    this.#ended.catch(() => {});
  }

  /** Runs the row until it finishes or a member exits unexpectedly, and then cleans up. */
  async run(row: Row): Promise<void> {
    try {
      await Promise.race([row.run(this), this.#ended]);
    } finally {
      for (const remove of this.#removals.reverse()) await remove();
    }
  }

  finally(remove: () => unknown): void {
    this.#removals.push(remove);
  }

  async dir(): Promise<string> {
    const dir = await mkdtemp(join(tmpdir(), "scale-"));
    this.finally(() => rm(dir, { recursive: true, force: true }));
    return dir;
  }

  /** Starts a member. Set `mayExit` if the member is allowed to exit during the row. */
  async start(options: Partial<MemberOptions> & { readonly mayExit?: boolean } = {}): Promise<Subject> {
    const kind = options.kind ?? this.kind;
    const member = await start({
      readyTimeoutMs,
      ...options,
      kind,
      flags: [...largeLimitFlags, ...(options.flags ?? [])],
      env: { ...this.#environment(), ...options.env },
    });
    const client = new TestClient(member.endpoint, callTimeoutMs);
    const meter = new Meter(member, kind === "etcdlike" ? this.#limits.memoryMib * mebibyte : Infinity);
    let isStopped = false;
    let isStopping = options.mayExit === true;
    void member.exited.then((code) => {
      if (!isStopping) this.#onEnd(new Error(`${kind} exited with ${code ?? "a signal"}`));
    });
    const stop = async () => {
      if (isStopped) return;
      isStopped = true;
      isStopping = true;
      await meter.stop();
      client.close();
      await member.stop();
    };
    this.finally(stop);
    return { member, client, meter, stop };
  }

  /** Measures work on a member, and returns its result. The work may append its request latencies to `requestsMs`. */
  async measure<T>(what: string, { meter }: Subject, work: (requestsMs: number[]) => Promise<T>): Promise<T> {
    const requestsMs: number[] = [];
    let result: T | undefined;
    const figures = await meter.measure(async () => {
      result = await work(requestsMs);
    });
    const p99Ms = requestsMs.sort((a, b) => a - b)[Math.floor(requestsMs.length * 0.99)];
    this.measured.push({ what, figures: p99Ms === undefined ? figures : { ...figures, p99Ms } });
    return result as T;
  }

  /** Measures a one-shot command: an etcd tool if `program` is given, or else an etcdlike command. */
  async command(what: string, args: readonly string[], program?: string): Promise<void> {
    const [path, all] = program === undefined ? [process.execPath, [binPath, ...args]] : [program, [...args]];
    await this.measureProcess(what, async (onSpawned) => {
      const child = spawn(path, all, {
        stdio: ["ignore", "ignore", "pipe"],
        env: { ...process.env, ...this.#environment() },
      });
      if (child.pid !== undefined) onSpawned(child.pid);
      let output = "";
      child.stderr.on("data", (chunk: Buffer) => {
        output = (output + chunk.toString()).slice(-outputCharsMax);
      });
      await new Promise<void>((resolve, reject) => {
        child.on("error", reject);
        child.on("close", (code) => {
          if (code === 0) resolve();
          else reject(new Error(`${what}: ${args.join(" ")} exited with ${code}: ${output}`));
        });
      });
    });
  }

  /** Measures a process from its start until `work` is done. */
  async measureProcess<T>(what: string, work: (onSpawned: (pid: number) => void) => Promise<T>): Promise<T> {
    const startedMs = performance.now();
    let isDone = false;
    let [peak, cpuSeconds] = [0, 0];
    let watching = Promise.resolve();
    const watch = async (pid: number) => {
      while (!isDone) {
        // A process that has just exited is listed without memory, and then disappears.
        const memory = await memoryOf(pid).catch(() => undefined);
        peak = Math.max(peak, memory?.anonymous || 0);
        const [cpu] = await cpuSecondsOf(String(pid)).catch(() => [0]);
        cpuSeconds = Math.max(cpuSeconds, cpu);
        await delay(pollIntervalMs);
      }
    };
    try {
      return await work((pid) => {
        watching = watch(pid);
      });
    } finally {
      const tookMs = performance.now() - startedMs;
      isDone = true;
      await watching;
      this.measured.push({ what, figures: { tookMs, cpuSeconds, peakMib: peak / mebibyte } });
    }
  }

  #environment(): Readonly<Record<string, string>> {
    return { NODE_OPTIONS: `--max-old-space-size=${this.#limits.heapMib}` };
  }
}

export function expect(condition: boolean, what: string): void {
  if (!condition) throw new Error(`expected that ${what}`);
}
