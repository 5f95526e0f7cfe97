// Applies a settings file when a member starts, and again whenever its content changes.

import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { ConfigError } from "../config/sources.ts";
import type { Logger } from "../lib/log.ts";
import { describeSystemError } from "../lib/text/system-errors.ts";

const pollIntervalMs = 1000;

export class ReloadedFile<T> {
  /** The settings of the last valid content. */
  value: T;
  /** False while the file cannot be read or parsed. */
  isValid = true;
  readonly #flag: string;
  readonly #path: string;
  readonly #parse: (bytes: Uint8Array) => T;
  /** The content that was last parsed; undefined after a failed read. */
  #bytes: Buffer | undefined;

  /** Throws ConfigError if the file cannot be read, or if `parse` throws. */
  constructor(flag: string, path: string, parse: (bytes: Uint8Array) => T) {
    this.#flag = flag;
    this.#path = path;
    this.#parse = parse;
    try {
      this.#bytes = readFileSync(path);
      this.value = parse(this.#bytes);
    } catch (error) {
      throw new ConfigError(`invalid --${flag} ${path}: ${describeSystemError(error)}`);
    }
  }

  /** Polls the file for as long as the process runs, without keeping it alive. */
  watch(log: Logger, onChange: (value: T) => void = () => {}): void {
    const poll = (previous: Buffer | undefined): void => {
      setTimeout(async () => poll(await this.#reload(previous, log, onChange)), pollIntervalMs).unref();
    };
    poll(undefined);
  }

  /** Returns the content. A change counts once two polls agree, because a file that is being written can be empty or cut off. */
  async #reload(
    previous: Buffer | undefined,
    log: Logger,
    onChange: (value: T) => void,
  ): Promise<Buffer | undefined> {
    const fields = { flag: `--${this.#flag}`, path: this.#path };
    let bytes: Buffer | undefined;
    try {
      bytes = await readFile(this.#path);
      if (previous?.equals(bytes) !== true || this.#bytes?.equals(bytes) === true) return bytes;
      this.#bytes = bytes;
      this.value = this.#parse(bytes);
    } catch (error) {
      if (this.isValid)
        log.warn("kept the previous settings, because the file is invalid", {
          ...fields,
          error: describeSystemError(error),
        });
      this.isValid = false;
      this.#bytes = bytes;
      return bytes;
    }
    this.isValid = true;
    log.info("reloaded settings", fields);
    onChange(this.value);
    return bytes;
  }
}
