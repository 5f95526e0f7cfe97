// Parses the file of `--prefix-quota-file`: a YAML list such as `- {prefix: /a/, bytes: 10MiB, keys: 1000}`.

import type { PrefixQuota } from "../lib/prefix-quota.ts";
import { keyOfText } from "../lib/text/key-text.ts";
import { isNull } from "./file-value.ts";
import { ConfigError } from "./sources.ts";
import { readYaml, type YamlValue } from "./yaml/document.ts";

/** The main thread parses the file. Every write is compared with each pattern, and with each distinct length of the other prefixes. */
const limits = { quotas: 1_000, patterns: 16, prefixBytes: 256 } as const;
const fields = ["prefix", "bytes", "keys"];

/** An empty file has no quotas. Throws ConfigError or YamlError. */
export function parsePrefixQuotas(bytes: Uint8Array): PrefixQuota[] {
  const document = readYaml(bytes);
  if (isNull(document)) return [];
  if (document.kind !== "list" || document.items.length > limits.quotas)
    throw new ConfigError(
      `expected a list of up to ${limits.quotas} entries such as {prefix: /a/, bytes: 10MiB}`,
    );
  const seen = new Set<string>();
  const quotas = document.items.map((item, i) =>
    quotaOf(item, seen, (problem) => {
      throw new ConfigError(`entry ${i + 1}: ${problem}`);
    }),
  );
  const patternCount = quotas.filter(({ suffix }) => suffix !== undefined).length;
  if (patternCount > limits.patterns)
    throw new ConfigError(`${patternCount} prefixes have a "*", expected at most ${limits.patterns}`);
  return quotas;
}

function quotaOf(item: YamlValue, seen: Set<string>, fail: (problem: string) => never): PrefixQuota {
  if (item.kind !== "mapping") return fail("expected a mapping such as {prefix: /a/, bytes: 10MiB}");
  const unknown = [...item.entries.keys()].find((name) => !fields.includes(name));
  if (unknown !== undefined) fail(`unknown field ${JSON.stringify(unknown)}, expected prefix, bytes or keys`);
  const [prefix, size, count] = fields.map((name) => {
    const value = item.entries.get(name);
    return value === undefined || value.kind === "scalar"
      ? value?.text
      : fail(`${name} must be a single value`);
  });
  if (prefix === undefined || prefix === "") return fail("prefix is missing");
  const invalid = (name: string, text: string, expected: string): never =>
    fail(`invalid ${name} ${JSON.stringify(text)}: expected ${expected}`);
  if (keyOfText(prefix).length > limits.prefixBytes)
    invalid("prefix", prefix, `at most ${limits.prefixBytes} bytes`);
  const [head = "", tail, ...more] = prefix.split("*");
  if (more.length > 0 || (tail !== undefined && tail !== "" && !tail.startsWith("/")))
    invalid("prefix", prefix, 'at most one "*", followed by a slash, as in /tenants/*/');
  const name = tail === "" ? `${prefix}/` : prefix;
  if (seen.has(name)) fail(`prefix ${JSON.stringify(prefix)} is listed twice`);
  seen.add(name);
  if (size === undefined && count === undefined) fail("expected a limit in bytes or keys");
  if (count !== undefined && !/^\d{1,15}$/.test(count)) invalid("keys", count, "a whole number");
  return {
    prefix: keyOfText(head),
    suffix: tail === undefined ? undefined : keyOfText(tail || "/"),
    bytesMax:
      size === undefined
        ? Infinity
        : (bytesOf(size) ?? invalid("bytes", size, "a size such as 500kB or 10MiB")),
    keysMax: count === undefined ? Infinity : Number(count),
  };
}

/** Accepts 1000, 1.5GB and 10MiB, and Kubernetes' 10M and 10Mi. */
function bytesOf(text: string): number | undefined {
  const [, number, unit = "", binary] = /^(\d{1,15}(?:\.\d+)?) ?(?:([kKMGT])(i)?)?B?$/.exec(text) ?? [];
  const power = unit === "" ? 0 : "KMGT".indexOf(unit.toUpperCase()) + 1;
  const bytes = Math.floor(Number(number) * (binary === undefined ? 1000 : 1024) ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}
