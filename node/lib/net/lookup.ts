// Connects the resolver to Node's sockets, to libraries, and to clients that have several endpoints.

import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { lookupError, resolver, slowLookupMs } from "./resolver.ts";

/** How long `resolvableFirst` waits if no name resolves. */
const orderingMsMax = 2_000;
const nodeLookup = dns.lookup;

/** The `lookup` option for connections to peers. Only they use a stale address, because they check whom they reach. */
export const peerLookup = lookupFunction(true);

/**
 * Makes every connection of this process use the resolver. gRPC, the AWS SDK's credential providers and proxy agents
 * have no `lookup` option, so Node's functions are replaced. Call it before such a library connects.
 */
export function replaceNodeLookup(): void {
  const callback = lookupFunction(false);
  // dgram and `listen` also pass IP addresses and empty hosts, in other call forms. These need no thread.
  const lookup = (host: string, ...rest: [LookupOptions, Parameters<LookupFunction>[2]]) =>
    (!host || isIP(host) !== 0 || typeof rest[0] !== "object" ? nodeLookup : callback)(host, ...rest);
  Object.assign(dns, { lookup });
  Object.assign(dns.promises, {
    lookup: (host: string, options: LookupOptions = {}) =>
      lookupAll(host, options, false).then((all) => (options.all ? all : all[0])),
  });
}

/** Moves the URLs whose host names resolve promptly to the front, for a client that tries them in turn. */
export async function resolvableFirst(urls: readonly string[]): Promise<readonly string[]> {
  if (urls.length < 2) return urls;
  const resolved = new Set<string>();
  const lookups = urls.map(async (url) => {
    await resolver.addressesOf(new URL(url).hostname.replace(/^\[|\]$/g, ""), { allowsStale: true });
    resolved.add(url);
  });
  const wait = (ms: number) => sleep(ms, undefined, { ref: false });
  const afterFirst = Promise.any(lookups).then(() => wait(slowLookupMs), Boolean);
  await Promise.race([Promise.allSettled(lookups), afterFirst, wait(orderingMsMax)]);
  return urls.toSorted((a, b) => Number(resolved.has(b)) - Number(resolved.has(a)));
}

function lookupFunction(allowsStale: boolean): LookupFunction {
  // The callback runs outside the promise, so that its exceptions are not taken for a failed lookup.
  return (host, options, done) =>
    void lookupAll(host, options, allowsStale).then(
      (all) => process.nextTick(done, null, ...(options.all ? [all] : [all[0]?.address, all[0]?.family])),
      (error) => process.nextTick(done, error),
    );
}

async function lookupAll(host: string, { family }: LookupOptions, allowsStale: boolean) {
  const found = (await resolver.addressesOf(host, { allowsStale }))
    .map((address): LookupAddress => ({ address, family: isIP(address) }))
    .filter((one) => !family || one.family === family);
  if (found.length === 0) throw lookupError(host, "ENOTFOUND");
  return found;
}
