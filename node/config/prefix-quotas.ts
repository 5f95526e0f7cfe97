// Parses the file of `--prefix-quota-file`: a YAML list such as `- {prefix: /a/, bytes: 10MiB, keys: 1000}`.
// Mistakes that every release has accepted are warnings, because an upgrade must not keep a member from starting.

import type { PrefixQuota } from "../lib/prefix-quota.ts";
import { keyOfText, keyText } from "../lib/text/key-text.ts";
import { isNull } from "./file-value.ts";
import { ConfigError } from "./sources.ts";
import { readYamlDocuments, type YamlValue } from "./yaml/document.ts";
import { YamlError } from "./yaml/encoding.ts";

/** The main thread parses the file. Every write is compared with each pattern, and with each distinct length of the other prefixes. */
const limits = { quotas: 1_000, patterns: 16, prefixBytes: 256 } as const;
const fields = ["prefix", "bytes", "keys"];
const curlyQuoted = /^[‘-‟«»](.+)[‘-‟«»]$/;
/** Matches invisible characters, stray quotes and separators, and the syntax of globs, regular expressions and templates. */
const doubtful = /[\s\p{C}‘-‟«»"'`?[\]{}<>$^＊]|[,;]$|\.(?=\*)|^(null|~)$/u;

type Warn = (problem: string) => void;

/** Throws ConfigError or YamlError if the first document is invalid. In later ones, it skips what is invalid, and warns. */
export function parsePrefixQuotas(bytes: Uint8Array, warn: Warn): PrefixQuota[] {
  const documents = readYamlDocuments(bytes);
  if (documents.every((one) => !(one instanceof YamlError) && isNull(one)))
    warn("the file is empty, so no quotas apply: expected a list, or [] for none");
  const quotas: PrefixQuota[] = [];
  for (const [position, document] of documents.entries()) {
    const reject = (error: unknown, part: string): void => {
      if (position === 0 || !(error instanceof Error)) throw error;
      warn(`${error.message}; this ${part} is ignored`);
    };
    const items = itemsOf(document);
    if (items instanceof Error) {
      reject(items, "document");
      continue;
    }
    const seen = new Set<string>();
    for (const [i, item] of items.entries()) {
      try {
        appendTo(quotas, quotaOf(item, i + 1, seen, warn), item.line);
      } catch (error) {
        reject(error, "entry");
      }
    }
  }
  return quotas;
}

/** Warns of each limit that a reload has removed, because a half-written file can be a valid list. */
export function warnOfLostLimits(
  before: readonly PrefixQuota[],
  after: readonly PrefixQuota[],
  warn: Warn,
): void {
  const nameOf = ({ prefix, suffix }: PrefixQuota) => keyText(prefix) + (suffix ? `*${keyText(suffix)}` : "");
  for (const unit of ["bytes", "keys"] as const) {
    const hasLimit = (quota: PrefixQuota) => quota[`${unit}Max`] < Infinity;
    const kept = new Set(after.filter(hasLimit).map(nameOf));
    for (const quota of before.filter((one) => hasLimit(one) && !kept.has(nameOf(one))))
      warn(`"${nameOf(quota)}" no longer has its limit of ${quota[`${unit}Max`]} ${unit}`);
  }
}

function itemsOf(document: YamlValue | YamlError): readonly YamlValue[] | Error {
  if (document instanceof YamlError) return document;
  if (document.kind === "list") return document.items;
  if (isNull(document)) return [];
  return new ConfigError(`line ${document.line}: expected a list such as - {prefix: /a/, bytes: 10MiB}`);
}

function appendTo(quotas: PrefixQuota[], quota: PrefixQuota, line: number): void {
  if (quotas.length === limits.quotas)
    throw new ConfigError(`line ${line}: ${quotas.length + 1} entries, expected at most ${limits.quotas}`);
  const count = [...quotas, quota].filter(({ suffix }) => suffix !== undefined).length;
  if (count > limits.patterns)
    throw new ConfigError(`line ${line}: ${count} prefixes have a "*", expected at most ${limits.patterns}`);
  quotas.push(quota);
}

function quotaOf(item: YamlValue, number: number, seen: Set<string>, warn: Warn): PrefixQuota {
  const lineOf = (field: string) => ((item.kind === "mapping" && item.entries.get(field)) || item).line;
  const fail = (problem: string, field = "prefix"): never => {
    throw new ConfigError(`line ${lineOf(field)}, entry ${number}: ${problem}`);
  };
  if (item.kind !== "mapping") return fail("expected a mapping such as {prefix: /a/, bytes: 10MiB}");
  const unknown = [...item.entries.keys()].find((name) => !fields.includes(name));
  if (unknown !== undefined)
    fail(`unknown field ${JSON.stringify(unknown)}, expected prefix, bytes or keys`, unknown);
  const [prefix, size, count] = fields.map((name) => {
    const value = item.entries.get(name);
    return value === undefined || value.kind === "scalar"
      ? value?.text
      : fail(`${name} must be a single value`, name);
  });
  if (prefix === undefined || prefix === "") return fail("prefix is missing");
  const invalid = (name: string, text: string, expected: string): never =>
    fail(`invalid ${name} ${JSON.stringify(text)}: expected ${expected}`, name);
  if (keyOfText(prefix).length > limits.prefixBytes)
    invalid("prefix", prefix, `at most ${limits.prefixBytes} bytes`);
  const [, tail, ...more] = prefix.split("*");
  if (more.length > 0 || (tail !== undefined && tail !== "" && !tail.startsWith("/")))
    invalid("prefix", prefix, 'at most one "*", followed by a slash, as in /tenants/*/');
  const name = tail === "" ? `${prefix}/` : prefix;
  if (seen.has(name)) fail(`prefix ${JSON.stringify(prefix)} is listed twice`);
  seen.add(name);
  if (size === undefined && count === undefined) fail("expected a limit in bytes or keys");
  if (count !== undefined && !/^\d{1,15}$/.test(count)) invalid("keys", count, "a whole number");
  for (const [field, line] of item.repeated)
    warn(`line ${line}: "${field}" is repeated, and only its last value counts: expected it once per entry`);
  if (size !== undefined && /\.\d+ ?B?$/.test(size))
    warn(`line ${lineOf("bytes")}: bytes "${size}" is read as a fraction: expected a unit, or only digits`);
  return {
    ...patternOf(prefix, (problem) =>
      warn(`line ${lineOf("prefix")}: prefix ${JSON.stringify(prefix)} ${problem}`),
    ),
    bytesMax:
      size === undefined
        ? Infinity
        : (bytesOf(size) ?? invalid("bytes", size, "a size such as 500kB or 10MiB")),
    keysMax: count === undefined ? Infinity : Number(count),
  };
}

function patternOf(written: string, warn: Warn): Pick<PrefixQuota, "prefix" | "suffix"> {
  const text = written.replace(curlyQuoted, "$1");
  if (text !== written) warn(`is read as "${text}": expected straight quotes`);
  const found = doubtful.exec(text)?.[0];
  if (found !== undefined) {
    const escaped = Buffer.from(found).toString("hex").replace(/../g, "\\x$&");
    warn(`matches ${JSON.stringify(found)} literally: remove it, or write ${escaped} if the keys have it`);
  }
  const [head = "", tail] = text.split("*");
  if (tail === "")
    warn(
      `does not limit "${head}a": expected "${head}" for all keys, or "${head}*/" for those below each name`,
    );
  return { prefix: keyOfText(head), suffix: tail === undefined ? undefined : keyOfText(tail || "/") };
}

/** Accepts 1000, 1.5GB and 10MiB, and Kubernetes' 10M and 10Mi. */
function bytesOf(text: string): number | undefined {
  const [, number, unit = "", binary] = /^(\d{1,15}(?:\.\d+)?) ?(?:([kKMGT])(i)?)?B?$/.exec(text) ?? [];
  const power = unit === "" ? 0 : "KMGT".indexOf(unit.toUpperCase()) + 1;
  const bytes = Math.floor(Number(number) * (binary === undefined ? 1000 : 1024) ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}
