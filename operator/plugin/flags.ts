// Reads a command line as kubectl does: flags may stand anywhere, and everything after `--` belongs to another program.
// The functions throw UsageError for a wrong value.

import { parseArgs } from "node:util";

export class UsageError extends Error {
  override readonly name = "UsageError";
}

export interface Flag {
  /** The placeholder of its value in the help. A flag without one is a switch. */
  readonly value?: string;
  readonly short?: string;
  readonly help: string;
}

export type Flags = Readonly<Record<string, Flag>>;

/** The flags of every command. They mean what they mean to kubectl. */
export const globalFlags: Flags = {
  namespace: { value: "NAME", short: "n", help: "namespace of the cluster (default: that of the context)" },
  output: { value: "json", short: "o", help: "print the result as JSON" },
  kubeconfig: { value: "FILE", help: "kubeconfig file (default: $KUBECONFIG, or ~/.kube/config)" },
  context: { value: "NAME", help: "kubeconfig context" },
  cluster: { value: "NAME", help: "kubeconfig cluster; this is not the name of an EtcdLikeCluster" },
  user: { value: "NAME", help: "kubeconfig user" },
  as: { value: "USER", help: "user to impersonate" },
  "as-group": { value: "GROUP", help: "group to impersonate; can be repeated" },
  "as-uid": { value: "UID", help: "UID to impersonate" },
  server: { value: "URL", short: "s", help: "URL of the API server" },
  token: { value: "TOKEN", help: "bearer token for the API server" },
  "certificate-authority": { value: "FILE", help: "CA certificate of the API server" },
  "client-certificate": { value: "FILE", help: "client certificate for the API server" },
  "client-key": { value: "FILE", help: "private key of that certificate" },
  "tls-server-name": { value: "NAME", help: "name to expect in the API server's certificate" },
  "insecure-skip-tls-verify": { help: "do not verify the API server's certificate" },
  "request-timeout": { value: "DURATION", help: "time limit of one request; 0 means none (default: 30s)" },
  help: { short: "h", help: "print the help of a command" },
};

/** Node's timers do not hold more than 24.8 days. */
const durationMsMax = 24 * 86_400_000;
const unitsMs: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export class Arguments {
  readonly positionals: readonly string[];
  /** The words after `--`; undefined without it. */
  readonly rest: readonly string[] | undefined;
  readonly #values = new Map<string, string[]>();

  constructor(argv: readonly string[], flags: Flags) {
    const end = argv.indexOf("--");
    this.rest = end < 0 ? undefined : argv.slice(end + 1);
    const positionals: string[] = [];
    for (const token of tokensOf(end < 0 ? argv : argv.slice(0, end), flags)) {
      if (token.kind === "positional") positionals.push(token.value);
      if (token.kind !== "option") continue;
      const { name, rawName, inlineValue } = token;
      if (!Object.hasOwn(flags, name)) throw new UsageError(`unknown flag ${rawName}`);
      const isShort = !rawName.startsWith("--");
      const value = isShort && inlineValue === true ? token.value?.replace(/^=/, "") : token.value;
      const placeholder = flags[name]?.value;
      // Otherwise `--prefix --dry-run` would swallow the flag that keeps the command from changing anything.
      if (placeholder !== undefined && (value === undefined || (!inlineValue && value.startsWith("--"))))
        throw new UsageError(`${rawName} needs a value: --${name} ${placeholder}`);
      if (placeholder === undefined && value !== undefined && value !== "true" && value !== "false")
        throw new UsageError(`${rawName} must be true or false, not "${value}"`);
      this.#values.set(name, [...this.list(name), value ?? "true"]);
    }
    this.positionals = positionals;
  }

  list(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** Returns the last value of the flag; undefined if it is absent. */
  text(name: string): string | undefined {
    return this.list(name).at(-1);
  }

  /** Returns these flags as arguments for another program. */
  passedOn(names: readonly string[]): readonly string[] {
    return names.flatMap((name) => this.list(name).map((value) => `--${name}=${value}`));
  }

  isSet(name: string): boolean {
    return this.text(name) === "true";
  }

  integer(name: string, least: number, most = 999_999_999_999_999): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    if (/^-?\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw new UsageError(`--${name} must be a whole number from ${least} to ${most}, not "${text}"`);
  }

  /** Returns milliseconds. A bare number means seconds, and 0 means the longest duration. */
  durationMs(name: string): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const ms = millisecondsOf(/^\d+$/.test(text) ? `${text}s` : text);
    if (ms <= durationMsMax) return ms || durationMsMax;
    throw new UsageError(`--${name} must be a duration of at most 24d, such as 30s or 1h30m, not "${text}"`);
  }

  /** Returns Unix time in milliseconds, for a time with a zone or one such as "10m ago". */
  timeMs(name: string, nowMs: number): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const ago = /^(\S+) ago$/.exec(text)?.[1];
    const ms = ago === undefined ? momentMs(text) : nowMs - millisecondsOf(ago);
    if (ms >= 0) return ms;
    throw new UsageError(
      `--${name} must be a time with a zone, such as 2026-03-10T02:00:00Z, or one such as "10m ago", not "${text}"`,
    );
  }

  /** Returns the one of these flags that is given, if any. */
  oneOf(...names: readonly string[]): string | undefined {
    const given = names.filter((name) => this.text(name) !== undefined && this.text(name) !== "false");
    if (given.length > 1) throw new UsageError(`--${given[0]} and --${given[1]} exclude each other`);
    return given[0];
  }
}

/** Returns the first word that is neither a global flag nor its value. */
export function commandWordOf(argv: readonly string[]): string | undefined {
  return tokensOf(argv, globalFlags).find((token) => token.kind === "positional")?.value;
}

export function flagsText(flags: Flags): string {
  const lines = Object.entries(flags).map(([name, { value, short, help }]) => {
    const form = `${short === undefined ? "   " : `-${short},`} --${name} ${value ?? ""}`;
    return `  ${form.padEnd(34)}${help}`;
  });
  return lines.join("\n");
}

function tokensOf(args: readonly string[], flags: Flags) {
  const options = Object.fromEntries(
    Object.entries(flags).map(([name, { value, short }]) => [
      name,
      { type: value === undefined ? ("boolean" as const) : ("string" as const), ...(short && { short }) },
    ]),
  );
  return parseArgs({ args: [...args], options, strict: false, allowPositionals: true, tokens: true }).tokens;
}

/** Returns NaN for anything but numbers with units. */
function millisecondsOf(text: string): number {
  const parts = [...text.matchAll(/(\d{1,9}(?:\.\d{1,9})?)(ms|[smhd])/gy)];
  if (parts.length === 0 || parts.map(([whole]) => whole).join("") !== text) return Number.NaN;
  return Math.ceil(
    parts.reduce((sum, [, count, unit = ""]) => sum + Number(count) * (unitsMs[unit] ?? 0), 0),
  );
}

/** Returns NaN for anything but an RFC 3339 time. Date.parse alone takes February 30 for a day in March. */
function momentMs(text: string): number {
  const local = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$/.exec(text)?.[1];
  const isReal = local !== undefined && new Date(`${local}Z`).toJSON()?.startsWith(local) === true;
  return isReal ? Date.parse(text) : Number.NaN;
}
