// Parses the extensions of a certificate. Go rejects a certificate if any known extension is malformed, even one that
// verification does not use, so those are parsed here too.

import {
  bitsOf,
  booleanOf,
  childrenOf,
  contentOf,
  type Element,
  elementIn,
  hex,
  intOf,
  objectIdOf,
  optionalFields,
  tags,
} from "./der.ts";
import { type GeneralName, readAlternativeName, readConstraint } from "./names.ts";

export interface Extensions {
  /** The subject alternative names (SANs). The common name is not among them. */
  readonly names: readonly GeneralName[];
  /** The encoded SAN extension, in hex; undefined when there is none. */
  readonly namesEncoded: string | undefined;
  /** The extended key usages. An empty list allows any use. */
  readonly usages: readonly string[];
  readonly isCa: boolean;
  /** True when the key usage includes signing certificates, or does not restrict the key at all. */
  readonly allowsCertSign: boolean;
  /** The maximum number of CAs between this certificate and the leaf. */
  readonly pathLengthMax: number;
  readonly constraints: NameConstraints | undefined;
  readonly policies: Policies;
  /** The subject and authority key identifiers in hex, or empty strings if they are absent. */
  readonly subjectKeyId: string;
  readonly authorityKeyId: string;
  /** True when a critical extension is unknown, or has unsupported content. */
  readonly hasUnhandledCritical: boolean;
}

/** The names for which a CA may or may not issue certificates, as the base names of subtrees. */
export interface NameConstraints {
  readonly permitted: readonly GeneralName[];
  readonly excluded: readonly GeneralName[];
}

/** A certificate's policy extensions. The `...After` fields are RFC 5280's SkipCerts values, or Infinity if absent. */
interface Policies {
  readonly ids: readonly string[];
  readonly mappings: readonly { readonly from: string; readonly to: string }[];
  readonly requireExplicitAfter: number;
  readonly inhibitMappingAfter: number;
  readonly inhibitAnyAfter: number;
}

const ids = {
  subjectKeyId: "551d0e",
  keyUsage: "551d0f",
  alternativeNames: "551d11",
  basicConstraints: "551d13",
  nameConstraints: "551d1e",
  distributionPoints: "551d1f",
  policies: "551d20",
  policyMappings: "551d21",
  authorityKeyId: "551d23",
  policyConstraints: "551d24",
  extendedUsages: "551d25",
  inhibitAnyPolicy: "551d36",
  authorityAccess: "2b06010505070101",
} as const;

const knownIds: ReadonlySet<string> = new Set(Object.values(ids));
const neverCritical: ReadonlySet<string> = new Set([
  ids.subjectKeyId,
  ids.authorityKeyId,
  ids.authorityAccess,
]);

/** The values of the known extensions, by OID. */
type ExtensionValues = ReadonlyMap<string, Element>;

/** Parses a certificate's extensions. Throws when one is malformed or occurs twice. */
export function readExtensions(list: readonly Element[]): Extensions {
  const { values, critical } = indexExtensions(list);
  checkUrlExtensions(values);
  const namesValue = values.get(ids.alternativeNames);
  const names = listOf(values, ids.alternativeNames).map(readAlternativeName);
  const constraints = constraintsOf(values);
  const bases = constraints === undefined ? [] : [...constraints.permitted, ...constraints.excluded];
  const isOther = ({ kind }: GeneralName): boolean => kind === "other";
  const isUnhandled = (id: string): boolean => {
    if (id === ids.alternativeNames) return names.every(isOther);
    if (id === ids.nameConstraints) return bases.some(isOther);
    return !knownIds.has(id);
  };
  const [isCa, pathLength] = optionalFields(listOf(values, ids.basicConstraints), [
    tags.boolean,
    tags.integer,
  ]);
  const subjectKeyId = values.get(ids.subjectKeyId);
  const [authorityKeyId] = listOf(values, ids.authorityKeyId);
  return {
    names,
    namesEncoded: namesValue === undefined ? undefined : hex(namesValue.whole),
    usages: listOf(values, ids.extendedUsages).map((usage) => objectIdOf(usage)),
    isCa: booleanOf(isCa),
    allowsCertSign: allowsCertSign(values.get(ids.keyUsage)),
    pathLengthMax: limitOf(pathLength),
    constraints,
    policies: policiesOf(values),
    subjectKeyId: subjectKeyId === undefined ? "" : hex(contentOf(subjectKeyId, tags.octetString)),
    authorityKeyId: authorityKeyId?.tag === 0x80 ? hex(authorityKeyId.content) : "",
    hasUnhandledCritical: critical.some(isUnhandled),
  };
}

function indexExtensions(list: readonly Element[]): {
  readonly values: ExtensionValues;
  readonly critical: readonly string[];
} {
  const seen = new Set<string>();
  const values = new Map<string, Element>();
  const critical: string[] = [];
  for (const extension of list) {
    const [idElement, flag, value] = optionalFields(childrenOf(extension), [
      tags.objectId,
      tags.boolean,
      tags.octetString,
    ]);
    const id = objectIdOf(idElement);
    const bytes = contentOf(value, tags.octetString);
    if (seen.has(id)) throw new Error(`a certificate with two extensions ${id}`);
    seen.add(id);
    if (knownIds.has(id)) values.set(id, elementIn(bytes));
    if (!booleanOf(flag)) continue;
    if (neverCritical.has(id)) throw new Error(`the extension ${id} must not be critical`);
    critical.push(id);
  }
  return { values, critical };
}

/** Returns the elements of an extension whose value is a sequence, or none when the extension is missing. */
function listOf(values: ExtensionValues, id: string): readonly Element[] {
  return values.has(id) ? childrenOf(values.get(id)) : [];
}

function limitOf(element: Element | undefined, tag: number = tags.integer): number {
  return element === undefined ? Number.POSITIVE_INFINITY : intOf(element, tag);
}

/** Returns true if keyCertSign, the sixth of the 9 key usage bits, is set, or if no bit is set. */
function allowsCertSign(keyUsage: Element | undefined): boolean {
  const [first = 0, second = 0] = keyUsage === undefined ? [] : bitsOf(keyUsage);
  return (first & 0x04) !== 0 || (first === 0 && second < 0x80);
}

function constraintsOf(values: ExtensionValues): NameConstraints | undefined {
  if (!values.has(ids.nameConstraints)) return undefined;
  const [permitted = [], excluded = []] = optionalFields(
    listOf(values, ids.nameConstraints),
    [0xa0, 0xa1],
  ).map((list) =>
    (list === undefined ? [] : childrenOf(list, list.tag)).map((tree) => readConstraint(childrenOf(tree)[0])),
  );
  if (permitted.length + excluded.length === 0) throw new Error("a certificate with empty name constraints");
  return { permitted, excluded };
}

function policiesOf(values: ExtensionValues): Policies {
  const listed = listOf(values, ids.policies).map((policy) => objectIdOf(childrenOf(policy)[0], "any"));
  if (new Set(listed).size < listed.length) throw new Error("a certificate that lists a policy twice");
  const [requireExplicit, inhibitMapping] = optionalFields(
    listOf(values, ids.policyConstraints),
    [0x80, 0x81],
  );
  return {
    ids: listed,
    mappings: listOf(values, ids.policyMappings).map((mapping) => {
      const [from, to] = childrenOf(mapping);
      return { from: objectIdOf(from, "any"), to: objectIdOf(to, "any") };
    }),
    requireExplicitAfter: limitOf(requireExplicit, 0x80),
    inhibitMappingAfter: limitOf(inhibitMapping, 0x81),
    inhibitAnyAfter: limitOf(values.get(ids.inhibitAnyPolicy)),
  };
}

/** Throws when the authority information access or CRL distribution points are malformed. Their URLs are not fetched. */
function checkUrlExtensions(values: ExtensionValues): void {
  for (const access of listOf(values, ids.authorityAccess)) objectIdOf(childrenOf(access)[0]);
  for (const point of listOf(values, ids.distributionPoints)) {
    const [name] = childrenOf(point);
    if (name?.tag === 0xa0) childrenOf(elementIn(name.content), 0xa0);
  }
}
