// Sends DNS queries with c-ares, which runs on the event loop and needs no thread.

import { Resolver } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";

export interface QuerySettings {
  readonly timeoutMs: number;
  readonly attempts: number;
  /** The default is the name servers in /etc/resolv.conf. */
  readonly servers: readonly string[] | undefined;
}

/** The records, of which there are none if the name does not exist. Undefined if DNS failed to tell. */
export type Answer<T> = readonly T[] | undefined;

/** How long one address family waits for the other. Some networks drop AAAA queries. */
const otherFamilyMs = 1_000;
/** Each query has a socket. At this limit the oldest query fails, because it is the least likely to succeed. */
const queriesMax = 2_048;
const running = new Set<Resolver>();
const noSuchName: readonly never[] = [];

/**
 * Each query has a c-ares channel of its own. A shared channel derives its timeout from earlier response times, and so
 * gives up on a slow name after fast ones.
 */
export async function query<T>(
  { timeoutMs, attempts, servers }: QuerySettings,
  send: (channel: Resolver) => Promise<T[]>,
): Promise<Answer<T>> {
  const channel = new Resolver({ timeout: timeoutMs, maxTimeout: timeoutMs, tries: attempts });
  const [oldest] = running;
  if (running.size >= queriesMax && oldest !== undefined && running.delete(oldest)) oldest.cancel();
  running.add(channel);
  try {
    if (servers !== undefined) channel.setServers(servers);
    return await send(channel);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (code === "ENODATA") return [];
    if (code === "ENOTFOUND" || code === "EBADNAME") return noSuchName;
    // c-ares tries the next server after a timeout, but not after an error response.
    const rest = ["ESERVFAIL", "EREFUSED", "ENOTIMP"].includes(code) ? channel.getServers().slice(1) : [];
    return rest.length === 0 ? undefined : query({ timeoutMs, attempts, servers: rest }, send);
  } finally {
    running.delete(channel);
  }
}

/** Queries A and AAAA records at the same time. */
export async function queryAddresses(settings: QuerySettings, name: string): Promise<Answer<string>> {
  let ipv4: Answer<string>;
  let ipv6: Answer<string>;
  const { promise: hasWaited, resolve } = Promise.withResolvers<void>();
  const limitWait = () => void sleep(otherFamilyMs, undefined, { ref: false }).then(resolve);
  const both = Promise.all([
    query(settings, (channel) => channel.resolve4(name)).then((answer) => {
      ipv4 = answer;
      if (answer?.length || answer === noSuchName) limitWait();
    }),
    query(settings, (channel) => channel.resolve6(name)).then((answer) => {
      ipv6 = answer;
      if (answer?.length) limitWait();
    }),
  ]);
  await Promise.race([both, hasWaited]);
  const addresses = [...(ipv4 ?? []), ...(ipv6 ?? [])];
  // Some servers respond to AAAA queries for an existing name with NXDOMAIN, so only the A response is believed.
  return addresses.length > 0 || ipv4 === noSuchName || (ipv4 && ipv6) ? addresses : undefined;
}
