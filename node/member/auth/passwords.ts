// Hashes passwords with bcrypt on Node's thread pool. One hash takes as long as thousands of requests, and must not
// delay heartbeats.

import { availableParallelism } from "node:os";
import type { Passwords } from "../../api/auth/tokens.ts";
import type { Call } from "../../api/call.ts";
import { ApiError, apiError } from "../../api/errors.ts";
import { Slots } from "../../api/limits/slots.ts";
import type { Logger } from "../../lib/log.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import { passwordThreadsMax } from "../../lib/thread-pool.ts";

/** The maximum password length. bcrypt ignores further bytes, so longer passwords could have the same hash. */
const passwordBytesMax = 72;
const costDefault = 10;
const costMin = 4;
const costMax = 31;
/**
 * The limit of queued requests; further requests are rejected. At the default bcrypt cost, a full queue is about a
 * minute of work, which is longer than any client waits.
 */
const waitingMax = 1000;

type Client = Pick<Call, "isCancelled" | "onCancel">;

export class BcryptPasswords implements Passwords {
  readonly #cost: number;
  /** One CPU stays free for the main thread. */
  readonly #slots = new Slots({
    runningMax: Math.max(1, Math.min(passwordThreadsMax(), availableParallelism() - 1)),
    waitingMax,
  });
  /** The hash that is compared when the user is unknown or has no password, so that the check takes the usual time. */
  #dummyHash: Promise<string> | undefined;

  constructor(cost: number, log: Logger) {
    const isValid = cost >= costMin && cost <= costMax;
    this.#cost = isValid ? cost : costDefault;
    if (isValid) return;
    log.warn("use default bcrypt cost instead of the invalid given cost", {
      "min-cost": costMin,
      "max-cost": costMax,
      "default-cost": costDefault,
      "given-cost": cost,
    });
  }

  async hash(password: string): Promise<string> {
    const bytes = bytesOfString(password);
    if (bytes.length > passwordBytesMax) {
      throw new ApiError("Unknown", `bcrypt: password length exceeds ${passwordBytesMax} bytes`);
    }
    // bcrypt hashes have several version prefixes, and etcd writes $2a$.
    return this.#run(({ hash }) => hash(bytes, { cost: this.#cost, version: "2a" }));
  }

  async matches(password: string, storedHash: Uint8Array | undefined, client: Client): Promise<boolean> {
    const bytes = bytesOfString(password);
    if (storedHash !== undefined) return this.#run(({ verify }) => verify(bytes, storedHash), client);
    // Checking an unknown user takes as long as checking a known user, so timing does not reveal which names exist.
    this.#dummyHash ??= this.hash("").catch((error: unknown) => {
      this.#dummyHash = undefined;
      throw error;
    });
    const dummyHash = await this.#dummyHash;
    await this.#run(({ verify }) => verify(bytes, dummyHash), client);
    return false;
  }

  /**
   * Runs the work when a thread is free, unless the client has cancelled by then. Otherwise clients that time out and
   * retry would keep a busy member checking abandoned requests.
   */
  async #run<T>(work: (bcrypt: typeof import("@node-rs/bcrypt")) => Promise<T>, client?: Client): Promise<T> {
    const release = await this.#slots.take(client);
    try {
      if (client?.isCancelled === true) throw apiError("canceled");
      // Imported lazily, because most members never see a password.
      return await work(await import("@node-rs/bcrypt"));
    } finally {
      release();
    }
  }
}
