// Tests `snapshot salvage` on directories that a real kube-apiserver has filled.
//
// The corpus holds copies of a member's directory at many moments (history.ts). A trial damages one copy (damages.ts), and
// compares what a real etcd serves from the salvage's result with what the undamaged member served (judge.ts). The readers
// of bbolt, LMDB and etcd's records in this folder must share no code with the product, so that they cannot share its bugs.
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { MemberKind } from "../../tools/member.ts";
import { backends } from "./backends.ts";
import { checkCorpus } from "./check-corpus.ts";
import { momentDirsIn } from "./corpus.ts";
import { createCorpus } from "./create-corpus.ts";
import { damageKinds } from "./damages.ts";
import { figuresOf } from "./figures.ts";
import { range } from "./files.ts";
import { runTrials } from "./pool.ts";
import { kindOfTrial, type Outcome, type Trial } from "./trial.ts";

export interface KubernetesSweepOptions {
  readonly backend: MemberKind;
  readonly scratch: string;
  /** The corpus is created here if it is missing. By default, a temporary one is created. */
  readonly corpusDir: string | undefined;
  /** If set, the files of each trial are kept in the subdirectory BACKEND-NUMBER. */
  readonly keepDir: string | undefined;
  readonly seed: number;
  readonly jobCount: number;
  readonly isChosen: (number: number, kind: string) => boolean;
  readonly onOutcome: (outcome: string) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** Returns the figures as text. */
export async function sweepKubernetes(options: KubernetesSweepOptions): Promise<string> {
  const { scratch, seed, jobCount, keepDir, onOutcome, onFailure } = options;
  const backend = backends[options.backend];
  const dir = join(options.corpusDir ?? join(scratch, "corpus"), backend.kind);
  if (!existsSync(dir)) await createCorpus({ backend, dir, scratch, seed });
  const corpus = checkCorpus(backend, dir);
  const outcomes: Outcome[] = [];
  const flagsOf = ({ number }: Trial) =>
    `kubernetes --backend ${backend.kind} --seed ${seed} --only ${number}`;
  await runTrials(trialsOf(momentDirsIn(dir), options), {
    jobCount,
    onOutcome(trial, outcome) {
      const { description, failures } = outcome;
      outcomes.push(outcome);
      if (keepDir !== undefined) console.log(`${trial.dir}: ${description}`);
      if (failures.length === 0) onOutcome(`kubernetes on ${backend.kind}: passed`);
      else onFailure(`${flagsOf(trial)}: ${description}`, failures.join("; "));
    },
    onDeath: (trial, error) => onFailure(`${flagsOf(trial)}: rule (e)`, error),
  });
  return `\nkube-apiserver on ${backend.kind}: ${corpus}.\n\n${figuresOf(outcomes)}\n`;
}

function trialsOf(momentDirs: readonly string[], options: KubernetesSweepOptions): Trial[] {
  const { backend, seed, scratch, keepDir, isChosen } = options;
  return range(0, momentDirs.length * damageKinds.length)
    .filter((number) => isChosen(number, kindOfTrial(number).name))
    .map((number) => ({
      backend,
      momentDir: momentDirs[Math.floor(number / damageKinds.length)] as string,
      seed,
      number,
      dir: join(keepDir ?? scratch, `${backend}-${number}`),
      keepsFiles: keepDir !== undefined,
    }));
}
