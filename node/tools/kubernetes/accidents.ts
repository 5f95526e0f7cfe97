// Groups the deletions of Kubernetes objects by the request that has caused them: the deletion of a namespace, of a CRD or of
// a single object, or the uninstallation of a Helm release. It gets the changes in order, and is pure.

import { helmReleaseOf, releaseOfRecord } from "./helm.ts";
import type { ObjectId } from "./keys.ts";
import { crdNameOf, crdPath } from "./resources.ts";
import { fieldAt, listAt, textAt } from "./stored-object.ts";

export interface Accident<Place> {
  /** The change with which it began. */
  readonly place: Place;
  /** The deleted object, or NAMESPACE/NAME of a Helm release. */
  readonly subject: ObjectId | string;
  /** The number of deleted objects, by their path. */
  readonly counts: Map<string, number>;
  /** The number of objects whose deletion has begun and not ended. */
  heldCount: number;
}

/** A deletion that Helm may have made. It is known only later whether that was an upgrade or an uninstallation. */
interface HelmRun<Place> {
  readonly place: Place;
  readonly record: string;
  readonly parts: Accident<Place>[];
  accident?: Accident<Place>;
}

/** Controllers delete objects of these kinds all the time. A bare Pod or Job has no controller. */
const churnPaths = ["pods", "replicasets", "jobs", "controllerrevisions", "endpointslices", "resourceclaims"];
const ignoredPaths = [
  "events",
  "leases",
  "masterleases",
  "ipaddresses",
  "services/endpoints",
  "volumeattachments",
];
const rememberedMax = 100_000;

export class Accidents<Place> {
  readonly #all = new Set<Accident<Place>>();
  /** By the UID of a deleted object, and by the key of a deleted object, which finds a Namespace and a CRD. */
  readonly #causes = new Map<string, Accident<Place>>();
  readonly #helmRuns = new Map<string, HelmRun<Place>>();
  /** An accident that has turned out to be part of an uninstallation leads to that. */
  readonly #merged = new WeakMap<Accident<Place>, Accident<Place>>();

  /** Oldest first. Only the last 100,000 are kept. */
  get all(): readonly Accident<Place>[] {
    return [...this.#all];
  }

  static isIgnored({ path }: ObjectId): boolean {
    return ignoredPaths.includes(path);
  }

  /** Call this for a put that does not concern a deletion. `read` decodes the object. */
  onWrite(id: ObjectId, place: Place, read: () => unknown): void {
    // The object is back, so later deletions in this Namespace or of this kind are new accidents.
    const cause = this.#causeOf(keyOf(id));
    this.#causes.delete(keyOf(id));
    if (cause !== undefined && cause.heldCount > 0) cause.heldCount--;
    const release = releaseOfRecord(id);
    if (release === undefined) return;
    const status = textAt(read(), "metadata", "labels", "status");
    if (status === "uninstalled") return;
    const run = { place, record: id.name, parts: [] };
    remember(this.#helmRuns, release, run);
    if (status === "uninstalling") this.#confirm(run, release);
  }

  /** Call this for the first change of a deletion. `object` is undefined if it is encrypted. */
  onDeletion(
    id: ObjectId,
    place: Place,
    { object, isHeld }: { readonly object: unknown; readonly isHeld: boolean },
  ): void {
    const accident = this.#earlierCauseOf(id, object) ?? this.#begin(id, place, object);
    if (accident === undefined) return;
    accident.counts.set(id.path, (accident.counts.get(id.path) ?? 0) + 1);
    if (isHeld) accident.heldCount++;
    const uid = textAt(object, "metadata", "uid");
    if (uid !== "") remember(this.#causes, uid, accident);
    if (isHeld || id.path === crdPath || id.path === "namespaces")
      remember(this.#causes, keyOf(id), accident);
  }

  /** Call this when an object that was being deleted is gone. */
  onRemoval(id: ObjectId): void {
    const cause = this.#causeOf(keyOf(id));
    this.#causes.delete(keyOf(id));
    if (cause !== undefined) cause.heldCount--;
  }

  #earlierCauseOf(id: ObjectId, object: unknown): Accident<Place> | undefined {
    const candidates = [
      `namespaces//${id.namespace}`,
      `${crdPath}//${crdNameOf(id.path)}`,
      ...listAt(object, "metadata", "ownerReferences").map((owner) => textAt(owner, "uid")),
    ];
    return candidates.map((one) => this.#causeOf(one)).find((cause) => cause !== undefined);
  }

  #begin(id: ObjectId, place: Place, object: unknown): Accident<Place> | undefined {
    const owners = listAt(object, "metadata", "ownerReferences");
    if (churnPaths.includes(id.path) && owners.some((owner) => fieldAt(owner, "controller") === true))
      return undefined;
    const release = helmReleaseOf(id, object);
    const run = this.#helmRuns.get(release ?? "");
    const isRecord = releaseOfRecord(id) !== undefined;
    if (release !== undefined && run?.record === id.name && isRecord) this.#confirm(run, release);
    if (run?.accident !== undefined) return run.accident;
    // Helm prunes the records of old versions.
    if (isRecord && run !== undefined) return undefined;
    const accident = this.#add({ place, subject: id, counts: new Map(), heldCount: 0 });
    if (run !== undefined && run.parts.length < rememberedMax) run.parts.push(accident);
    return accident;
  }

  /** Helm marks its newest record before it deletes anything. If that is encrypted, its deletion shows the uninstallation. */
  #confirm(run: HelmRun<Place>, release: string): void {
    run.accident ??= this.#add({ place: run.place, subject: release, counts: new Map(), heldCount: 0 });
    const { accident } = run;
    for (const part of run.parts.splice(0)) {
      for (const [path, count] of part.counts)
        accident.counts.set(path, (accident.counts.get(path) ?? 0) + count);
      accident.heldCount += part.heldCount;
      this.#all.delete(part);
      this.#merged.set(part, accident);
    }
  }

  #add(accident: Accident<Place>): Accident<Place> {
    if (this.#all.add(accident).size > rememberedMax)
      this.#all.delete(this.#all.values().next().value ?? accident);
    return accident;
  }

  #causeOf(key: string): Accident<Place> | undefined {
    const cause = this.#causes.get(key);
    return cause && (this.#merged.get(cause) ?? cause);
  }
}

function keyOf({ path, namespace = "", name }: ObjectId): string {
  return `${path}/${namespace}/${name}`;
}

function remember<T>(map: Map<string, T>, key: string, value: T): void {
  if (map.set(key, value).size > rememberedMax) map.delete(map.keys().next().value ?? key);
}
