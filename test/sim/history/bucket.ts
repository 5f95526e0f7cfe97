// The folder of one cluster's snapshots, and the backup agent that works on it. The agent chooses and reports with the real
// functions. The rules read the true timeline of each file, which is the ID of its cluster.
import type { Manifest } from "../../../node/tools/snapshot/manifest.ts";
import type { MemberReport } from "../../../node/tools/snapshot/provenance.ts";
import { fileNameOf, ResultError } from "../../../node/tools/snapshot/result.ts";
import { skippedFilesOf, surveyOf } from "../../../node/tools/snapshot/survey.ts";
import { lineageOf } from "../../../node/tools/snapshot/timelines.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import { MemoryFolder } from "./folder.ts";

export interface StoredFile {
  readonly name: string;
  readonly clusterId: string;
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
  readonly revision: number;
  readonly reports: readonly MemberReport[];
}

function flagOf({ args = [] }: Command, name: string): string | undefined {
  return args.find((arg) => arg.startsWith(`--${name}=`))?.slice(name.length + 3);
}

export function listIn({ env = [] }: Command, variable: string): readonly string[] | undefined {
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

export interface Reading {
  readonly output: Output;
  /** Set if the file could be restored. */
  readonly file?: StoredFile;
  /** With --latest, the timeline that the agent has named, and the true one. */
  readonly tip?: { readonly id: string | undefined; readonly clusterId: string | undefined };
}

export class Bucket {
  /** By name, oldest first. */
  readonly files = new Map<string, StoredFile>();
  readonly folder = new MemoryFolder();
  /** For each restored cluster, the clusters whose place it has truly taken, directly or not. */
  readonly replaced = new Map<string, ReadonlySet<string>>();
  /** For each restored cluster, the files whose state its data has passed through, oldest first. */
  readonly pasts = new Map<string, readonly StoredFile[]>();
  /** For each cluster that never formed but has left a record, the cluster that was stopped for it. */
  readonly abandoned = new Map<string, string>();
  /** Whether a restore may write: its record, and the mark of a damaged file. */
  mayMark = true;
  isDown = false;
  /** The abandoned clusters after which the stopped one, or one that has replaced it, has left a trace. */
  readonly #refuted = new Set<string>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The clusters that have left a trace, and whose place no other such cluster has taken. */
  get tips(): readonly string[] {
    const traces = [...this.files.values(), ...this.folder.restores].map(({ clusterId = "" }) => clusterId);
    const present = [...new Set(traces)].filter((id) => !this.#refuted.has(id));
    return present.filter((id) => !present.some((other) => this.replaced.get(other)?.has(id)));
  }

  /** Call this when a cluster leaves a trace. */
  refuteAbandoned(clusterId: string): void {
    for (const [id, stoppedId] of this.abandoned)
      if (stoppedId === clusterId || this.replaced.get(clusterId)?.has(stoppedId)) this.#refuted.add(id);
  }

  /** Returns the stored files that the cluster's data has passed through, oldest first. */
  pastOf(clusterId: string): readonly StoredFile[] {
    const inherited = this.pasts.get(clusterId) ?? [];
    const own = [...this.files.values()].filter((file) => file.clusterId === clusterId);
    return [...inherited.filter(({ name }) => this.files.has(name)), ...own];
  }

  manifestOf({ name }: StoredFile): Manifest {
    return this.folder.manifests.get(name) as Manifest;
  }

  delete(name: string): void {
    this.files.delete(name);
    this.folder.manifests.delete(name);
  }

  upload(command: Command, source: Source | undefined): Output {
    const clusterId = source?.reports[0]?.clusterId;
    if (source === undefined || clusterId === undefined) return { error: "no member can give a snapshot" };
    const name = fileNameOf(command.args?.[2] ?? "");
    const upload = {
      ...source,
      cluster: "default/c",
      declared: listIn(command, "ETCDLIKE_LINEAGE"),
      nowMs: this.#nowMs(),
    };
    if (!this.folder.manifests.has(name)) this.refuteAbandoned(clusterId);
    const manifest = this.folder.manifests.get(name) ?? this.folder.upload(name, upload);
    this.files.getOrInsert(name, { name, clusterId, isDamaged: false });
    return {
      artifact: { sizeBytes: 1, sha256: manifest.sha256 },
      clusterId: manifest.clusterId,
      lineage: lineageOf(manifest),
      verification: verificationOf(manifest),
      ...surveyOf(this.folder.list(), name),
    };
  }

  /** Runs `snapshot verify` or `snapshot bootstrap`. */
  read(command: Command): Reading {
    const isBootstrap = command.args?.[1] === "bootstrap";
    const isEmpty = this.files.size + this.folder.restores.length === 0;
    if (isBootstrap && command.args?.includes("--allow-empty") && isEmpty)
      return { output: { restored: false, reason: "NoBackup" } };
    const latest = command.args?.includes("--latest") ? this.#latest(command) : undefined;
    if (latest !== undefined && "error" in latest) return { output: latest };
    const name = latest?.chosen.name ?? fileNameOf(command.args?.[2] ?? "");
    const file = this.files.get(name);
    if (file === undefined) return { output: { error: `there is no artifact at ${name}`, damaged: [name] } };
    const artifact = { uri: `s3://backups/c/${name}`, ...(latest && { name }) };
    if (!file.isDamaged) {
      const manifest = this.manifestOf(file);
      const skipped = latest && skippedFilesOf(this.folder.list(), latest, {}).skipped;
      const details = isBootstrap
        ? { lineage: lineageOf(manifest), ...(!this.mayMark && { recordError: "access denied" }) }
        : { verification: verificationOf(manifest) };
      const tip = latest && { id: latest.tip, clusterId: this.tips.find((id) => id === latest.tip) };
      return { file, ...(tip && { tip }), output: { artifact, ...details, ...skipped } };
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
    if (isMarked) this.mark(file);
  }

  mark(file: StoredFile): void {
    const verifiedAt = new Date(this.#nowMs()).toISOString();
    this.folder.manifests.set(file.name, { ...this.manifestOf(file), verified: false, verifiedAt });
  }

  #latest(command: Command) {
    const filter = filterOf(command);
    const isAmbiguous = filter.timeline === undefined && this.tips.length > 1;
    try {
      const latest = this.folder.latest(filter);
      if (isAmbiguous) throw new Violation(`safety: latest chooses ${latest.chosen.name} among ${this.tips}`);
      return latest;
    } catch (error) {
      if (error instanceof Violation || !(error instanceof Error)) throw error;
      if (error instanceof ResultError && filter.timeline === undefined && !isAmbiguous)
        throw new Violation(`liveness: one timeline is taken for several: ${error.message}`);
      return { error: error.message, ...(error instanceof ResultError && error.fields) };
    }
  }
}

function verificationOf({ revision, totalKeys, sha256 }: Manifest) {
  return { isSound: true, sizeBytes: 1, sha256, revision, totalKeys, hash: 9, storageVersion: "3.6.0" };
}
