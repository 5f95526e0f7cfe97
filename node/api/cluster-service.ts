// Serves the list of the cluster's members, and the changes that clients make to it.

import type { MembershipChange } from "../core/membership/change.ts";
import { bootstrapMemberId, type Sha1 } from "../core/membership/identity.ts";
import { decodeMembers, type Member } from "../core/membership/member.ts";
import { parsePeerUrls } from "../core/membership/peer-urls.ts";
import { hexId, type NodeId, nodeId } from "../lib/ids.ts";
import { codecs } from "../wire/codecs.ts";
import type {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  Member as MemberMessage,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
  ResponseHeader,
} from "../wire/rpc.ts";
import { type Call, membershipOverride } from "./call.ts";
import { type ApiErrorName, apiError, blockedPeerUrl, managedMembership } from "./errors.ts";
import type { LeaderAsker, LeaderCalls } from "./leader-calls.ts";
import type { MemberApi } from "./member-api.ts";
import { Reconfiguration } from "./reconfiguration.ts";

/** The client chooses the peer URLs, so a log line has only their beginning. */
const loggedMemberCharsMax = 256;

export interface ClusterServiceOptions {
  readonly api: MemberApi;
  readonly leader: LeaderAsker;
  readonly calls: LeaderCalls;
  /** `--strict-reconfig-check`. */
  readonly isStrict: boolean;
  readonly isStrictWithLearners: boolean;
  /** `--blocked-peer-urls`. */
  readonly blockedPeerUrls?: readonly string[];
  /** `--membership-manager`. */
  readonly manager?: string;
  readonly sha1: Sha1;
  /**
   * Returns the wall clock in seconds. It is part of a new member's id, so a member that is added again gets another
   * id.
   */
  readonly nowSeconds: () => number;
}

export class ClusterService {
  readonly #options: ClusterServiceOptions;
  readonly #api: MemberApi;
  readonly #reconfiguration: Reconfiguration;

  constructor(options: ClusterServiceOptions) {
    this.#options = options;
    this.#api = options.api;
    const { replica } = options.api;
    this.#reconfiguration = new Reconfiguration({
      replica,
      nowMs: () => options.api.options.clock.nowMs(),
      isStrict: options.isStrict,
      isStrictWithLearners: options.isStrictWithLearners,
    });
  }

  async memberList({ linearizable }: MemberListRequest): Promise<MemberListResponse> {
    if (linearizable) await this.#api.readBarrier();
    return { header: this.#header(), members: this.#api.replica.members.list().map(memberMessage) };
  }

  async memberAdd({ peerURLs, isLearner }: MemberAddRequest, call: Call): Promise<MemberAddResponse> {
    const peerUrls = parsePeerUrls(peerURLs);
    if (peerUrls === undefined) throw apiError("badMemberUrls");
    const { sha1, nowSeconds, blockedPeerUrls = [] } = this.#options;
    const blocked = peerUrls.find((url) => blockedPeerUrls.includes(url));
    if (blocked !== undefined) throw blockedPeerUrl(blocked);
    this.#requireManager("add", peerUrls.join(","), call);
    const id = bootstrapMemberId(peerUrls, String(Math.floor(nowSeconds())), sha1);
    refuse(this.#reconfiguration.refusalOfAdd({ isLearner }));
    const member: Member = { id, name: "", peerUrls, clientUrls: [], isLearner };
    const limit = isLearner ? { learnersMax: this.#api.replica.learnersMax } : {};
    const members = await this.#change({ kind: "add", member, ...limit });
    return { header: this.#header(), member: memberMessage(member), members };
  }

  async memberRemove({ ID }: MemberRemoveRequest, call: Call): Promise<MemberRemoveResponse> {
    this.#requireManager("remove", hexId(ID), call);
    const id = nodeId(ID);
    refuse(this.#reconfiguration.refusalOfRemove(id));
    const members = await this.#change({ kind: "remove", id });
    return { header: this.#header(), members };
  }

  async memberUpdate({ ID, peerURLs }: MemberUpdateRequest): Promise<MemberUpdateResponse> {
    // etcd proposes any URLs, and its members exit when they apply invalid ones to a member that exists.
    if (parsePeerUrls(peerURLs) === undefined) {
      await this.#api.readBarrier();
      const isKnown = this.#api.replica.members.get(nodeId(ID)) !== undefined;
      throw apiError(isKnown ? "badMemberUrls" : "memberNotFound");
    }
    const members = await this.#change({ kind: "update", id: nodeId(ID), peerUrls: [...peerURLs] });
    return { header: this.#header(), members };
  }

  async memberPromote({ ID }: MemberPromoteRequest, call: Call): Promise<MemberPromoteResponse> {
    this.#requireManager("promote", hexId(ID), call);
    const members = this.#api.replica.isLeader
      ? await this.promoteHere(ID)
      : await this.#promoteAtLeader(ID, call.metadata.get("token") ?? call.metadata.get("authorization"));
    return { header: this.#header(), members: members.map(memberMessage) };
  }

  /** Promotes a learner, also for clients of other members. Throws an ApiError unless this member is the leader. */
  async promoteHere(ID: bigint): Promise<readonly Member[]> {
    if (!this.#api.replica.isLeader) throw apiError("notLeader");
    const id = nodeId(ID);
    refuse(this.#reconfiguration.refusalOfPromote(id));
    await this.#change({ kind: "promote", id });
    this.#api.options.metrics.learnersPromoted.increment();
    return this.#api.replica.members.list();
  }

  /**
   * Returns a learner that is connected and has nearly all of the log, or undefined if there is none. Only the leader
   * can tell, so other members return undefined.
   */
  learnerThatCaughtUp(): NodeId | undefined {
    const { replica } = this.#api;
    if (!replica.isLeader) return undefined;
    return replica.members.list().find(({ id, name, isLearner }) => {
      const isUp = isLearner && name !== "" && replica.activeSinceMs(id) !== undefined;
      return isUp && this.#reconfiguration.hasCaughtUp(id);
    })?.id;
  }

  /** Throws an ApiError if the membership is managed and the request lacks the override. Peers never get here. */
  #requireManager(change: MembershipChange["kind"], member: string, call: Call): void {
    const { manager = "" } = this.#options;
    if (manager === "" || call.metadata.get(membershipOverride) === "true") return;
    this.#api.options.log.warn("rejected a membership change because --membership-manager is set", {
      change,
      member: member.slice(0, loggedMemberCharsMax),
      remote: call.address ?? "",
      user: this.#api.callers.nameOf(call),
    });
    throw managedMembership(manager);
  }

  async #promoteAtLeader(ID: bigint, authorization: string | undefined): Promise<readonly Member[]> {
    const { leader, calls } = this.#options;
    const answer = await leader.ask(async (url) => {
      const one = await calls.promote(url, nodeId(ID), authorization);
      return !one.ok && one.reason === "other" ? undefined : one;
    });
    if (answer.ok) {
      // The client's next MemberList, which need not be linearizable, must show the voter. The promotion stands even
      // if the barrier fails.
      await new Promise((done) => this.#api.replica.readBarrier(done));
      return decodeMembers(answer.membersJson);
    }
    switch (answer.reason) {
      case "notFound":
        throw apiError("memberNotFound");
      case "notLearner":
        throw apiError("memberNotLearner");
      case "notReady":
        throw apiError("learnerNotReady");
      default:
        throw apiError("timeout");
    }
  }

  async #change(change: MembershipChange): Promise<MemberMessage[]> {
    // The check happens only when the entry is applied. This member may not know yet about changes that other clients
    // were already told of.
    return new Promise((resolve, reject) => {
      this.#api.replica.proposeChange(change, (outcome) => {
        if (!outcome.ok) reject(apiError(outcome.refusal));
        else if (outcome.applied.case !== "confChange") {
          reject(new Error(`a membership change was answered as ${outcome.applied.case}`));
        } else resolve(outcome.applied.members.map(memberMessage));
      });
    });
  }

  /** In etcd, the responses about members have no revision. */
  #header(): ResponseHeader {
    return this.#api.header(0);
  }
}

function refuse(name: ApiErrorName | undefined): void {
  if (name !== undefined) throw apiError(name);
}

function memberMessage({ id, name, peerUrls, clientUrls, isLearner }: Member): MemberMessage {
  return codecs.Member.create({
    ID: id,
    name,
    peerURLs: [...peerUrls],
    clientURLs: [...clientUrls],
    isLearner,
  });
}
