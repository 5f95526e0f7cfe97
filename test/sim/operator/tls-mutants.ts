// Bugs in the replacement of a lost CA that the seeds have to find. Each replaces a string in a source file below operator/ at
// load time.
import type { Mutant } from "../seeded/runs.ts";

/** Most seeds that are multiples of this have TLS for peers and clients, and lose Secrets. */
export const tlsSeedStep = 11;

const inDecision = { file: "clusters/tls/decide/certificates.ts", seedStep: tlsSeedStep };

export const tlsMutants: readonly Mutant[] = [
  {
    name: "a lost CA is never replaced",
    breaks: "rule 2",
    ...inDecision,
    from: "yield stepToCreateCa(",
    to: "if (leaves.every(({ fact }) => fact === undefined)) yield stepToCreateCa(",
  },
  {
    name: "the replacement of a lost CA signs before it is trusted",
    breaks: "rule 1: the holder of",
    ...inDecision,
    from: "(fact === undefined && isTrustedFor(observation, ca, leaf, leaves))",
    to: "fact === undefined",
  },
  {
    name: "a CA from an old backup signs at once",
    breaks: "rule 1: the holder of",
    ...inDecision,
    from: "return isOutdated ?",
    to: "return false ?",
  },
];
