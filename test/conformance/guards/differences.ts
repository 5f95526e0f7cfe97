// The known cases in which etcdlike admits a caller that etcd rejects, or the reverse, with the reasons.

interface Difference {
  readonly cells: RegExp;
  readonly reason: string;
}

const differences: readonly Difference[] = [
  {
    cells: /^--client-crl-file in PEM: (?!revoked )/,
    reason:
      "etcd reads only DER CRLs and rejects every client otherwise; etcdlike also reads and applies PEM CRLs",
  },
  {
    cells: /^(clients|peers) at a unixs socket: .* at (metrics|members)$/,
    reason: "etcd serves these two in plaintext regardless of the URL; etcdlike serves TLS as configured",
  },
  {
    cells: /^--cipher-suites without what HTTP\/2 asks for: /,
    reason: "Go's HTTP/2 requires AES-128-GCM, so etcd exits; etcdlike serves with the configured suites",
  },
  {
    cells: /^--cors: a page of http:\/\/bad\.example:8080 at websocket$/,
    reason: "browsers send no CORS preflight for a WebSocket, so etcdlike checks the origin itself",
  },
];

/** Returns undefined if etcd and etcdlike must agree on this cell. */
export function reasonFor(cell: string): string | undefined {
  return differences.find(({ cells }) => cells.test(cell))?.reason;
}
