// The types of the custom resources.
import type { AccountStatus, RoleSpec, UserSpec } from "../api/accounts.ts";
import type { ClusterSpec } from "../api/cluster-spec.ts";
import type { ClusterStatus } from "../api/cluster-status.ts";
import type { DefragSpec, DefragStatus } from "../api/defrag.ts";
import type { MemberObjectStatus, MemberSpec } from "../api/member.ts";
import type { ObjectMeta } from "../kube/objects.ts";

export type StoredMeta = ObjectMeta & { readonly namespace: string; readonly uid: string };

export interface CustomResource<Spec, Status, Meta = ObjectMeta> {
  readonly metadata: Meta;
  readonly spec: Spec;
  readonly status?: Status;
}

export type Cluster = CustomResource<ClusterSpec, ClusterStatus, StoredMeta>;
export type Member = CustomResource<MemberSpec, MemberObjectStatus>;
export type Defrag = CustomResource<DefragSpec, DefragStatus>;
export type User = CustomResource<UserSpec, AccountStatus>;
export type Role = CustomResource<RoleSpec, AccountStatus>;
