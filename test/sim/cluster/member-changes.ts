// Random membership changes: members join (mostly as learners), are promoted, get new URLs and leave. A member that
// lost its disk is removed first. The cluster stays at about its initial size.

import type { MembershipChange } from "../../../node/core/membership/change.ts";
import type { Member } from "../../../node/core/membership/member.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import { nodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import { memberOf, type SimCluster } from "./cluster.ts";

/** A change times out after this long, because a crashed leader never responds. */
const timeoutMs = 10_000;
/** A learner is promoted when it lags by at most this many entries. */
const lagMax = 10;

export class MemberChanges {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  #nextId: number;
  /** True while a change is in progress, as far as the client knows. */
  isChanging = false;

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#nextId = cluster.settings.voterCount + 1;
  }

  begin(): void {
    const leader = this.#cluster.leader();
    if (leader === undefined || this.isChanging) return;
    const change = this.#draw(leader);
    if (change === undefined) return;
    this.isChanging = true;
    leader.writes.proposeChange(change, (outcome) => {
      this.isChanging = false;
      if (outcome.ok) this.#cluster.note(`members: ${change.kind}`);
    });
    // A second, concurrent change must wait or be dropped.
    const peerUrls = [`http://m${leader.nodeId}:${this.#nextId}`];
    leader.writes.proposeChange({ kind: "update", id: leader.nodeId, peerUrls }, () => {});
    this.#cluster.after(timeoutMs, "patience", () => {
      this.isChanging = false;
    });
  }

  #draw(leader: Replica): MembershipChange | undefined {
    const { voterCount } = this.#cluster.settings;
    const random = this.#random;
    const members = leader.members.list();
    const lost = members.find(({ id }) => this.#cluster.members.get(id)?.isLost === true);
    if (lost !== undefined) return { kind: "remove", id: lost.id };
    const learner = members.find(({ isLearner }) => isLearner);
    if (learner !== undefined && random.below(3) > 0) return this.#forLearner(leader, learner);
    const voters = members.filter(({ isLearner }) => !isLearner);
    if (voters.length > voterCount || (voters.length >= 3 && random.below(3) === 0)) {
      return { kind: "remove", id: (voters[random.below(voters.length)] as Member).id };
    }
    if (learner === undefined) return this.#addition();
    const { id } = members[random.below(members.length)] as Member;
    return { kind: "update", id, peerUrls: [`http://m${id}:${random.below(60_000)}`] };
  }

  /** Promotes a learner that has caught up, and sometimes removes a learner that has not. */
  #forLearner(leader: Replica, { id }: Member): MembershipChange | undefined {
    const progress = leader.raftStatus.progress.find((one) => one.id === id);
    const isReady = progress !== undefined && progress.match + lagMax >= leader.committedIndex;
    if (isReady) return { kind: "promote", id };
    return this.#random.below(4) > 0 ? undefined : { kind: "remove", id };
  }

  #addition(): MembershipChange {
    const id = nodeId(BigInt(this.#nextId++));
    const member = memberOf(id, this.#random.below(4) > 0);
    this.#cluster.add(id).start();
    return { kind: "add", member };
  }
}
