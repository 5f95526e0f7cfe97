// Reads the hosts file and resolv.conf, for the lookups that getaddrinfo cannot do. A missing file counts as empty.

import { readFileSync, statSync } from "node:fs";
import { isIP, isIPv6, SocketAddress } from "node:net";
import { hostname } from "node:os";

export interface ResolvConf {
  readonly servers: readonly string[];
  readonly domains: readonly string[];
  readonly ndots: number;
  readonly timeoutMs: number;
  readonly attempts: number;
  readonly usesTcp: boolean;
}

export function nameFilesIn(dir: string) {
  return {
    hosts: parsedOnChange(`${dir}/hosts`, hostsOf),
    resolvConf: parsedOnChange(`${dir}/resolv.conf`, resolvConfOf),
  };
}

/** Returns the names of each address, in lower case and without a trailing dot. */
function hostsOf(text: string): ReadonlyMap<string, readonly string[]> {
  const hosts = new Map<string, string[]>();
  for (const line of text.split("\n")) {
    const [written = "", ...names] = wordsOf(line);
    if (isIP(written) === 0 || names.length === 0) continue;
    // An IPv6 address has several spellings, and callers have the one that a socket reports.
    const isRespelled = isIPv6(written) && !written.includes("%");
    const address = isRespelled ? new SocketAddress({ address: written, family: "ipv6" }).address : written;
    const known = hosts.getOrInsert(address, []);
    for (const name of names) known.push(name.toLowerCase().replace(/\.$/, ""));
  }
  return hosts;
}

/** The defaults, limits and variables are those of resolv.conf(5). */
function resolvConfOf(text: string): ResolvConf {
  const valuesOf = (keyword: string) =>
    [...text.matchAll(new RegExp(`^${keyword}[ \\t]([^;\\n]*)`, "gm"))].map(([, value = ""]) => value);
  const servers = valuesOf("nameserver").flatMap((value) => wordsOf(value).slice(0, 1).filter(isIP));
  const { LOCALDOMAIN, RES_OPTIONS } = process.env;
  const search = LOCALDOMAIN || (valuesOf("(?:search|domain)").at(-1) ?? hostname().replace(/^[^.]*\.?/, ""));
  const options = wordsOf([...valuesOf("options"), RES_OPTIONS].join(" "));
  const option = (name: string, fallback: number, min: number, max: number): number => {
    const given = options.findLast((word) => word.startsWith(`${name}:`))?.slice(name.length + 1);
    return Math.max(min, Math.min(max, given === undefined ? fallback : Number.parseInt(given, 10) || 0));
  };
  return {
    servers: servers.length === 0 ? ["127.0.0.1"] : servers.slice(0, 3),
    domains: wordsOf(search).filter((domain) => domain !== "."),
    ndots: option("ndots", 1, 0, 15),
    timeoutMs: option("timeout", 5, 1, 30) * 1000,
    attempts: option("attempts", 2, 1, 5),
    usesTcp: options.includes("use-vc"),
  };
}

/** Returns a function that gives the file's current content, which is parsed without its comments. */
function parsedOnChange<T>(path: string, parse: (text: string) => T): () => T {
  let last: { readonly version: string; readonly value: T } | undefined;
  return () => {
    try {
      const { ino, size, ctimeMs } = statSync(path);
      const version = `${ino} ${size} ${ctimeMs}`;
      if (last?.version !== version)
        last = { version, value: parse(readFileSync(path, "latin1").replace(/#.*/g, "")) };
      return last.value;
    } catch {
      return parse("");
    }
  };
}

function wordsOf(text: string): readonly string[] {
  return text.match(/\S+/g) ?? [];
}
