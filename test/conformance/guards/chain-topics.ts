// Each topic takes a valid chain and changes it at random in one respect. chains.ts compares our verdict with Go's.
import type { SeededRandom } from "../../../node/lib/random.ts";
import {
  commonName,
  copyOf,
  type Draft,
  der,
  draftChain,
  extensionIds,
  host,
  nameConstraints,
  objectId,
  sequence,
  setExtension,
  text,
} from "../../../node/network/tls/testing/drafts.ts";
import * as values from "./chain-values.ts";
import { oneIn, pick } from "./random-certificates.ts";

export interface ChainSetup {
  /** The leaf is first and the root is last. The root is trusted, and the others are sent. */
  readonly chain: readonly Draft[];
  /** These are sent between the leaf and its CAs. */
  readonly alsoSent: Draft[];
  readonly alsoTrusted: Draft[];
  host: string;
  /** Changes the encoded body of one certificate before it is signed. */
  damage?: { readonly draft: Draft; readonly apply: (body: Buffer) => void };
}

export interface Topic {
  readonly name: string;
  readonly chainCount: number;
  /** The reason why we may reject a chain that Go accepts. Without one the verdicts must be equal. */
  readonly stricter?: string;
  change(setup: ChainSetup, random: SeededRandom): void;
}

export const topics: readonly Topic[] = [
  { name: "host names", chainCount: 300, change: hostNames },
  {
    name: "DNS and IP constraints",
    chainCount: 600,
    change: constraintsOf(values.plainNames, values.plainBases),
  },
  {
    name: "other constraints",
    chainCount: 500,
    stricter: "constraints on email addresses, URIs and unusual IP ranges are not evaluated",
    change: constraintsOf(
      [...values.otherNames, ...values.plainNames.slice(-6)],
      [...values.otherBases, ...values.plainBases.slice(-8)],
    ),
  },
  { name: "basic constraints and versions", chainCount: 300, change: basicConstraints },
  { name: "key usages", chainCount: 250, change: keyUsages },
  { name: "validity", chainCount: 150, change: validity },
  {
    name: "policies",
    chainCount: 500,
    stricter: "a mapping of anyPolicy is always invalid",
    change: policies,
  },
  { name: "signatures", chainCount: 250, change: signatures },
  {
    name: "keys",
    chainCount: 200,
    stricter: "leaf keys that Go rejects later in the handshake",
    change: keys,
  },
  { name: "paths", chainCount: 250, change: paths },
  { name: "the limit of signature checks", chainCount: 24, change: manyCandidates },
  { name: "extensions", chainCount: 600, stricter: "malformed values that Go tolerates", change: extensions },
  {
    name: "names and fields",
    chainCount: 500,
    stricter: "forms that RFC 5280 forbids and Go tolerates",
    change: fields,
  },
  {
    name: "changed bytes",
    chainCount: 600,
    stricter: "malformed parts that Go does not read",
    change: changedByte,
  },
];

const extensionNames = Object.keys(extensionIds) as readonly (keyof typeof extensionIds)[];

function some<T>(random: SeededRandom, from: readonly T[], countMax: number): T[] {
  return [...new Set(Array.from({ length: random.below(countMax + 1) }, () => pick(random, from)))];
}

/** Returns a certificate of the chain, or sometimes one that is sent but not needed. */
function anyDraft({ chain, alsoSent }: ChainSetup, random: SeededRandom): Draft {
  if (!oneIn(random, 5)) return pick(random, chain);
  const unused = draftChain(6)[5] as Draft;
  alsoSent.push(unused);
  return unused;
}

function hostNames(setup: ChainSetup, random: SeededRandom): void {
  const names = some(random, [...values.plainNames, ...values.otherNames.slice(-4)], 12);
  setExtension(setup.chain[0] as Draft, "names", sequence(...names));
  setup.host = pick(random, values.verifiedHosts);
}

function constraintsOf(names: readonly Buffer[], bases: readonly Buffer[]): Topic["change"] {
  return ({ chain }, random) => {
    for (const [level, draft] of chain.entries()) {
      if (level === 0 || oneIn(random, 6)) {
        setExtension(draft, "names", sequence(pick(random, names), ...some(random, names, 1)));
      }
    }
    for (const draft of [pick(random, chain.slice(-2)), ...some(random, chain, 1)]) {
      const list = [pick(random, bases), ...some(random, bases, 3)];
      const [permitted, excluded] = oneIn(random, 2) ? [list, some(random, bases, 1)] : [[], list];
      setExtension(draft, "nameConstraints", nameConstraints({ permitted, excluded }), oneIn(random, 2));
    }
  };
}

function basicConstraints({ chain }: ChainSetup, random: SeededRandom): void {
  const draft = pick(random, chain);
  const length = der(0x02, `0${random.below(3)}`);
  setExtension(draft, "basicConstraints", sequence(pick(random, ["0101ff", "0101ff", "010100", ""]), length));
  if (oneIn(random, 3)) draft.extensions.clear();
  if (oneIn(random, 2)) draft.version = pick(random, values.versions);
}

function keyUsages({ chain }: ChainSetup, random: SeededRandom): void {
  for (const draft of some(random, chain, 3)) {
    setExtension(
      draft,
      "usages",
      sequence(...some(random, values.usages, 3).map(objectId)),
      oneIn(random, 2),
    );
  }
  for (const draft of some(random, chain, 1)) {
    setExtension(
      draft,
      "keyUsage",
      pick(random, ["03020204", "03020780", "03020186", "0303070080", "030100"]),
      true,
    );
  }
}

function validity({ chain }: ChainSetup, random: SeededRandom): void {
  pick(random, chain)[pick(random, ["notBefore", "notAfter"] as const)] = pick(random, values.validTimes);
}

function policies({ chain }: ChainSetup, random: SeededRandom): void {
  const skip = (tag: number): Buffer => der(tag, `0${random.below(3)}`);
  const policy = (): Buffer => objectId(pick(random, oneIn(random, 8) ? values.policies : ["2a01", "2a02"]));
  for (const draft of chain) {
    const listed = new Set([pick(random, values.policies), ...some(random, values.policies, 2)]);
    if (!oneIn(random, 10))
      setExtension(draft, "policies", sequence(...[...listed].map((id) => sequence(objectId(id)))));
    if (oneIn(random, 2)) {
      const both = [oneIn(random, 5) ? "" : skip(0x80), oneIn(random, 2) ? "" : skip(0x81)];
      setExtension(draft, "policyConstraints", sequence(...both), oneIn(random, 2));
    }
    if (oneIn(random, 3)) {
      const mappings = Array.from({ length: 1 + random.below(2) }, () => sequence(policy(), policy()));
      setExtension(draft, "policyMappings", sequence(...mappings), oneIn(random, 2));
    }
    if (oneIn(random, 3)) setExtension(draft, "inhibitAnyPolicy", skip(0x02), true);
  }
  if (oneIn(random, 4)) selfIssue(chain, random);
}

/** Gives a certificate the name of its issuer, as when a CA changes its key. */
function selfIssue(chain: readonly Draft[], random: SeededRandom): void {
  const level = random.below(chain.length);
  const draft = chain[level] as Draft;
  draft.subject = draft.issuer;
  if (level > 0) (chain[level - 1] as Draft).issuer = draft.subject;
}

function signatures({ chain }: ChainSetup, random: SeededRandom): void {
  const level = random.below(chain.length);
  const signer = pick(random, values.oddSigners);
  (chain[level] as Draft).signer = signer;
  const issuer = chain[level + 1];
  if (issuer !== undefined && !oneIn(random, 8)) issuer.publicKey = signer.publicKey;
}

function keys(setup: ChainSetup, random: SeededRandom): void {
  const draft = oneIn(random, 2) ? (setup.chain[0] as Draft) : anyDraft(setup, random);
  draft.publicKey = oneIn(random, 3)
    ? pick(random, values.oddSigners).publicKey
    : pick(random, values.oddKeys);
}

function setKeyIds(drafts: readonly Draft[], random: SeededRandom): void {
  for (const draft of drafts) {
    if (oneIn(random, 2)) setExtension(draft, "subjectKeyId", der(0x04, `0${random.below(2)}`));
    if (oneIn(random, 2)) setExtension(draft, "authorityKeyId", sequence(der(0x80, `0${random.below(2)}`)));
  }
}

/** Adds cross-signed copies, which may form cycles, and then breaks one certificate so that another path is needed. */
function paths({ chain, alsoSent, alsoTrusted }: ChainSetup, random: SeededRandom): void {
  if (oneIn(random, 4)) selfIssue(chain, random);
  for (let count = random.below(5); count > 0; count--) {
    const { issuer, signer } = pick(random, chain);
    const copy = copyOf(pick(random, chain), { issuer, signer, serial: der(0x02, `1${count}`) });
    if (oneIn(random, 3)) setExtension(copy, "names", sequence(host(`${random.below(2)}.example`)));
    (oneIn(random, 4) ? alsoTrusted : alsoSent).push(copy);
  }
  setKeyIds([...chain, ...alsoSent], random);
  const broken = pick(random, chain);
  if (oneIn(random, 3)) broken.notAfter = text(0x17, "290601000000Z");
  else if (oneIn(random, 2)) setExtension(broken, "unknown", "0500", true);
  else setExtension(broken, "basicConstraints", "30060101ff020100");
  if (oneIn(random, 6)) alsoTrusted.push(chain[0] as Draft);
}

/**
 * Sends CAs that have the name of the leaf's issuer and lead nowhere. Ten self-signed ones use up the limit if they are
 * tried before the real issuer, which depends on the key ids. About a hundred with another key use it up exactly.
 */
function manyCandidates({ chain, alsoSent }: ChainSetup, random: SeededRandom): void {
  const [leaf, issuer = leaf] = chain as readonly [Draft, Draft?];
  const isLoop = oneIn(random, 2);
  const decoy = isLoop
    ? copyOf(issuer, { issuer: issuer.subject, signer: leaf.signer })
    : copyOf(issuer, { publicKey: leaf.publicKey });
  if (isLoop) setKeyIds([leaf, issuer, decoy], random);
  const count = isLoop ? 10 : 101 - chain.length + random.below(2);
  for (let i = 0; i < count; i++) alsoSent.push(copyOf(decoy, { serial: der(0x02, Uint8Array.of(1, i)) }));
}

function extensions(setup: ChainSetup, random: SeededRandom): void {
  const draft = anyDraft(setup, random);
  const name = pick(random, extensionNames);
  const isValid = oneIn(random, 4);
  const choices = values.extensionValues[name].slice(0, isValid ? 1 : undefined);
  setExtension(draft, name, pick(random, choices), oneIn(random, 3));
  if (isValid && oneIn(random, 4))
    draft.extensions.set("duplicate", draft.extensions.get(extensionIds[name]) ?? "");
}

function fields(setup: ChainSetup, random: SeededRandom): void {
  const draft = anyDraft(setup, random);
  const setNames = (): void =>
    setExtension(draft, "names", sequence(pick(random, [...values.malformedNames, ...values.otherNames])));
  const changes = [
    ...[setNames, setNames],
    () =>
      setExtension(
        draft,
        "nameConstraints",
        nameConstraints({ excluded: [pick(random, values.malformedBases)] }),
      ),
    () => Object.assign(draft, { [pick(random, ["notBefore", "notAfter"])]: pick(random, values.oddTimes) }),
    () => Object.assign(setup.chain[0] as Draft, { subject: commonName(pick(random, values.nameValues)) }),
    () => Object.assign(draft, { serial: pick(random, values.serials) }),
  ];
  pick(random, changes)();
}

/** Fills a certificate with valid extensions and changes one byte. The signature is valid for the changed bytes. */
function changedByte(setup: ChainSetup, random: SeededRandom): void {
  const draft = anyDraft(setup, random);
  for (const name of extensionNames) {
    if (oneIn(random, 2)) setExtension(draft, name, values.extensionValues[name][0] ?? "");
  }
  const [position, bits] = [random.bits32(), oneIn(random, 4) ? random.below(256) : 1 << random.below(8)];
  const apply = (body: Buffer): void => {
    const at = position % body.length;
    body.writeUInt8(body.readUInt8(at) ^ bits, at);
  };
  setup.damage = { draft, apply };
}
