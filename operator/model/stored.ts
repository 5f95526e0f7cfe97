// Gives the objects that the API server returns the type of their kind.
import type { KubeObject, Resource } from "../kube/objects.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Cluster, Defrag, Member, Role, User } from "./objects.ts";
import type { Restore, Schedule, Snapshot } from "./snapshot-objects.ts";

interface TypesByKind {
  EtcdLikeCluster: Cluster;
  EtcdLikeMember: Member;
  EtcdLikeDefrag: Defrag;
  EtcdLikeUser: User;
  EtcdLikeRole: Role;
  EtcdLikeSnapshot: Snapshot;
  EtcdLikeSnapshotSchedule: Schedule;
  EtcdLikeRestore: Restore;
  Pod: k8s.StoredPod;
  PersistentVolumeClaim: k8s.StoredPvc;
  Secret: k8s.StoredSecret;
  Job: k8s.StoredJob;
}

export type Stored<R extends Resource> = R["kind"] extends keyof TypesByKind
  ? TypesByKind[R["kind"]]
  : KubeObject;

/** Objects of one kind, from a cache or from a list request. */
export interface ObjectList {
  readonly resource: Resource;
  all(): Iterable<KubeObject>;
}

/** Returns the objects of one kind. Their type needs no check, because the API server has validated their schema. */
export function objectsOf<R extends Resource>(
  lists: readonly ObjectList[],
  { kind }: R,
): readonly Stored<R>[] {
  return lists
    .filter(({ resource }) => resource.kind === kind)
    .flatMap((one) => [...one.all()]) as Stored<R>[];
}
