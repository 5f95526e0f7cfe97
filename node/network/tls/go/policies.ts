// Checks certificate policies (RFC 5280, section 6.1). etcd requires no particular policy, so a chain only fails when a
// certificate requires an explicit policy and none is valid from the root to the leaf. The RFC's policy tree is
// therefore reduced to its last level: the policies that the next certificate may list.

import type { Certificate } from "./certificate.ts";

const anyPolicy = "551d2000";

/** Validates the policies of a chain that begins with the leaf. The trust anchor's own policies are ignored. */
export function hasValidPolicies(chain: readonly Certificate[]): boolean {
  let expected: ReadonlySet<string> = new Set([anyPolicy]);
  let explicitAfter = Number.POSITIVE_INFINITY;
  let mappingAfter = Number.POSITIVE_INFINITY;
  let anyAfter = Number.POSITIVE_INFINITY;
  for (const certificate of chain.slice(0, -1).reverse()) {
    const { policies } = certificate;
    const isLeaf = certificate === chain[0];
    // A self-issued CA certificate, as used for key rollover, does not decrement the policy constraint counters.
    const step = !isLeaf && certificate.subject === certificate.issuer ? 0 : 1;
    const inherited = policies.ids.includes(anyPolicy) && (anyAfter > 0 || step === 0) ? expected : [];
    const listed = policies.ids.filter(
      (id) => id !== anyPolicy && (expected.has(id) || expected.has(anyPolicy)),
    );
    const valid = new Set([...inherited, ...listed]);
    explicitAfter = Math.min(explicitAfter - step, policies.requireExplicitAfter);
    if (isLeaf) return explicitAfter > 0 || valid.size > 0;
    if (policies.mappings.some(({ from, to }) => from === anyPolicy || to === anyPolicy)) return false;
    const mapped = policies.mappings.filter(
      ({ from }) => mappingAfter > 0 && (valid.has(from) || valid.has(anyPolicy)),
    );
    for (const { from } of policies.mappings) valid.delete(from);
    expected = new Set([...valid, ...mapped.map(({ to }) => to)]);
    mappingAfter = Math.min(mappingAfter - step, policies.inhibitMappingAfter);
    anyAfter = Math.min(anyAfter - step, policies.inhibitAnyAfter);
  }
  return true;
}
