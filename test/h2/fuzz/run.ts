// A coverage-guided fuzzer for HTTP/2 frames, HPACK and gRPC messages. It replays the committed corpus and the inputs
// that earlier runs found, and then mutates both. Inputs that add coverage are cached for the next run on this machine.
// Merging rewrites corpus.txt with a minimized set of inputs that has the same coverage. An input that violates an
// invariant is printed in full; add it to the corpus together with the fix.
import { SeededRandom } from "../../../node/lib/random.ts";
import type { Report } from "../main.ts";
import { corpusFile, findsFile, keepFinds, readInputs, writeCorpus } from "./corpus.ts";
import { Coverage } from "./coverage.ts";
import { generate, mutate, split } from "./inputs.ts";
import { assertSame, feed } from "./target.ts";

/** Reading the coverage costs as much as running many inputs, so inputs run in batches. */
const batchInputs = 64;
const groupInputs = 8;

export interface FuzzOptions {
  readonly seconds: number;
  /** Whether to merge the inputs found into the committed corpus. */
  readonly isMerging: boolean;
}

export async function runFuzz(report: Report, { seconds, isMerging }: FuzzOptions): Promise<void> {
  const seed = Number(process.env["FUZZ_SEED"] ?? Date.now() % 2 ** 32);
  const random = new SeededRandom(seed);
  const coverage = new Coverage();
  const corpus = readInputs(corpusFile);
  const committed = corpus.length;
  let inputs = 0;
  let failure: string | undefined;
  const check = async (input: Uint8Array): Promise<void> => {
    inputs += 1;
    try {
      assertSame(await feed([input]), await feed(split(random, input)));
    } catch (error) {
      failure ??= `${error instanceof Error ? error.stack : error}\nseed ${seed}, input ${Buffer.from(input).toString("hex")}`;
    }
  };
  const keepIfNew = async (input: Buffer): Promise<void> => {
    await check(input);
    const ranges = coverage.newRanges();
    if (ranges.length === 0) return;
    coverage.markSeen(ranges);
    corpus.push(input);
  };
  for (const input of corpus) await check(input);
  coverage.markSeen(coverage.newRanges());
  report(`fuzz: the corpus of ${committed} inputs`, failure);

  failure = undefined;
  for (const input of readInputs(findsFile)) await keepIfNew(input);
  const kept = corpus.length - committed;
  if (kept > 0 || failure !== undefined) report(`fuzz: ${kept} inputs that earlier runs found`, failure);

  failure = undefined;
  const endMs = performance.now() + seconds * 1000;
  while (performance.now() < endMs && failure === undefined) {
    const batch = Array.from({ length: batchInputs }, () => next(random, corpus));
    for (const input of batch) await check(input);
    if (coverage.newRanges().length === 0) continue;
    for (let offset = 0; offset < batch.length; offset += groupInputs) {
      const group = batch.slice(offset, offset + groupInputs);
      for (const input of group) await check(input);
      if (coverage.newRanges().length === 0) continue;
      for (const input of group) await keepIfNew(input);
    }
  }
  if (isMerging && failure === undefined) writeCorpus(await minimizeCorpus(corpus, coverage));
  else keepFinds(corpus.slice(committed));
  coverage.stop();
  console.log(
    `     ${inputs} inputs, ${coverage.size} code ranges, ${corpus.length - committed - kept} inputs found, seed ${seed}`,
  );
  report(`fuzz: ${seconds} s of mutated inputs`, failure);
}

function next(random: SeededRandom, corpus: readonly Buffer[]): Buffer {
  if (corpus.length === 0 || random.below(4) === 0) return generate(random);
  const pick = (): Buffer => corpus[random.below(corpus.length)] as Buffer;
  return mutate(random, pick(), pick());
}

/**
 * Minimizes the corpus without losing coverage: greedily picks the input that adds the most, and the shorter one on a
 * tie.
 */
async function minimizeCorpus(corpus: readonly Buffer[], coverage: Coverage): Promise<Buffer[]> {
  const left: { readonly input: Buffer; ranges: readonly string[] }[] = [];
  coverage.ranges();
  for (const input of corpus) {
    await feed([input]);
    await feed([...input].map((byte) => Uint8Array.of(byte)));
    left.push({ input, ranges: coverage.ranges() });
  }
  const reached = new Set<string>();
  const chosen: Buffer[] = [];
  for (;;) {
    for (const entry of left) entry.ranges = entry.ranges.filter((range) => !reached.has(range));
    left.sort((a, b) => b.ranges.length - a.ranges.length || a.input.length - b.input.length);
    const best = left.shift();
    if (best === undefined || best.ranges.length === 0) return chosen;
    chosen.push(best.input);
    for (const range of best.ranges) reached.add(range);
  }
}
