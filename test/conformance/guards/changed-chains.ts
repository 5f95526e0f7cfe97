// Compares our verdicts on the chains of chain-topics.ts with those of Go's crypto/x509. We must never accept a chain
// that Go rejects, and may reject one that Go accepts only in the topics that give a reason.
import { SeededRandom } from "../../../node/lib/random.ts";
import { type Certificate, readCertificate } from "../../../node/network/tls/go/certificate.ts";
import { chainError } from "../../../node/network/tls/go/chain.ts";
import { hostNameError } from "../../../node/network/tls/go/host-name.ts";
import { type Draft, draftChain, draftsNowMs, signed } from "../../../node/network/tls/testing/drafts.ts";
import { type ChainSetup, type Topic, topics } from "./chain-topics.ts";
import { type Verification, type VerifyResult, verifyWithGo } from "./chains.ts";
import { pick } from "./random-certificates.ts";

type Report = (ok: boolean, name: string) => void;

const differencesShown = 3;

/** Go must give each of these reasons at least once, or the generated chains miss a kind of fault. */
const reasonsExpected = [
  ...[
    "is after",
    "is before",
    "unhandled critical extension",
    "not authorized to sign other",
    "too many intermediates",
  ],
  ...[
    "parent certificate cannot sign",
    "incompatible key usage",
    "invalid policies",
    "signature check attempts limit",
  ],
  ...[
    "DNS name .* not permitted",
    "DNS name .* excluded",
    "IP address .* not permitted",
    "IP address .* excluded",
  ],
  ...["email address .* constraint", "URI .* constraint", "cannot parse dnsName", "cannot parse rfc822Name"],
  ...[
    "insecure algorithm .*SHA1",
    "insecure algorithm MD5",
    "algorithm unimplemented",
    "verification (failure|error)",
  ],
  ...[
    "duplicate extension",
    "SAN .* is malformed",
    "cannot parse URI",
    "cannot parse IP address",
    "marked critical",
  ],
  ...[
    "malformed UTCTime",
    "negative serial",
    "invalid RDNSequence",
    "unsupported elliptic curve",
    "RSA key is too large",
  ],
  ...["certificate is valid for", "doesn't contain any IP SANs"],
];

export async function runChangedChains(seed: number, report: Report): Promise<void> {
  const random = new SeededRandom(seed);
  const reasons = new Set<string>();
  for (const topic of topics) {
    const certificates: Buffer[] = [];
    const verifications = Array.from({ length: topic.chainCount }, () =>
      verificationOf(topic, random, certificates),
    );
    const expected = await verifyWithGo(certificates, verifications);
    for (const { chain, host } of expected) reasons.add(chain).add(host);
    compare({ topic, certificates, verifications, expected }, (ok, text) =>
      report(ok, `${text}, seed ${seed}`),
    );
  }
  const seen = [...reasons].join("\n");
  const missing = reasonsExpected.filter((reason) => !new RegExp(reason).test(seen));
  report(
    missing.length === 0,
    `chains: Go rejects for every expected reason (missing: ${missing.join(", ") || "none"})`,
  );
}

/** Appends the certificates of the question to `certificates`. */
function verificationOf(topic: Topic, random: SeededRandom, certificates: Buffer[]): Verification {
  const chain = draftChain(pick(random, [1, 2, 2, 3, 3, 3, 4, 5]));
  const setup: ChainSetup = { chain, alsoSent: [], alsoTrusted: [], host: "a.example" };
  topic.change(setup, random);
  const indexes = new Map<Draft, number>();
  const indexOf = (draft: Draft): number => {
    const damage = setup.damage?.draft === draft ? setup.damage.apply : undefined;
    if (!indexes.has(draft)) indexes.set(draft, certificates.push(signed(draft, damage)) - 1);
    return indexes.get(draft) as number;
  };
  return {
    sent: [...chain.slice(0, 1), ...setup.alsoSent, ...chain.slice(1, -1)].map(indexOf),
    trusted: [...chain.slice(-1), ...setup.alsoTrusted].map(indexOf),
    usage: pick(random, ["clientAuth", "serverAuth"]),
    host: setup.host,
    timeMs: draftsNowMs,
  };
}

interface Batch {
  readonly topic: Topic;
  readonly certificates: readonly Buffer[];
  readonly verifications: readonly Verification[];
  readonly expected: readonly VerifyResult[];
}

function compare({ topic, certificates, verifications, expected }: Batch, report: Report): void {
  const counts = { accepted: 0, rejected: 0, stricter: 0, wrong: 0 };
  for (const [i, verification] of verifications.entries()) {
    const go = expected[i] as VerifyResult;
    const ours = verify(certificates, verification);
    const outcome = outcomeOf(topic, { ours, go });
    counts[outcome]++;
    if (outcome !== "wrong" || counts.wrong > differencesShown) continue;
    const shown = [...verification.sent, ...verification.trusted].map((at) =>
      certificates[at]?.toString("base64"),
    );
    const both = `${JSON.stringify(ours)}; Go says ${JSON.stringify(go)}`;
    report(false, `chains: ${topic.name}: ${JSON.stringify(verification)}: ${both}\n${shown.join("\n")}\n`);
  }
  const { accepted, rejected, stricter, wrong } = counts;
  const isMeaningful =
    Math.min(accepted, rejected) >= verifications.length / 20 && stricter < verifications.length / 2;
  const onlyWe = stricter === 0 ? "" : `, only we reject ${stricter} (${topic.stricter})`;
  const summary = `both accept ${accepted}, both reject ${rejected}${onlyWe}, ${wrong} wrong`;
  report(wrong === 0 && isMeaningful, `chains: ${topic.name}: ${summary}`);
}

function outcomeOf(
  topic: Topic,
  { ours, go }: { readonly ours: VerifyResult | Error; readonly go: VerifyResult },
): "accepted" | "rejected" | "stricter" | "wrong" {
  if (ours instanceof Error) return "wrong";
  if (ours.chain !== "") {
    if (go.chain !== "") return "rejected";
    return topic.stricter === undefined ? "wrong" : "stricter";
  }
  if (go.chain !== "" || (ours.host === "") !== (go.host === "")) return "wrong";
  // A chain may be valid for client authentication and still fail on the host name.
  return go.host !== "" && topic.name === "host names" ? "rejected" : "accepted";
}

/** Reading a certificate may throw. Verifying one must not, so such an error is returned as a fault. */
function verify(certificates: readonly Buffer[], verification: Verification): VerifyResult | Error {
  const read = (indexes: readonly number[]): Certificate[] =>
    indexes.map((at) => readCertificate(certificates[at] as Buffer));
  let isRead = false;
  try {
    const sent = read(verification.sent) as [Certificate, ...Certificate[]];
    const trusted = read(verification.trusted);
    isRead = true;
    return {
      chain: chainError({ sent, trusted, usage: verification.usage, nowMs: verification.timeMs }) ?? "",
      host: hostNameError(sent[0], verification.host) ?? "",
    };
  } catch (error) {
    return isRead ? Object.assign(new Error(), { threw: String(error) }) : { chain: String(error), host: "" };
  }
}
