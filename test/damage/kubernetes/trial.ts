// One trial: damages the directory of one moment, salvages it, and judges the result. The corpus, the seed and the trial's
// number determine the damage.
import { mkdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { type Random, SeededRandom } from "../../../node/lib/random.ts";
import type { MemberKind } from "../../tools/member.ts";
import { backends, walDir } from "./backends.ts";
import { type Moment, readMoment, writeTruth } from "./corpus.ts";
import { type Damage, type DamageKind, damage, damageKinds } from "./damages.ts";
import { writeDataDir, writeSparse } from "./files.ts";
import { judge, type UnreportedKey, type Verdict } from "./judge.ts";
import { type Salvage, salvage } from "./salvage.ts";
import { withMember } from "./served-state.ts";
import type { Staleness } from "./stale-pages.ts";

export interface Trial {
  readonly backend: MemberKind;
  readonly momentDir: string;
  readonly seed: number;
  readonly number: number;
  /** The directory for the damaged files and the results. */
  readonly dir: string;
  readonly keepsFiles: boolean;
}

export type Source = "with the WAL" | "without a WAL" | "as a bare file";
export type EtcdStart =
  | "starts"
  | "panics with `multiple references`"
  | "panics with another error of `freepages`"
  | "fails otherwise";

export interface Outcome extends Omit<Salvage, "attempts"> {
  readonly description: string;
  readonly kind: string;
  readonly source: Source;
  readonly staleness: Staleness | undefined;
  /** The behavior of a real etcd on the damaged directory. It is only tried for stale pages with a WAL. */
  readonly etcdStart: EtcdStart | undefined;
  /** A verdict for each result that etcd serves. */
  readonly verdicts: readonly Verdict[];
  /** True if the command crashed or failed, or if etcd does not serve a result. */
  readonly hasError: boolean;
  /** The broken rules. */
  readonly failures: readonly string[];
}

type Judgement = Omit<Outcome, "description" | "kind" | "source" | "staleness" | "etcdStart">;

/** Consecutive trials go through all kinds of damage at one moment. */
export function kindOfTrial(number: number): DamageKind {
  return damageKinds[number % damageKinds.length] as DamageKind;
}

export async function runTrial(trial: Trial): Promise<Outcome> {
  const random = new SeededRandom(trial.seed * 1_000_003 + trial.number);
  const moment = readMoment(backends[trial.backend], trial.momentDir);
  const kind = kindOfTrial(trial.number);
  const source = chooseSource(trial.backend, random);
  const damaged = damage(kind, moment, random);
  rmSync(trial.dir, { recursive: true, force: true });
  mkdirSync(trial.dir, { recursive: true });
  try {
    if (trial.keepsFiles) writeTruth(trial.dir, moment.truth);
    const path = writeSource(join(trial.dir, "damaged"), source, moment, damaged);
    const judgement = await salvage({ source: path, dir: trial.dir }).then(
      (salvaged) => judgeSalvage(salvaged, { moment, kind, source, damaged }),
      crashJudgement,
    );
    const triesEtcd =
      trial.backend === "etcd" && damaged.staleness !== undefined && source === "with the WAL";
    const when = `moment ${basename(trial.momentDir)} (${moment.truth.occasion})`;
    return {
      description: `${kind.name}, ${source}, ${when}: ${damaged.details}`,
      kind: kind.name,
      source,
      staleness: damaged.staleness,
      etcdStart: triesEtcd ? await tryEtcd(join(trial.dir, "unrepaired"), moment, damaged) : undefined,
      ...judgement,
    };
  } finally {
    if (!trial.keepsFiles) rmSync(trial.dir, { recursive: true, force: true });
  }
}

/** Three trials in four have the WAL. Only etcd's file is accepted without its directory. */
function chooseSource(backend: MemberKind, random: Random): Source {
  const eighth = random.below(8);
  if (eighth >= 2) return "with the WAL";
  return eighth === 0 && backend === "etcd" ? "as a bare file" : "without a WAL";
}

/** Returns the path to give to the command. */
function writeSource(dir: string, source: Source, moment: Moment, { store }: Damage): string {
  if (source === "as a bare file") {
    writeSparse(join(dir, "db"), store);
    return join(dir, "db");
  }
  const kept = [...moment.files].filter(([path]) => source === "with the WAL" || !path.startsWith(walDir));
  writeDataDir(dir, new Map(kept).set(moment.storePath, store));
  return dir;
}

interface Setting {
  readonly moment: Moment;
  readonly kind: DamageKind;
  readonly source: Source;
  readonly damaged: Damage;
}

function judgeSalvage({ attempts, ...rest }: Salvage, { moment, kind, source, damaged }: Setting): Judgement {
  const given = { truth: moment.truth, damagedStore: damaged.store.bytes, hasWal: source === "with the WAL" };
  const verdicts = attempts.flatMap((attempt) => (attempt.ok ? [judge({ ...given, ...attempt })] : []));
  const errors = attempts.flatMap((attempt) => (attempt.ok ? [] : [attempt.error]));
  const failures = kind.isMeasuredOnly === true ? [] : [...errors, ...verdicts.flatMap(failuresOf)];
  return { ...rest, verdicts, hasError: errors.length > 0, failures };
}

function crashJudgement(error: unknown): Judgement {
  const failures = [`rule (e): the command crashed: ${error instanceof Error ? error.stack : error}`];
  return { hasCandidates: false, needsRootPassword: false, verdicts: [], hasError: true, failures };
}

function failuresOf({ isSilentlyWrong, unreported }: Verdict): string[] {
  const groups = new Map<string, UnreportedKey[]>();
  for (const one of unreported) {
    const name = `rule (${one.rule}): unreported, ${one.fault}`;
    groups.set(name, [...(groups.get(name) ?? []), one]);
  }
  return [
    ...(isSilentlyWrong ? ["rule (a): no loss is reported, but the keys or leases are not the truth"] : []),
    ...[...groups].map(([name, keys]) => `${name}: ${keys.length}, such as ${JSON.stringify(keys[0]?.key)}`),
  ];
}

async function tryEtcd(dir: string, moment: Moment, damaged: Damage): Promise<EtcdStart> {
  try {
    return await withMember<EtcdStart>(
      "etcd",
      writeSource(dir, "with the WAL", moment, damaged),
      async () => "starts",
    );
  } catch (error) {
    const log = String(error);
    if (log.includes("multiple references")) return "panics with `multiple references`";
    return log.includes("panic: freepages") ? "panics with another error of `freepages`" : "fails otherwise";
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
