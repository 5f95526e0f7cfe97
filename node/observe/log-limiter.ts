// Limits the rate of the log lines that clients can cause, and counts the lines that it suppresses. Each kind of line has
// its own limit, so a flood of one kind cannot hide another. Messages that are not listed here are never suppressed.

import type { Clock, Timer } from "../lib/clock.ts";
import type { LogFields } from "../lib/log.ts";
import { TokenBucket } from "../lib/token-bucket.ts";

interface Rule {
  readonly rate: { readonly burst: number; readonly perSecond: number };
  /** Returns false for a line that is never suppressed. */
  readonly isLimited?: (fields: LogFields) => boolean;
  /** Whether each value of the `error` field is a kind of its own. The set of values must be fixed. */
  readonly isByError?: boolean;
}

/** Anyone who can reach the member can cause a rejection, and thousands of them per second. */
const rejections: Rule = { rate: { burst: 100, perSecond: 10 } };
/** Only root can cause a change while authentication is enabled. A script that creates many users loses no line. */
const changes: Rule = { rate: { burst: 10_000, perSecond: 100 } };

export const limitedMessages: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ["invalid authentication was requested", rejections],
  ["invalid password", rejections],
  ["invalid auth token", rejections],
  ["failed to parse a JWT token", rejections],
  ["failed to obtain user claims from jwt token", rejections],
  ["failed to obtain revision claims from jwt token", rejections],
  ["request auth revision is less than current node auth revision", rejections],
  ["cannot find a user for permission check", rejections],
  ["failed to apply request", { ...rejections, isByError: true }],
  ["cannot delete 'root' user", rejections],
  ["cannot delete 'root' role", rejections],
  ["'root' user cannot revoke 'root' role", rejections],
  ["ignored grant role request to a user", rejections],
  ["authentication is already enabled; ignored auth enable request", rejections],
  ["rejected connection on client endpoint", rejections],
  ["rejected connection on peer endpoint", rejections],
  ["rejected an HTTP request for a host that is not in --host-whitelist", rejections],
  ["rejected a membership change because --membership-manager is set", rejections],
  ["message exceeded backend quota; raising alarm", rejections],
  ["failed to revoke lease", rejections],
  // In a flood of logins, each one waits for bcrypt and becomes a slow request.
  [
    "request stats",
    { ...rejections, isLimited: (fields) => fields["response type"] === "/etcdserverpb.Auth/Authenticate" },
  ],
  ["added a user", changes],
  ["deleted a user", changes],
  ["changed a password of a user", changes],
  ["granted a role to a user", { ...changes, isLimited: (fields) => fields["added-role-name"] !== "root" }],
  ["revoked a role from a user", changes],
  ["created a role", changes],
  ["deleted a role", changes],
  ["granted/updated a permission to a user", changes],
  ["revoked a permission on range", changes],
]);

/** The time from the first suppressed line to the report of how many there were. */
const reportDelayMs = 1000;

/** The lines of one kind that were suppressed since the last report. */
export interface Suppressed {
  readonly message: string;
  readonly error: string | undefined;
  readonly count: number;
}

interface Kind extends Suppressed {
  readonly bucket: TokenBucket;
  count: number;
}

export class LogLimiter {
  readonly #clock: Pick<Clock, "nowMs" | "after">;
  readonly #onReport: (suppressed: Suppressed) => void;
  readonly #kinds = new Map<string, Kind>();
  readonly #totals = new Map<string, number>([...limitedMessages.keys()].map((message) => [message, 0]));
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, "nowMs" | "after">, onReport: (suppressed: Suppressed) => void) {
    this.#clock = clock;
    this.#onReport = onReport;
  }

  /** The number of suppressed lines since the start, for each message that has a limit. */
  get totals(): ReadonlyMap<string, number> {
    return this.#totals;
  }

  /** Returns true if the line may be written. Otherwise it counts the line as suppressed. */
  admit(message: string, fields: LogFields = {}): boolean {
    const rule = limitedMessages.get(message);
    if (rule === undefined || rule.isLimited?.(fields) === false) return true;
    const kind = this.#kindOf(message, rule, rule.isByError === true ? String(fields["error"]) : undefined);
    if (kind.bucket.take(this.#clock.nowMs())) return true;
    kind.count++;
    this.#totals.set(message, (this.#totals.get(message) ?? 0) + 1);
    this.#timer ??= this.#clock.after(reportDelayMs, () => this.report());
    return false;
  }

  /** Reports the lines that were suppressed since the last report. A timer calls this, and so does an exiting member. */
  report(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const kind of this.#kinds.values()) {
      const { message, error, count } = kind;
      kind.count = 0;
      if (count > 0) this.#onReport({ message, error, count });
    }
  }

  #kindOf(message: string, { rate }: Rule, error: string | undefined): Kind {
    const name = error === undefined ? message : `${message}: ${error}`;
    return this.#kinds.getOrInsertComputed(name, () => ({
      message,
      error,
      count: 0,
      bucket: new TokenBucket(rate, this.#clock.nowMs()),
    }));
  }
}
