// Passes crashed disk images to the child process that opens them (check.ts), and restarts it after a failure.

import { type ChildProcess, fork } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import type { CheckRequest, CheckResult } from "./check.ts";
import type { Image } from "./disk-model.ts";

/** A busy machine can take more than a minute to start a member. */
const openTimeoutMs = 180_000;

export class Checker {
  readonly #historyFile: string;
  #process: ChildProcess | undefined;

  constructor(historyFile: string) {
    this.#historyFile = historyFile;
  }

  /** `recordedDir` is the data directory that the image was recorded from. */
  async check(image: Image, recordedDir: string, acknowledgedRevision: number): Promise<CheckResult> {
    const base = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
    const scratch = mkdtempSync(join(base, "etcdlike-power-"));
    try {
      writeImage(image, dirname(recordedDir), scratch);
      return await this.#request({ dataDir: join(scratch, basename(recordedDir)), acknowledgedRevision });
    } finally {
      rmSync(scratch, { recursive: true, force: true });
    }
  }

  stop(): void {
    this.#kill();
  }

  #kill(): void {
    this.#process?.removeAllListeners();
    this.#process?.kill("SIGKILL");
    this.#process = undefined;
  }

  #request(request: CheckRequest): Promise<CheckResult> {
    this.#process ??= fork(join(import.meta.dirname, "check.ts"), [this.#historyFile], {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    const checker = this.#process;
    return new Promise((resolve) => {
      let stderr = "";
      const onStderr = (chunk: Buffer): void => {
        stderr = (stderr + chunk.toString("utf8")).slice(-2000);
      };
      const timer = setTimeout(() => {
        finish({ problem: `the member did not open within ${openTimeoutMs} ms`, revision: 0 });
      }, openTimeoutMs);
      const finish = (result: CheckResult): void => {
        clearTimeout(timer);
        checker.off("message", finish);
        checker.off("exit", onExit);
        checker.stderr?.off("data", onStderr);
        // After a failure the process is in an unknown state, or about to exit.
        if (result.problem !== undefined) this.#kill();
        resolve(result);
      };
      const onExit = (code: number | null, signal: string | null): void => {
        finish({ problem: `the process exited with ${code ?? signal}: ${stderr}`, revision: 0 });
      };
      checker.on("message", finish);
      checker.on("exit", onExit);
      checker.stderr?.on("data", onStderr);
      checker.send(request);
    });
  }
}

function writeImage({ directories, files }: Image, from: string, to: string): void {
  for (const path of directories) mkdirSync(to + path.slice(from.length), { recursive: true, mode: 0o700 });
  for (const [path, bytes] of files) writeFileSync(to + path.slice(from.length), bytes, { mode: 0o600 });
}
