// Keeps secrets out of the settings that a member shows in its log, in `/debug/vars` and in pprof. It adds the secrets that
// are known by their setting to those that `redactText` knows by their form.

import { existsSync } from "node:fs";
import { redacted, redactText } from "../lib/text/redact.ts";
import { flagTable } from "./flags.ts";

const secretFlag = /^discovery-(user|password|token)$/;
/** Wrong quotes turn several arguments into one. */
const furtherFlags = /\s+--?[a-z].*/s;

/** The flags whose files a member reads when it starts. */
const fileFlag = /-file$|^discovery-(cert|key|cacert)$/;
/** Paths that no password or key resembles, so that an error can name a missing file. */
const plainPath =
  /^(\/[a-z0-9._/-]+|[\w@./-]+\.(pem|key|crt|cert?|der|crl|pub|p12|pfx|txt|ya?ml|json|conf))$/;

/** Hides a value that may be a file's content instead of its path. A file that exists always keeps its path. */
export function redactPath(path: string): string {
  const [firstPart] = /^\/*[^/]+/.exec(path) ?? [];
  if (firstPart === undefined || plainPath.test(path) || existsSync(path)) return path;
  return existsSync(firstPart) && !/[\s;,=]/.test(path) ? path : redacted;
}

/**
 * Hides a secret where it has no effect, such as in place of a path. A member uses the result instead of the value, so no
 * error or log line can contain the secret.
 */
export function redactMisplaced(flag: string, value: string): string {
  if (fileFlag.test(flag)) return redactPath(value);
  if (flag.endsWith("tracing-address")) return value.replace(/^.*@/s, `${redacted}@`);
  if (flag !== "auth-token") return value;
  const [kind = "", ...options] = value.split(",");
  return ["", "simple", "jwt"].includes(kind) ? [kind, ...options.map(redactTokenOption)].join() : redacted;
}

function redactTokenOption(option: string): string {
  const [, name, value = ""] = /^([a-z-]+)=(.*)$/s.exec(option) ?? [];
  if (name === undefined) return redacted;
  return /^(sign-method|ttl)=[\w.+-]*$/.test(option) ? option : `${name}=${redactPath(value)}`;
}

/** Returns true if wrong quotes have put a flag with a secret into another flag's value. */
export function hasMisplacedFlag(flag: string, value: string): boolean {
  const names = value.matchAll(/\s--?([a-z][\w-]*)/g).map(([, name = ""]) => name);
  return !secretFlag.test(flag) && names.some((name) => secretFlag.test(name) || /password|user/.test(name));
}

/** Returns the value of a flag, or of its variable, as it may be shown. Nothing is known about an unknown flag's value. */
export function redactFlag(flag: string, value: string): string {
  if (value === "") return value;
  if (!flagTable.has(flag)) return redacted;
  // An endpoint needs no scheme, so its login has no reliable form.
  const hasLogin = /^discovery-(endpoints|proxy)$/.test(flag) && value.includes("@");
  if (hasLogin || secretFlag.test(flag)) return redacted;
  return redactText(redactMisplaced(flag, value).replace(furtherFlags, ` ${redacted}`));
}

/** Returns a word that should be the name of a flag or a key, without a value that may have become a part of it. */
export function redactName(word: string): string {
  return redactText(word).replace(/([\s=]|:(?!\/\/)).+/s, `$1${redacted}`);
}

/** Returns the arguments as they may be shown, also if they are invalid. */
export function redactArguments(argv: readonly string[]): readonly string[] {
  /** The flag whose value is the next word. */
  let pendingFlag: string | undefined;
  /** A shell splits a secret without quotes into words, so everything up to the next flag is hidden with it. */
  let isInSecret = false;
  const shownValue = (flag: string, value: string): string => {
    const shown = value.startsWith("-----BEGIN") ? redacted : redactFlag(flag, value);
    isInSecret = shown !== value;
    pendingFlag = undefined;
    return shown;
  };
  return argv.map((word) => {
    const [, start, flag, value] = /^(--?([a-z][\w-]*)(?:=|$))(.*)$/s.exec(word) ?? [];
    const spec = flagTable.get(flag ?? "");
    if (isInSecret && spec === undefined) return redacted;
    if (
      pendingFlag !== undefined &&
      (flag === undefined || (flagTable.has(pendingFlag) && spec === undefined))
    )
      return shownValue(pendingFlag, word);
    if (flag === undefined) return redactName(word);
    if (start?.endsWith("=")) return `${start}${shownValue(flag, value ?? "")}`;
    [pendingFlag, isInSecret] = [spec?.kind === "boolean" ? undefined : flag, false];
    return word;
  });
}

/** Returns the command line of a member, as it may be shown. */
export function shownCommandLine(argv: readonly string[]): readonly string[] {
  return ["etcdlike", ...redactArguments(argv)];
}
