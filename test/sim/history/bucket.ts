// The folder of one cluster's snapshots, and the backup agent that works on it. The agent chooses and reports with the real
// functions. Each file also has the number of its true history, which only the rules read.
import { createHash } from "node:crypto";
import type { Folder } from "../../../node/tools/snapshot/catalog.ts";
import { latestVerified } from "../../../node/tools/snapshot/latest.ts";
import type { Manifest } from "../../../node/tools/snapshot/manifest.ts";
import { type MemberReport, provenanceOf } from "../../../node/tools/snapshot/provenance.ts";
import { fileNameOf, ResultError } from "../../../node/tools/snapshot/result.ts";
import { skippedFilesOf, surveyOf } from "../../../node/tools/snapshot/survey.ts";
import { lineageOf } from "../../../node/tools/snapshot/timelines.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";

export interface StoredFile {
  manifest: Manifest;
  readonly history: number;
  isDamaged: boolean;
  /** When a check first read the damaged bytes. */
  foundDamagedMs?: number;
}

export interface Command {
  readonly args?: readonly string[];
  readonly env?: readonly { readonly name: string; readonly value?: string }[];
}

export type Output = { readonly error?: string; readonly [field: string]: unknown };

/** The cluster that an upload reaches. */
export interface Source {
  readonly history: number;
  readonly revision: number;
  readonly reports: readonly MemberReport[];
}

function flagOf({ args = [] }: Command, name: string): string | undefined {
  return args.find((arg) => arg.startsWith(`--${name}=`))?.slice(name.length + 3);
}

function listIn({ env = [] }: Command, variable: string): readonly string[] | undefined {
  return env.find(({ name }) => name === variable)?.value?.split(",");
}

function filterOf(command: Command) {
  return {
    cluster: flagOf(command, "cluster"),
    timeline: flagOf(command, "timeline") ?? flagOf(command, "history"),
    skipped: listIn(command, "ETCDLIKE_SKIP_DAMAGED") ?? [],
  };
}

/** Returns the revision at which the command starts a cluster whose data has the revision `restored`. */
export function raisedRevisionOf(command: Command, restored: number): number {
  const start = Number(listIn(command, "ETCDLIKE_START_REVISION")?.[0] ?? 0);
  return restored < start ? start : restored + Number(flagOf(command, "bump-revision"));
}

export class Bucket {
  /** By name, oldest first. */
  readonly files = new Map<string, StoredFile>();
  /** Whether a restore may mark a damaged file in its manifest. */
  mayMark = true;
  isDown = false;
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get histories(): ReadonlySet<number> {
    return new Set([...this.files.values()].map(({ history }) => history));
  }

  upload(command: Command, source: Source | undefined): Output {
    const clusterId = source?.reports[0]?.clusterId;
    if (source === undefined || clusterId === undefined) return { error: "no member can give a snapshot" };
    const name = fileNameOf(command.args?.[2] ?? "");
    const { history, revision, reports } = source;
    const manifest = this.files.get(name)?.manifest ?? {
      ...provenanceOf(clusterId, reports, listIn(command, "ETCDLIKE_LINEAGE")),
      cluster: "default/c",
      takenAt: new Date(this.#nowMs()).toISOString(),
      sizeBytes: 1,
      sha256: createHash("sha256").update(name).digest("hex"),
      release: "0.6.0",
      revision,
      totalKeys: 1,
      verified: true,
    };
    if (!this.files.has(name)) this.files.set(name, { manifest, history, isDamaged: false });
    return {
      artifact: { sizeBytes: 1, sha256: manifest.sha256 },
      clusterId: manifest.clusterId,
      lineage: lineageOf(manifest),
      verification: verificationOf(manifest),
      ...surveyOf(this.#list(), name),
    };
  }

  /** Runs `snapshot verify` or `snapshot bootstrap`. `file` is set if it could be restored. */
  read(command: Command): { readonly output: Output; readonly file?: StoredFile } {
    const isBootstrap = command.args?.[1] === "bootstrap";
    if (isBootstrap && command.args?.includes("--allow-empty") && this.files.size === 0)
      return { output: { restored: false, reason: "NoBackup" } };
    const name = command.args?.includes("--latest")
      ? this.#latest(command)
      : fileNameOf(command.args?.[2] ?? "");
    if (typeof name !== "string") return { output: name };
    const file = this.files.get(name);
    if (file === undefined) return { output: { error: `there is no artifact at ${name}`, damaged: [name] } };
    const artifact = { uri: `s3://backups/c/${name}`, ...(command.args?.includes("--latest") && { name }) };
    if (!file.isDamaged) {
      const { manifest } = file;
      const latest = "name" in artifact ? latestVerified(this.#list(), filterOf(command)) : undefined;
      const skipped = latest && skippedFilesOf(this.#list(), latest, {}).skipped;
      const details = isBootstrap
        ? { lineage: lineageOf(manifest) }
        : { verification: verificationOf(manifest) };
      return { file, output: { artifact, ...details, ...skipped } };
    }
    this.findDamage(file, this.mayMark);
    const verification = { isSound: false, reason: "DigestDiffers", message: "its SHA-256 differs" };
    return {
      output: {
        damaged: [name],
        ...(isBootstrap ? { error: verification.message } : { artifact, verification }),
      },
    };
  }

  findDamage(file: StoredFile, isMarked: boolean): void {
    file.foundDamagedMs ??= this.#nowMs();
    const verifiedAt = new Date(this.#nowMs()).toISOString();
    if (isMarked) file.manifest = { ...file.manifest, verified: false, verifiedAt };
  }

  #latest(command: Command): string | Output {
    const history = filterOf(command).timeline;
    const isAmbiguous = history === undefined && this.histories.size > 1;
    try {
      const { name } = latestVerified(this.#list(), filterOf(command)).chosen;
      if (isAmbiguous) throw new Violation(`safety: latest chooses ${name} among unrelated histories`);
      return name;
    } catch (error) {
      if (error instanceof Violation || !(error instanceof Error)) throw error;
      if (error instanceof ResultError && history === undefined && !isAmbiguous)
        throw new Violation(`liveness: one history is taken for several: ${error.message}`);
      return { error: error.message, ...(error instanceof ResultError && error.fields) };
    }
  }

  #list(): Folder {
    const snapshots = [...this.files].map(([name, { manifest }]) => ({
      name,
      sizeBytes: 1,
      modifiedMs: 0,
      manifest,
    }));
    return { snapshots, restores: [] };
  }
}

function verificationOf({ revision, totalKeys, sha256 }: Manifest) {
  return { isSound: true, sizeBytes: 1, sha256, revision, totalKeys, hash: 9, storageVersion: "3.6.0" };
}
