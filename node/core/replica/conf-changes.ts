// Applies committed membership changes. A change is validated against the stored members; Raft's configuration and the
// network's peers follow those members, so that the three never disagree. A rejected change has no effect on any
// member.

import { never } from "../../lib/assert.ts";
import { hexId, noNode } from "../../lib/ids.ts";
import type { ConfChange, ConfState } from "../../wire/raft.ts";
import { type Outcome, rejected } from "../apply/outcome.ts";
import { changeOf, type MembershipChange, validateChange } from "../membership/change.ts";
import type { Member } from "../membership/member.ts";
import type { Members } from "../membership/members.ts";
import type { Overlay } from "../mvcc/overlay/overlay.ts";
import type { Store } from "../mvcc/store.ts";
import { writeConfState } from "./durable-state.ts";
import type { Loop, ReplicaOptions } from "./options.ts";
import type { RaftNode } from "./raft-node.ts";

interface Parts {
  readonly members: Members;
  readonly store: Store;
  readonly overlay: Overlay;
  readonly raft: RaftNode;
  readonly loop: Loop;
}

/** How long a removed member keeps running, so that the others learn that its removal is committed. */
const removedLingerMs = 1000;

export class ConfChanges {
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;

  constructor(options: ReplicaOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  /** Applies the change of one committed entry. Returns its outcome, and Raft's configuration after it. */
  apply(confChange: ConfChange): { readonly confState: ConfState; readonly outcome: Outcome } {
    const { members, store, overlay, raft } = this.#parts;
    const change = changeOf(confChange);
    const rejection = validateChange(members, change, this.#options.learnersMax);
    // For Raft, a change with the ID `noNode` is a no-op.
    const confState = raft.rawNode.applyConfChange(
      rejection === undefined ? confChange : { ...confChange, nodeId: noNode },
    );
    writeConfState(overlay, confState);
    if (rejection !== undefined) {
      this.#options.logger.error("Validation on configuration change failed", {
        "conf-change-type": confChange.type,
        "member-id": hexId(confChange.nodeId),
        error: rejection,
      });
      return { confState, outcome: rejected(rejection) };
    }
    this.#applyChange(change);
    const applied = { case: "confChange", members: members.list() } as const;
    return { confState, outcome: { ok: true, revision: store.currentRevision, applied } };
  }

  /** Makes the network follow the members of a store that was opened, or that replaced one with the members `before`. */
  onMembersLoaded(before: readonly Member[]): void {
    const { nodeId, network } = this.#options;
    const { members } = this.#parts;
    for (const { id } of before) if (members.get(id) === undefined) network.removePeer(id);
    for (const { id, peerUrls } of members.list()) {
      if (id === nodeId) continue;
      network.addPeer(id, peerUrls);
      if (before.some((member) => member.id === id)) network.updatePeer(id, peerUrls);
    }
    if (members.isRemoved(nodeId)) this.#onRemoved();
  }

  #onRemoved(): void {
    this.#options.clock.after(removedLingerMs, () => {
      if (this.#parts.loop.isRunning) this.#options.onRemoved();
    });
  }

  #applyChange(change: MembershipChange): void {
    const { nodeId, network } = this.#options;
    const { members } = this.#parts;
    switch (change.kind) {
      case "add": {
        const { member } = change;
        members.add(member);
        if (member.id !== nodeId) network.addPeer(member.id, member.peerUrls);
        this.#log("added member", {
          "added-peer-id": hexId(member.id),
          "added-peer-peer-urls": member.peerUrls,
          "added-peer-is-learner": member.isLearner,
        });
        return;
      }
      case "promote":
        members.promote(change.id);
        this.#log("promote member", { "promoted-member-id": hexId(change.id) });
        return;
      case "remove":
        this.#log("removed member", {
          "removed-remote-peer-id": hexId(change.id),
          "removed-remote-peer-urls": members.get(change.id)?.peerUrls,
          "removed-remote-peer-is-learner": members.get(change.id)?.isLearner,
        });
        members.remove(change.id);
        if (change.id === nodeId) this.#onRemoved();
        else network.removePeer(change.id);
        return;
      case "update":
        members.updatePeerUrls(change.id, change.peerUrls);
        if (change.id !== nodeId) network.updatePeer(change.id, change.peerUrls);
        this.#log("updated member", {
          "updated-remote-peer-id": hexId(change.id),
          "updated-remote-peer-urls": change.peerUrls,
          "updated-remote-peer-is-learner": members.get(change.id)?.isLearner,
        });
        return;
      default:
        never(change);
    }
  }

  #log(text: string, fields: Readonly<Record<string, unknown>>): void {
    const { contents, nodeId, logger } = this.#options;
    logger.info(text, {
      "cluster-id": hexId(contents.clusterId),
      "local-member-id": hexId(nodeId),
      ...fields,
    });
  }
}
