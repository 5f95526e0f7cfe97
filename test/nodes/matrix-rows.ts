// A pairwise matrix of cluster settings: for any two settings, every combination of their values occurs in some row.

export const factors = {
  hasAuth: [true, false],
  client: ["None", "Server", "Mutual"],
  /** Only relevant with client TLS. */
  clientSource: ["Auto", "Secret"],
  peer: ["Auto", "Secret", "None"],
  access: ["OwnNamespace", "Listed", "Anywhere"],
  isIpv6: [false, true],
  /** A memory limit of 128Mi. */
  isSmall: [true, false],
  /** The operator has scope.namespaces. */
  isScoped: [true, false],
} as const;

export type Row = { readonly [K in keyof typeof factors]: (typeof factors)[K][number] };

/** The columns are the factors, in their order. */
const table = [
  [true, "Server", "Auto", "Secret", "Anywhere", false, false, false],
  [true, "None", "Auto", "Auto", "OwnNamespace", false, false, true],
  [false, "None", "Auto", "Secret", "Listed", false, true, true],
  [false, "Server", "Auto", "None", "OwnNamespace", false, true, true],
  [true, "Mutual", "Secret", "None", "Listed", false, false, true],
  [false, "None", "Auto", "None", "Anywhere", true, true, false],
  [false, "Server", "Secret", "Auto", "Listed", true, false, false],
  [true, "Mutual", "Secret", "Secret", "OwnNamespace", true, true, false],
  [true, "Mutual", "Secret", "Auto", "Anywhere", true, true, true],
  [false, "Mutual", "Auto", "Auto", "Listed", true, true, true],
] as const;

export const rows: readonly Row[] = table.map(
  ([hasAuth, client, clientSource, peer, access, isIpv6, isSmall, isScoped]) => ({
    ...{ hasAuth, client, clientSource, peer },
    ...{ access, isIpv6, isSmall, isScoped },
  }),
);

/**
 * The rows of the short form: one for each IP family and operator scope, and one for values that no other test
 * covers on real nodes.
 */
export const shortRows = rows.filter((_, index) => [0, 2, 4, 7, 8].includes(index));
