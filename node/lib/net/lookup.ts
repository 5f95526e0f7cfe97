// Connects `hostLookups` to Node's sockets, to libraries, and to clients that have several endpoints.

import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { lookupError } from "./dns-records.ts";
import { hostLookups } from "./host-lookups.ts";

/** How long `resolvableFirst` waits for the other names once one has resolved. */
const slowLookupMs = 500;
/** How long it waits if no name resolves. */
const orderingMsMax = 2_000;
const nodeLookup = dns.lookup;

/**
 * Makes every connection of this process use `hostLookups`. gRPC, the AWS SDK's credential providers and proxy agents
 * have no `lookup` option, so Node's functions are replaced. Each program calls this once, when it starts.
 */
export function installLookup(): void {
  // A template can leave this variable empty. Go ignores it, whereas glibc would drop all search domains.
  if (process.env["LOCALDOMAIN"]?.trim() === "") delete process.env["LOCALDOMAIN"];
  // dgram also passes IP addresses and empty hosts, in other call forms. These need no thread.
  const lookup = (host: string, ...rest: [LookupOptions, Parameters<LookupFunction>[2]]) =>
    (!host || isIP(host) !== 0 || typeof rest[0] !== "object" ? nodeLookup : sharedLookup)(host, ...rest);
  Object.assign(dns, { lookup });
  Object.assign(dns.promises, {
    lookup: (host: string, options: LookupOptions = {}) =>
      lookupAll(host, options).then((all) => (options.all ? all : all[0])),
  });
}

/** Moves the URLs whose host names resolve promptly to the front, for a client that tries them in turn. */
export async function resolvableFirst(urls: readonly string[]): Promise<readonly string[]> {
  if (urls.length < 2) return urls;
  const resolved = new Set<string>();
  const lookups = urls.map(async (url) => {
    await hostLookups.addressesOf(new URL(url).hostname.replace(/^\[|\]$/g, ""));
    resolved.add(url);
  });
  const wait = (ms: number) => sleep(ms, undefined, { ref: false });
  const afterFirst = Promise.any(lookups).then(() => wait(slowLookupMs), Boolean);
  await Promise.race([Promise.allSettled(lookups), afterFirst, wait(orderingMsMax)]);
  return urls.toSorted((a, b) => Number(resolved.has(b)) - Number(resolved.has(a)));
}

/** The callback runs outside the promise, so that its exceptions are not taken for a failed lookup. */
const sharedLookup: LookupFunction = (host, options, done) =>
  void lookupAll(host, options).then(
    (all) => process.nextTick(done, null, ...(options.all ? [all] : [all[0]?.address, all[0]?.family])),
    (error) => process.nextTick(done, error),
  );

async function lookupAll(host: string, { family }: LookupOptions): Promise<LookupAddress[]> {
  const found = (await hostLookups.addressesOf(host))
    .map((address) => ({ address, family: isIP(address) }))
    .filter((one) => !family || one.family === family);
  if (found.length === 0) throw lookupError(host, "ENOTFOUND", `getaddrinfo ENOTFOUND ${host}`);
  return found;
}
