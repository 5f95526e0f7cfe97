// Converts membership changes from and to log entries, and decides whether a change is allowed. The rules are checked
// twice: before the change is proposed, so that the client gets a quick response, and when the entry is applied. The
// second check decides, and it has the same result on every member.

import { assert, never } from "../../lib/assert.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { ConfChange } from "../../wire/raft.ts";
import { decodeMember, encodeMember, type Member } from "./member.ts";
import type { Members } from "./members.ts";

export type MembershipChange =
  /** `learnersMax` is the proposer's `--max-learners`. Entries from etcd, and old ones in a WAL, do not carry it. */
  | { readonly kind: "add"; readonly member: Member; readonly learnersMax?: number }
  | { readonly kind: "promote"; readonly id: NodeId }
  | { readonly kind: "remove"; readonly id: NodeId }
  | { readonly kind: "update"; readonly id: NodeId; readonly peerUrls: readonly string[] };

/** Why a change is rejected. Each value is the name of the error that the client gets. */
export type ChangeRejection =
  | "memberExists"
  | "memberNotFound"
  | "memberNotLearner"
  | "notEnoughStartedMembers"
  | "peerUrlExists"
  | "tooManyLearners";

export function idOf(change: MembershipChange): NodeId {
  return change.kind === "add" ? change.member.id : change.id;
}

/**
 * Returns why a change is rejected, or undefined when it is allowed. The rules are checked in etcd's order.
 * `learnersMax` is this member's `--max-learners`. The limit in the change takes precedence, because members whose
 * flags differ must still agree on the membership.
 */
export function validateChange(
  members: Members,
  change: MembershipChange,
  learnersMax: number,
): ChangeRejection | undefined {
  const id = idOf(change);
  // The ID of a removed member is never reused. Clients get "member not found".
  if (members.isRemoved(id)) return "memberNotFound";
  const known = members.get(id);
  switch (change.kind) {
    case "add": {
      const { member } = change;
      if (known !== undefined) return "memberExists";
      if (isPeerUrlTaken(members, id, member.peerUrls)) return "peerUrlExists";
      const learners = members.list().filter((one) => one.isLearner).length;
      return member.isLearner && learners >= (change.learnersMax ?? learnersMax)
        ? "tooManyLearners"
        : undefined;
    }
    case "promote":
      if (known === undefined) return "memberNotFound";
      return known.isLearner ? undefined : "memberNotLearner";
    case "remove":
      if (known === undefined) return "memberNotFound";
      // etcd lacks this rule, and exits. Two concurrent removals each pass the check before their proposal.
      return hasOtherVoter(members, id) ? undefined : "notEnoughStartedMembers";
    case "update":
      if (known === undefined) return "memberNotFound";
      return isPeerUrlTaken(members, id, change.peerUrls) ? "peerUrlExists" : undefined;
    default:
      return never(change);
  }
}

function hasOtherVoter(members: Members, id: NodeId): boolean {
  return members.list().some((member) => member.id !== id && !member.isLearner);
}

/** Says whether another member has one of these URLs. */
function isPeerUrlTaken(members: Members, id: NodeId, peerUrls: readonly string[]): boolean {
  return members
    .list()
    .some((member) => member.id !== id && member.peerUrls.some((url) => peerUrls.includes(url)));
}

const blankMember: Omit<Member, "id"> = { name: "", peerUrls: [], clientUrls: [], isLearner: false };

/** Encodes the change as etcd's ConfChange, to be proposed. `id` is the request ID. */
export function confChangeOf(change: MembershipChange, id: bigint): ConfChange {
  switch (change.kind) {
    case "add": {
      const { member, learnersMax } = change;
      const type = member.isLearner ? "ConfChangeAddLearnerNode" : "ConfChangeAddNode";
      // etcd members ignore the additional field `maxLearners`.
      const limit = learnersMax === undefined ? "" : `,"maxLearners":${learnersMax}`;
      return { id, type, nodeId: member.id, context: contextOf(member, limit) };
    }
    case "promote": {
      // For a promotion, etcd sends and reads only the member's ID.
      const context = contextOf({ ...blankMember, id: change.id }, ',"isPromote":true');
      return { id, type: "ConfChangeAddNode", nodeId: change.id, context };
    }
    case "remove":
      return { id, type: "ConfChangeRemoveNode", nodeId: change.id, context: utf8("") };
    case "update": {
      const context = contextOf({ ...blankMember, id: change.id, peerUrls: change.peerUrls }, "");
      return { id, type: "ConfChangeUpdateNode", nodeId: change.id, context };
    }
    default:
      return never(change);
  }
}

/** Decodes a ConfChange from `confChangeOf` or from etcd. Throws an Error that quotes the context if it is invalid. */
export function changeOf({ type, nodeId, context }: ConfChange): MembershipChange {
  if (type === "ConfChangeRemoveNode") return { kind: "remove", id: nodeId };
  const member = decodeMember(textOf(context));
  assert(member.id === nodeId, "a membership change names two different members", {
    nodeId,
    member: member.id,
  });
  if (type === "ConfChangeUpdateNode") return { kind: "update", id: nodeId, peerUrls: member.peerUrls };
  const { isPromote, maxLearners } = JSON.parse(textOf(context)) as Readonly<Record<string, unknown>>;
  if (isPromote === true) return { kind: "promote", id: nodeId };
  return { kind: "add", member, ...(typeof maxLearners === "number" ? { learnersMax: maxLearners } : {}) };
}

/** Builds a ConfChange context: the member's JSON plus `moreFields`, which is empty or begins with a comma. */
function contextOf(member: Member, moreFields: string): Uint8Array {
  return utf8(`${encodeMember(member).slice(0, -1)}${moreFields}}`);
}
