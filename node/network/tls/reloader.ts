// Decides when TLS files are loaded again. Every handshake asks, so a failure must not cost a parse or a log line each
// time.

import { statSync } from "node:fs";

/** Invalid content is parsed again after this time, in case the file system did not show a change. */
const invalidRetryMs = 60_000;

export class Reloader {
  readonly #paths: readonly string[];
  readonly #warn: (error: unknown) => void;
  #fingerprint: string | undefined;
  #retryAtMs = Number.POSITIVE_INFINITY;
  /** The last error that was logged for this fingerprint. */
  #logged = "";

  constructor(paths: readonly string[], warn: (error: unknown) => void) {
    this.#paths = paths.filter((path) => path !== "");
    this.#warn = warn;
  }

  /** Returns true if the caller must now load the files, and call `failed` if it cannot. */
  startsLoad(): boolean {
    const fingerprint = this.#paths.map(fingerprintOf).join();
    if (fingerprint !== this.#fingerprint) this.#logged = "";
    else if (performance.now() < this.#retryAtMs) return false;
    this.#fingerprint = fingerprint;
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    return true;
  }

  failed(error: unknown): void {
    // A failed system call costs as little as the fingerprint, so the next handshake repeats it.
    const isReadError = (error as { cause?: NodeJS.ErrnoException }).cause?.syscall !== undefined;
    this.#retryAtMs = isReadError ? 0 : performance.now() + invalidRetryMs;
    if (String(error) !== this.#logged) this.#warn(error);
    this.#logged = String(error);
  }
}

/** Returns a string that changes whenever the file is written or replaced. Unlike mtime, ctime cannot be set back. */
function fingerprintOf(path: string): string {
  try {
    const { dev, ino, size, mtimeNs, ctimeNs } = statSync(path, { bigint: true });
    return `${dev} ${ino} ${size} ${mtimeNs} ${ctimeNs}`;
  } catch (error) {
    return String(error);
  }
}
