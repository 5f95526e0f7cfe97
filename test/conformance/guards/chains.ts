// Compares our verification of random certificate chains and host names with Go's crypto/x509.
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { SeededRandom } from "../../../node/lib/random.ts";
import type { Certificate } from "../../../node/network/tls/go/certificate.ts";
import { chainError, type Usage } from "../../../node/network/tls/go/chain.ts";
import { isValidFor } from "../../../node/network/tls/go/host-name.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { hostNames, oneIn, pick, randomCertificates } from "./random-certificates.ts";

const certificateCount = 150;
const verificationCount = 3_000;
const dayMs = 24 * 3_600_000;
const differencesShown = 3;
const verifiedHosts = [
  ...hostNames,
  ...["0:0::1", "[::1]", "::ffff:10.0.0.1", "b.example", "c.a.example", "a.example.", ""],
];

/** One verification. Certificates are given by their indexes in the list. */
export interface Verification {
  readonly sent: readonly number[];
  readonly trusted: readonly number[];
  readonly usage: Usage;
  readonly host: string;
  readonly timeMs: number;
}

/** The error messages for the chain and for the host name. An empty string means valid. */
export interface VerifyResult {
  readonly chain: string;
  readonly host: string;
}

export async function runChains(seed: number, report: (ok: boolean, name: string) => void): Promise<void> {
  const random = new SeededRandom(seed);
  const certificates = await randomCertificates(random, certificateCount);
  const verifications = Array.from({ length: verificationCount }, () => verificationOf(random, certificates));
  const expected = await verifyWithGo(
    certificates.map(({ x509 }) => x509.raw),
    verifications,
  );
  let differing = 0;
  let trusted = 0;
  for (const [i, verification] of verifications.entries()) {
    const go = expected[i] as VerifyResult;
    const ours = verify(certificates, verification);
    if (go.chain === "") trusted++;
    if ((ours.chain === "") === (go.chain === "") && (ours.host === "") === (go.host === "")) continue;
    if (++differing > differencesShown) continue;
    const pems = [...verification.sent, ...verification.trusted].map((at) =>
      certificates[at]?.x509.toString(),
    );
    const both = `${JSON.stringify(ours)}; Go says ${JSON.stringify(go)}`;
    report(false, `chains: ${JSON.stringify(verification)}: ${both}\n${pems.join("")}`);
  }
  // The comparison would prove little if almost no chain were trusted.
  const isMeaningful = trusted > verificationCount / 20;
  const counts = `${verificationCount - differing} of ${verificationCount}, ${trusted} of them trusted`;
  report(differing === 0 && isMeaningful, `chains: Go's crypto/x509 agrees on ${counts}, seed ${seed}`);
}

function verify(certificates: readonly Certificate[], verification: Verification): VerifyResult {
  const at = (index: number): Certificate => certificates[index] as Certificate;
  const [own, ...cas] = verification.sent.map(at) as [Certificate, ...Certificate[]];
  const { usage, timeMs: nowMs, host } = verification;
  const trusted = verification.trusted.map(at);
  return {
    chain: chainError({ sent: [own, ...cas], trusted, usage, nowMs }) ?? "",
    host: isValidFor(own, host) ? "" : "not good for it",
  };
}

/** Builds a chain by following issuers from a random certificate, and adds some unrelated certificates. */
function verificationOf(random: SeededRandom, certificates: readonly Certificate[]): Verification {
  const path = [random.below(certificates.length)];
  for (let length = random.below(4); length >= 0; length--) {
    const { issuer } = certificates[path.at(-1) as number] as Certificate;
    const issuers = [...certificates.keys()].filter((at) => certificates[at]?.subject === issuer);
    if (issuers.length > 0) path.push(pick(random, issuers));
  }
  const others = (): readonly number[] =>
    Array.from({ length: random.below(3) }, () => random.below(certificates.length));
  return {
    sent: [...path.slice(0, -1), ...others()],
    trusted: [...path.slice(-1), ...others()],
    usage: pick(random, ["clientAuth", "serverAuth"]),
    host: pick(random, verifiedHosts),
    timeMs: Date.now() + (oneIn(random, 10) ? 5 * dayMs : 0),
  };
}

export async function verifyWithGo(
  certificates: readonly Buffer[],
  verifications: readonly Verification[],
): Promise<readonly VerifyResult[]> {
  const child = spawn(await toolPath("verify-certificates"), { stdio: ["pipe", "pipe", "inherit"] });
  const ders = certificates.map((der) => der.toString("base64"));
  child.stdin.end(JSON.stringify({ certificates: ders, questions: verifications }));
  return JSON.parse(await text(child.stdout)) as readonly VerifyResult[];
}
