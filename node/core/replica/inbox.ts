// Passes the messages of other members, and the network's reports about them, to Raft while the member runs. Without peer
// certificates, anyone can send a message in a member's name. So a heartbeat that shows that this member lost acknowledged
// entries is fatal (DATA_LOST) only when the sender is verified, as on a stream that this member opened to its leader.

import type { StoreGeneration } from "../../lib/backend.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import type { Lessor } from "../lease/lessor.ts";
import { type FailoverParts, failOverFrom } from "./leader/fast-failover.ts";
import type { MemberReports } from "./leader/member-reports.ts";
import type { ReplicaOptions } from "./options.ts";
import { checkProposal, isLeaseGrant } from "./proposals/proposal-check.ts";
import { SnapshotReports } from "./snapshot/snapshot-reports.ts";
import type { SnapshotInstaller } from "./snapshot/store-installation.ts";

interface Parts extends FailoverParts {
  readonly lessor: Lessor;
  readonly reports: MemberReports;
  readonly installer: SnapshotInstaller;
}

/** A member under load can hold this many times the leases that it accepts. */
const leaseOverloadFactor = 2;

export class Inbox {
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;
  readonly #snapshots: SnapshotReports;

  constructor(options: ReplicaOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#snapshots = new SnapshotReports({
      clock: options.clock,
      report(peer, ok, index) {
        if (!parts.loop.isRunning) return;
        parts.raft.rawNode.reportSnapshot(peer, ok, index);
        parts.loop.driveSoon();
      },
    });
  }

  /**
   * Handles a verified peer message other than MsgSnap. Throws FatalError DATA_LOST when the leader refers to entries
   * that this member acknowledged but no longer has, which means that its volume was reverted to an older state.
   */
  receive(message: Message): void {
    if (!this.#stepOrReject(message) || message.type !== "MsgHeartbeat") return;
    const last = this.#parts.raft.rawNode.lastIndex();
    const text = `this member acknowledged entries up to ${message.commit} or beyond, and its log ends at ${last}: its data are of an older state`;
    throw new FatalError("DATA_LOST", text, { index: last });
  }

  /**
   * Handles a message from an unverified sender, which can never make this member exit. It rejects a proposal that no
   * member could apply. A message about entries beyond the log is rejected too, but is not fatal here.
   */
  receiveUnverified(message: Message): void {
    const { rawNode } = this.#parts.raft;
    const { type, from, entries } = message;
    const problem = type === "MsgProp" ? checkProposal(entries, rawNode.lastIndex() + 1) : undefined;
    if (problem === undefined) this.#stepOrReject(message);
    else this.#options.logger.warn("rejected a proposal", { from: hexId(from), error: problem });
  }

  /** Handles a MsgSnap and the store built from it, which is installed if it is newer than this member's state. */
  receiveSnapshot(message: Message, generation: StoreGeneration): void {
    this.#parts.installer.receive(message, generation);
  }

  /** Reports to Raft that messages to this peer were lost. */
  reportUnreachable(id: NodeId): void {
    if (!this.#parts.loop.isRunning) return;
    this.#parts.raft.rawNode.reportUnreachable(id);
    this.#parts.loop.driveSoon();
  }

  /** Reports that the process of peer `id` has exited: its address refuses connections. */
  reportGone(id: NodeId): void {
    if (this.#parts.loop.isRunning) failOverFrom(id, this.#options, this.#parts);
  }

  /** Reports whether a snapshot (MsgSnap) was delivered to this peer. `index` is the sent snapshot's applied index. */
  reportSnapshot(id: NodeId, ok: boolean, index?: number): void {
    if (!this.#parts.loop.isRunning) return;
    if (ok) this.#snapshots.succeeded(id, index);
    else this.#snapshots.failed(id);
  }

  /** Called when this member stops being the leader. Pending snapshot reports no longer matter to Raft. */
  onDemoted(): void {
    this.#snapshots.clear();
  }

  /** Steps a message. Returns true if Raft rejected it because it refers to entries beyond the log. */
  #stepOrReject(message: Message): boolean {
    const { raft, reports, loop } = this.#parts;
    if (!loop.isRunning || message.type === "MsgSnap") return false;
    const admitted = message.type === "MsgProp" ? this.#withoutExcessGrants(message) : message;
    if (admitted === undefined) return false;
    const outcome = raft.rawNode.step(admitted);
    reports.onReceived(message);
    loop.driveSoon();
    if (outcome !== "beyondLog") return false;
    const { type, from, term, commit, index } = message;
    this.#options.logger.warn("rejected a Raft message about entries beyond the log", {
      "message-type": type,
      from: hexId(from),
      term,
      [type === "MsgHeartbeat" ? "commit" : "index"]: type === "MsgHeartbeat" ? commit : index,
      "last-index": raft.rawNode.lastIndex(),
    });
    return true;
  }

  /**
   * etcd proposes grants without a limit, and Raft has no way to reject a forwarded proposal. So they are dropped, and time
   * out, but only once a member's memory is at risk. Returns undefined if no entry is left.
   */
  #withoutExcessGrants(proposal: Message): Message | undefined {
    const { lessor, reports } = this.#parts;
    if (lessor.size < leaseOverloadFactor * reports.leaseCountMax) return proposal;
    const entries = proposal.entries.filter((entry) => !isLeaseGrant(entry));
    if (entries.length < proposal.entries.length) {
      const fields = { from: hexId(proposal.from), leases: lessor.size };
      this.#options.logger.warn("dropped a forwarded lease grant because there are too many leases", fields);
    }
    return entries.length === 0 ? undefined : { ...proposal, entries };
  }
}
