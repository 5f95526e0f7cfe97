// The timelines in the simulated storage, as uploads and the restore init container record and read them. It learns of a restore
// only from that container's arguments and variables.
import { posix } from "node:path";
import { type Timeline, TimelineTree } from "../../../node/common/timelines.ts";
import { type Container, variableOf } from "../../../operator/clusters/testing/kubelet.ts";
import type { RestoreRun } from "../../../operator/clusters/testing/pods.ts";
import { releaseMin } from "../../../operator/model/releases.ts";
import type { BackupState, StoredFile } from "./backup-world.ts";

/** What a restore leaves in the data directory, and in the storage. Each upload repeats it. */
type Origin = Pick<Timeline<string>, "ancestors" | "replaces">;

interface StoredTimeline extends Timeline<string> {
  readonly id: string;
  /** The newest snapshot, or the restore's source if there is none. */
  readonly newest: StoredFile;
}

/** An agent of the oldest supported release reports nothing about timelines. */
export function knowsTimelines(container: Pick<Container, "image"> | undefined): boolean {
  return container?.image?.endsWith(`:${releaseMin}`) === false;
}

export class StoredTimelines {
  /** The IDs of the clusters whose restore could not write its record. */
  readonly unrecorded = new Set<string>();
  readonly #state: BackupState;
  readonly #origins = new Map<string, Origin>();
  /** The timelines of each directory, by their IDs. */
  readonly #directories = new Map<string, Map<string, StoredTimeline>>();

  constructor(state: BackupState) {
    this.#state = state;
  }

  ancestorsOf(id: string): readonly string[] {
    return this.#origins.get(id)?.ancestors ?? [];
  }

  /** Records an upload, and returns the fields of its result. */
  add(location: string, file: StoredFile): object {
    const [dir, id] = [posix.dirname(location), file.timeline];
    this.#record(dir, id, file, [file.revision]);
    const others = this.#treeIn(dir).tips();
    const timelines = others.filter((tip) => tip.id !== id).map(summaryOf);
    return { clusterId: id, lineage: [id, ...this.ancestorsOf(id)], timeline: id, timelines };
  }

  /** Another site runs this cluster again, and uploads a snapshot wherever the timeline has some. */
  goOn(id: string): void {
    for (const timelines of this.#directories.values()) {
      const timeline = timelines.get(id);
      if (timeline !== undefined) timelines.set(id, { ...timeline, end: [...timeline.end, 1] });
    }
  }

  /** Whether a directory has a tip beside the running cluster's that is this timeline, or has replaced it. */
  isKept(id: string | undefined): boolean {
    const tips = [...this.#directories.keys()].flatMap((dir) => this.#treeIn(dir).tips(id ?? ""));
    return tips.some((tip) => tip.id !== this.#state.world.clusterId());
  }

  /** Runs the init container. Returns undefined if it reports nothing that the simulation knows. */
  restore(container: Container): RestoreRun | undefined {
    const { world, files } = this.#state;
    const { args = [] } = container;
    const variable = (name: string) => variableOf(world.api, container, name);
    const stopped = (variable("ETCDLIKE_REPLACES")?.split(",") ?? []).map((timeline) => ({
      timeline,
      end: [Number.POSITIVE_INFINITY],
    }));
    const [, , location = ""] = args;
    const dir = args.includes("--latest") ? location : posix.dirname(location);
    const tips = args.includes("--latest") ? this.#treeIn(dir).tips() : [];
    if (tips.length > 1) return { result: { error: `the location has ${tips.length} timelines` } };
    if (tips.length === 0 && args.includes("--allow-empty"))
      return { result: { restored: false, reason: "NoBackup" } };
    const source = tips[0]?.newest ?? files.get(location);
    if (source === undefined) {
      const record = () => this.#origins.set(world.clusterId(), { ancestors: [], replaces: stopped });
      return { result: { restored: true }, record };
    }
    const backup = {
      takenAt: new Date(source.takenMs).toISOString(),
      revision: source.revision,
      totalKeys: 3,
    };
    if (world.nowMs() - source.takenMs > 1_000 * Number.parseInt(variable("ETCDLIKE_MAX_AGE") ?? "", 10))
      return { result: { error: "the backup is too old", isTooOld: true, backup } };

    const parent = tips[0] ?? this.#treeIn(dir).find(source.timeline);
    const parentId = parent?.id ?? source.timeline;
    const ancestors = [parentId, ...this.ancestorsOf(parentId)];
    const replaces = [{ timeline: parentId, end: parent?.end ?? [] }, ...stopped];
    const isNew = knowsTimelines(container) && variable("ETCDLIKE_RESTORED_CLUSTER") !== undefined;
    const isWritable = !this.#state.has("a restore cannot write its record");
    const record = () => {
      this.#origins.set(world.clusterId(), { ancestors, replaces });
      if (isNew && isWritable) this.#record(dir, world.clusterId(), source, []);
      else this.unrecorded.add(world.clusterId());
    };
    const details = isNew && { backup, ...(!isWritable && { recordError: "Access Denied" }) };
    const artifact = { name: posix.basename(location), uri: location };
    return { result: { restored: true, artifact, lineage: ancestors, ...details }, record };
  }

  #record(dir: string, id: string, newest: StoredFile, end: readonly number[]): void {
    const origin = this.#origins.get(id) ?? { ancestors: [], replaces: [] };
    this.#directories.getOrInsert(dir, new Map()).set(id, { id, ids: [id], ...origin, newest, end });
  }

  #treeIn(dir: string): TimelineTree<StoredTimeline> {
    return new TimelineTree([...(this.#directories.get(dir)?.values() ?? [])]);
  }
}

function summaryOf({ id, newest }: StoredTimeline): object {
  return { id, snapshots: 1, takenAt: new Date(newest.takenMs).toISOString(), revision: newest.revision };
}
