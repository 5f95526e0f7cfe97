// Bugs in trust and in the replacement of a lost CA that the seeds have to find. Each replaces a string in a source file below operator/ at
// load time.
import type { Mutant } from "../seeded/runs.ts";

/** Most seeds that are multiples of this have TLS for peers and clients, and their Secrets are lost or overwritten. */
export const tlsSeedStep = 11;

const inFile = (file: string) => ({ file, seedStep: tlsSeedStep });
const inDecision = (name: string) => inFile(`clusters/tls/decide/${name}.ts`);

export const tlsMutants: readonly Mutant[] = [
  {
    name: "a lost CA is never replaced",
    breaks: "rule 2",
    ...inDecision("certificates"),
    from: "if (caStep !== undefined && ",
    to: "if (caStep !== undefined && trust.bundle.length === 0 && ",
  },
  {
    name: "the replacement of a lost CA signs before it is trusted",
    breaks: "rule 1: the holder of",
    ...inDecision("certificates"),
    from: "!mayIssueEarly(observation, ca, leaf, leaves)",
    to: "fact !== undefined",
  },
  {
    name: "a CA from an old backup signs at once",
    breaks: "rule 1: the holder of",
    ...inDecision("trust"),
    from: "if (!isReplacement(ca)) return lists;",
    to: "if (!isReplacement(ca)) return { ...lists, trusted: [signer], pending: [] };",
  },
  {
    name: "any CA in the CA Secret is accepted",
    breaks: "rule 1",
    ...inDecision("trust"),
    from: "...named, input.created]",
    to: "...named, signer]",
  },
  {
    name: "a CA that is appended to the CA Secret is trusted",
    breaks: "rule 1",
    ...inDecision("trust"),
    from: "[...new Set(named)]",
    to: "fingerprintsOf(ca.cas)",
  },
  {
    name: "the record is not read from the PVCs",
    breaks: "rule 1",
    ...inDecision("trust"),
    from: "recordsOf(volumesWithRecordOf(input, plane)), plane)",
    to: "[], plane)",
  },
  {
    name: "a foreign certificate is copied into the bindings",
    breaks: "rule 1",
    ...inFile("clusters/tls/observe.ts"),
    from: "issued.filter(isTrusted)",
    to: "issued",
  },
  {
    name: "members read their trusted CAs from their Secrets",
    breaks: "rule 1",
    ...inFile("render/pod.ts"),
    from: "spec = withCaBundles(spec, observation);",
    to: "",
  },
  {
    name: "corrections never back off",
    breaks: "rule 4: the operator fights",
    ...inDecision("overwrites"),
    from: "if (count === 0 || !isChanged) return false;",
    to: "return false;",
  },
  {
    name: "a new member gets no certificate while a lost CA is replaced",
    breaks: "rule 2: a member waits",
    ...inDecision("certificates"),
    from: "pod === undefined) return true;",
    to: "pod === undefined) return false;",
  },
  {
    name: "a member that clients do not trust yet enters the client Service",
    breaks: "rule 1: the holder of",
    ...inDecision("standby"),
    from: 'pending.indexOf(leaf.fact?.signer ?? "") + 1;',
    to: "0;",
  },
];
