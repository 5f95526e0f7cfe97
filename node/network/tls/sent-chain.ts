// Reads and verifies the certificates that the other side of a connection has sent.
//
// Node has two ways to read them. getPeerCertificate follows issuers, and misses CAs that are out of order or on a second
// path. getPeerX509Certificate returns them all, but never frees them, so it is only the fallback.

import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { type Certificate, readCertificate } from "./go/certificate.ts";
import { chainError, type Usage } from "./go/chain.ts";

export interface SentChain {
  /** The certificates that the other side presented, leaf first. */
  readonly sent: readonly [Certificate, ...Certificate[]];
  /** The verification error, or undefined if the chain is trusted. */
  readonly trustError: string | undefined;
}

/** The remaining budget for memory that getPeerX509Certificate leaks on rejected connections. At 0 it is not called. */
let leakBudgetBytes = 2 ** 20;

/** Verifies the remote chain; call it once per socket. Returns undefined if none was sent, or a parse error's text. */
export function sentChainOf(
  socket: TLSSocket,
  trusted: readonly Certificate[],
  usage: Usage,
): SentChain | string | undefined {
  const verified = (encoded: readonly Uint8Array[]): SentChain | string | undefined => {
    let sent: Certificate[];
    try {
      sent = encoded.map(readCertificate);
    } catch (error) {
      return `tls: failed to parse certificate: ${error instanceof Error ? error.message : String(error)}`;
    }
    const [leaf, ...intermediates] = sent;
    if (leaf === undefined) return undefined;
    const reason = chainError({ sent: [leaf, ...intermediates], trusted, usage, nowMs: Date.now() });
    return {
      sent: [leaf, ...intermediates],
      trustError: reason && `tls: failed to verify certificate: ${reason}`,
    };
  };
  const first = verified(chainOf(socket.getPeerCertificate(!hasCycle(trusted)) as DetailedPeerCertificate));
  if (typeof first !== "object" || first.trustError === undefined || leakBudgetBytes <= 0) return first;

  const all: Buffer[] = [];
  for (let next = socket.getPeerX509Certificate(); next; next = next.issuerCertificate) all.push(next.raw);
  const second = verified(all);
  if (typeof second !== "object" || second.trustError !== undefined)
    leakBudgetBytes -= Buffer.concat(all).length;
  return second;
}

/** Returns the leaf and its issuers, except the self-issued root, which Node adds from the CA file if it was not sent. */
function chainOf(leaf: DetailedPeerCertificate): Buffer[] {
  const chain = leaf.raw === undefined ? [] : [leaf.raw];
  for (
    let next = leaf.issuerCertificate;
    next && next.issuerCertificate !== next;
    next = next.issuerCertificate
  ) {
    chain.push(next.raw);
  }
  return chain;
}

/** The results of `hasCycle`, which takes too long for each handshake if there are many CAs. */
const cycles = new WeakMap<readonly Certificate[], boolean>();

/** Detects trusted CAs that have cross-signed each other, which Node would follow in an endless loop. */
function hasCycle(trusted: readonly Certificate[]): boolean {
  const known = cycles.get(trusted);
  if (known !== undefined) return known;
  let rest = trusted.map(({ x509 }) => x509).filter((one) => !one.checkIssued(one));
  for (let rounds = rest.length; rounds > 0; rounds--) {
    rest = rest.filter((one, _, all) => all.some((issuer) => one.checkIssued(issuer)));
  }
  cycles.set(trusted, rest.length > 0);
  return rest.length > 0;
}
