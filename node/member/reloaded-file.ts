// Applies a settings file when a member starts, and again whenever its content changes.

import { readFileSync, type Stats } from "node:fs";
import { ConfigError } from "../config/sources.ts";
import type { Timer } from "../lib/clock.ts";
import type { Logger } from "../lib/log.ts";
import { describeSystemError } from "../lib/text/system-errors.ts";
import { readFile, stat } from "../lib/thread-pool.ts";
import { realClock } from "../observe/real-clock.ts";

const pollIntervalMs = 1000;
const warningsMax = 20;

/** Throws if the content is invalid, and calls `warn` if it may not mean what its author meant. */
export type Parse<T> = (bytes: Uint8Array, warn: (problem: string) => void, previous?: T) => T;

export class ReloadedFile<T> {
  /** The settings of the last valid content. */
  value: T;
  /** False while the file cannot be read or parsed. */
  isValid = true;
  readonly #flag: string;
  readonly #path: string;
  readonly #parse: Parse<T>;
  /** The content that was last parsed; undefined after a failed read. */
  #bytes: Buffer | undefined;
  readonly #startProblems: string[] = [];

  /** Throws ConfigError if the file cannot be read, or if `parse` throws. */
  constructor(flag: string, path: string, parse: Parse<T>) {
    this.#flag = flag;
    this.#path = path;
    this.#parse = parse;
    try {
      this.#bytes = readFileSync(path);
      this.value = parse(this.#bytes, (problem) => this.#startProblems.push(problem));
    } catch (error) {
      throw new ConfigError(`invalid --${flag} ${path}: ${describeSystemError(error)}`);
    }
  }

  /** Logs the warnings of the start, and then polls the file. Returns a function that ends the polling. */
  watch(log: Logger, onChange: (value: T) => void = () => {}): () => void {
    this.#warn(log, this.#startProblems.splice(0));
    /** The last read. Once two in a row agree, a poll only checks the version, which takes a quarter of the calls. */
    let last: { version?: string | undefined; bytes?: Buffer | undefined; isSettled?: boolean } = {};
    let timer: Timer | undefined;
    const poll = async (): Promise<void> => {
      const version = await stat(this.#path).then(versionOf, () => undefined);
      const isSameVersion = version !== undefined && version === last.version;
      if (!isSameVersion || last.isSettled !== true) {
        const bytes = await this.#reload(last.bytes, log, onChange);
        // The second read of a version also sees a change that its timestamp is too coarse for.
        const isSettled = isSameVersion && bytes !== undefined && last.bytes?.equals(bytes) === true;
        last = { version, bytes, isSettled };
      }
      if (timer !== undefined) timer = realClock.after(pollIntervalMs, () => void poll(), "periodic");
    };
    timer = realClock.after(pollIntervalMs, () => void poll(), "periodic");
    return () => {
      timer?.cancel();
      timer = undefined;
    };
  }

  /** Returns the content. A change counts once two polls agree, because a file that is being written can be empty or cut off. */
  async #reload(
    previous: Buffer | undefined,
    log: Logger,
    onChange: (value: T) => void,
  ): Promise<Buffer | undefined> {
    const fields = { flag: `--${this.#flag}`, path: this.#path };
    const before = this.#bytes;
    const problems: string[] = [];
    let bytes: Buffer | undefined;
    try {
      bytes = await readFile(this.#path);
      if (previous?.equals(bytes) !== true || this.#bytes?.equals(bytes) === true) return bytes;
      this.#bytes = bytes;
      this.value = this.#parse(bytes, (problem) => problems.push(problem), this.value);
    } catch (error) {
      if (bytes !== undefined || before !== undefined)
        log.warn("kept the previous settings, because the file is invalid", {
          ...fields,
          error: describeSystemError(error),
        });
      this.isValid = false;
      this.#bytes = bytes;
      return bytes;
    }
    if (this.isValid && before?.indexOf(bytes) === 0 && /\S/.test(before.toString("utf8", bytes.length)))
      problems.unshift(
        `line ${String(bytes).split("\n").length}: the file now ends here, and may be cut off`,
      );
    this.isValid = true;
    this.#warn(log, problems);
    log.info("reloaded settings", fields);
    onChange(this.value);
    return bytes;
  }

  #warn(log: Logger, problems: readonly string[]): void {
    const shown = problems.slice(0, warningsMax);
    if (problems.length > warningsMax)
      shown.push(`${problems.length - warningsMax} more problems are not shown`);
    for (const problem of shown)
      log.warn("applied a settings file that may be wrong", {
        flag: `--${this.#flag}`,
        path: this.#path,
        problem,
      });
  }
}

function versionOf({ dev, ino, size, mtimeMs, ctimeMs }: Stats): string {
  return `${dev} ${ino} ${size} ${mtimeMs} ${ctimeMs}`;
}
