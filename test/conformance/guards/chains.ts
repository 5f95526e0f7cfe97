// Random certificates, held against Go's own crypto/x509: who is trusted for what, and for which hosts.
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { SeededRandom } from "../../../node/lib/random.ts";
import type { Certificate } from "../../../node/network/tls/go/certificate.ts";
import { chainRefusal, type Usage } from "../../../node/network/tls/go/chain.ts";
import { isGoodFor } from "../../../node/network/tls/go/host-name.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { hostNames, oneIn, pick, randomCertificates } from "./random-certificates.ts";

const certificateCount = 150;
const questionCount = 3_000;
const dayMs = 24 * 3_600_000;
const differencesShown = 3;
const askedHosts = [
  ...hostNames,
  ...["0:0::1", "[::1]", "::ffff:10.0.0.1", "b.example", "c.a.example", "a.example.", ""],
];

/** Certificates by their places in the list. */
export interface Question {
  readonly sent: readonly number[];
  readonly trusted: readonly number[];
  readonly usage: Usage;
  readonly host: string;
  readonly timeMs: number;
}

/** Empty for yes. */
export interface Judgement {
  readonly chain: string;
  readonly host: string;
}

export async function runChains(seed: number, report: (ok: boolean, name: string) => void): Promise<void> {
  const random = new SeededRandom(seed);
  const certificates = await randomCertificates(random, certificateCount);
  const questions = Array.from({ length: questionCount }, () => questionOf(random, certificates));
  const expected = await judgedByGo(
    certificates.map(({ x509 }) => x509.raw),
    questions,
  );
  let differing = 0;
  let trusted = 0;
  for (const [i, question] of questions.entries()) {
    const go = expected[i] as Judgement;
    const ours = judged(certificates, question);
    if (go.chain === "") trusted++;
    if ((ours.chain === "") === (go.chain === "") && (ours.host === "") === (go.host === "")) continue;
    if (++differing > differencesShown) continue;
    const pems = [...question.sent, ...question.trusted].map((at) => certificates[at]?.x509.toString());
    const both = `${JSON.stringify(ours)}; Go says ${JSON.stringify(go)}`;
    report(false, `chains: ${JSON.stringify(question)}: ${both}\n${pems.join("")}`);
  }
  // A test in which almost nobody is trusted would say little.
  const isTelling = trusted > questionCount / 20;
  const counts = `${questionCount - differing} of ${questionCount}, ${trusted} of them trusted`;
  report(differing === 0 && isTelling, `chains: Go's crypto/x509 agrees on ${counts}, seed ${seed}`);
}

function judged(certificates: readonly Certificate[], question: Question): Judgement {
  const at = (place: number): Certificate => certificates[place] as Certificate;
  const [own, ...authorities] = question.sent.map(at) as [Certificate, ...Certificate[]];
  const { usage, timeMs: nowMs, host } = question;
  const trusted = question.trusted.map(at);
  return {
    chain: chainRefusal({ sent: [own, ...authorities], trusted, usage, nowMs }) ?? "",
    host: isGoodFor(own, host) ? "" : "not good for it",
  };
}

/** A way up from one of them, as far as it goes, and some that have nothing to do with it. */
function questionOf(random: SeededRandom, certificates: readonly Certificate[]): Question {
  const way = [random.below(certificates.length)];
  for (let length = random.below(4); length >= 0; length--) {
    const { issuer } = certificates[way.at(-1) as number] as Certificate;
    const issuers = [...certificates.keys()].filter((at) => certificates[at]?.subject === issuer);
    if (issuers.length > 0) way.push(pick(random, issuers));
  }
  const others = (): readonly number[] =>
    Array.from({ length: random.below(3) }, () => random.below(certificates.length));
  return {
    sent: [...way.slice(0, -1), ...others()],
    trusted: [...way.slice(-1), ...others()],
    usage: pick(random, ["clientAuth", "serverAuth"]),
    host: pick(random, askedHosts),
    timeMs: Date.now() + (oneIn(random, 10) ? 5 * dayMs : 0),
  };
}

export async function judgedByGo(
  certificates: readonly Buffer[],
  questions: readonly Question[],
): Promise<readonly Judgement[]> {
  const child = spawn(await toolPath("verify-certificates"), { stdio: ["pipe", "pipe", "inherit"] });
  const ders = certificates.map((der) => der.toString("base64"));
  child.stdin.end(JSON.stringify({ certificates: ders, questions }));
  return JSON.parse(await text(child.stdout)) as readonly Judgement[];
}
