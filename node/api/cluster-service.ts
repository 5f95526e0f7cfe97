// The Cluster service: the member list and membership changes.

import type { MembershipChange } from "../core/membership/change.ts";
import { bootstrapMemberId } from "../core/membership/identity.ts";
import { decodeMembers, type Member } from "../core/membership/member.ts";
import { parsePeerUrls } from "../core/membership/peer-urls.ts";
import { hexId, type NodeId, nodeId } from "../lib/ids.ts";
import type { LogFields } from "../lib/log.ts";
import { sha1 } from "../lib/sha1.ts";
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
import { type ApiErrorName, apiError, blockedPeerUrl, managedMembership, throwIf } from "./errors.ts";
import type { LeaderCalls, LeaderClient } from "./leader-calls.ts";
import type { MemberApi } from "./member-api.ts";
import { Reconfiguration } from "./reconfiguration.ts";

/** The maximum length of a member's peer URLs in a log line. They come from the client, and may be very long. */
const loggedMemberCharsMax = 256;

/** The client's error for each reason that the leader gives when it rejects a forwarded promotion. */
const promoteErrors = {
  notFound: "memberNotFound",
  notLearner: "memberNotLearner",
  notReady: "learnerNotReady",
} as const;

/** etcd's messages about a change that `--strict-reconfig-check` rejects. */
const unsafeMessages = {
  add: {
    notStarted: "rejecting member add request; not enough healthy members",
    unhealthy:
      "rejecting member add request; local member has not been connected to majority peers, reconfigure breaks active quorum",
  },
  remove: {
    notStarted: "rejecting member remove request; not enough healthy members",
    unhealthy:
      "rejecting member remove request; local member has not been connected to all peers, reconfigure breaks active quorum",
  },
} as const;

export interface ClusterServiceOptions {
  readonly api: MemberApi;
  readonly leader: LeaderClient;
  readonly calls: LeaderCalls;
  /** The value of `--strict-reconfig-check`. */
  readonly isStrict: boolean;
  readonly isStrictWithLearners: boolean;
  /** The value of `--blocked-peer-urls`: peer URLs that a new member may not have. */
  readonly blockedPeerUrls?: readonly string[];
  /** The value of `--membership-manager`: the name of the system that manages membership, such as an operator. */
  readonly manager?: string;
  /** Returns the wall-clock time in seconds. It is part of a new member's ID, so a re-added member gets a new ID. */
  readonly nowSeconds: () => number;
  /** Runs the removal of this member, and resolves only when the remaining members would not forget it in a crash. */
  readonly removeSelf: <Result>(remove: () => Promise<Result>) => Promise<Result>;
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
    const { nowSeconds, blockedPeerUrls = [] } = this.#options;
    const blocked = peerUrls.find((url) => blockedPeerUrls.includes(url));
    if (blocked !== undefined) throw blockedPeerUrl(blocked);
    this.#rejectIfManaged("add", peerUrls.join(","), call);
    const id = bootstrapMemberId(peerUrls, String(Math.floor(nowSeconds())), sha1);
    const requested = { "requested-member-add": peerUrls.join(",").slice(0, loggedMemberCharsMax) };
    this.#rejectIfUnsafe("add", this.#reconfiguration.checkAdd({ isLearner }), requested);
    const member: Member = { id, name: "", peerUrls, clientUrls: [], isLearner };
    const limit = isLearner ? { learnersMax: this.#api.replica.settings.learnersMax } : {};
    const members = await this.#change({ kind: "add", member, ...limit });
    return { header: this.#header(), member: memberMessage(member), members };
  }

  async memberRemove({ ID }: MemberRemoveRequest, call: Call): Promise<MemberRemoveResponse> {
    this.#rejectIfManaged("remove", hexId(ID), call);
    const id = nodeId(ID);
    const rejection = this.#reconfiguration.checkRemove(id);
    const field = rejection === "unhealthy" ? "requested-member-remove" : "requested-member-remove-id";
    this.#rejectIfUnsafe("remove", rejection, { [field]: hexId(id) });
    const remove = () => this.#change({ kind: "remove", id });
    const members = await (id === this.#api.replica.nodeId ? this.#options.removeSelf(remove) : remove());
    return { header: this.#header(), members };
  }

  async memberUpdate({ ID, peerURLs }: MemberUpdateRequest): Promise<MemberUpdateResponse> {
    // etcd does not validate these URLs, and etcd members exit when they apply invalid URLs to an existing member.
    if (parsePeerUrls(peerURLs) === undefined) {
      await this.#api.readBarrier();
      const isKnown = this.#api.replica.members.get(nodeId(ID)) !== undefined;
      throw apiError(isKnown ? "badMemberUrls" : "memberNotFound");
    }
    const members = await this.#change({ kind: "update", id: nodeId(ID), peerUrls: [...peerURLs] });
    return { header: this.#header(), members };
  }

  async memberPromote({ ID }: MemberPromoteRequest, call: Call): Promise<MemberPromoteResponse> {
    this.#rejectIfManaged("promote", hexId(ID), call);
    const members = this.#api.replica.isLeader
      ? await this.promoteAsLeader(ID)
      : await this.#forwardPromote(ID, call.metadata.get("token") ?? call.metadata.get("authorization"));
    return { header: this.#header(), members: members.map(memberMessage) };
  }

  /** Promotes a learner, for a local or a forwarded request. Throws an ApiError unless this member is the leader. */
  async promoteAsLeader(ID: bigint): Promise<readonly Member[]> {
    if (!this.#api.replica.isLeader) throw apiError("notLeader");
    const id = nodeId(ID);
    throwIf(this.#reconfiguration.checkPromote(id));
    await this.#change({ kind: "promote", id });
    this.#api.options.metrics.learnersPromoted.increment();
    return this.#api.replica.members.list();
  }

  /**
   * Returns a connected learner that has nearly all of the Raft log, or undefined if there is none. Only the leader
   * tracks progress, so other members return undefined.
   */
  caughtUpLearner(): NodeId | undefined {
    const { replica } = this.#api;
    if (!replica.isLeader) return undefined;
    return replica.members.list().find(({ id, name, isLearner }) => {
      const isUp = isLearner && name !== "" && replica.activeSinceMs(id) !== undefined;
      return isUp && this.#reconfiguration.hasCaughtUp(id);
    })?.id;
  }

  /** Logs and throws the rejection of `--strict-reconfig-check`, if there is one. */
  #rejectIfUnsafe(
    change: keyof typeof unsafeMessages,
    rejection: ApiErrorName | undefined,
    fields: LogFields,
  ): void {
    if (rejection === undefined) return;
    const { replica, options } = this.#api;
    const error = apiError(rejection);
    const message = unsafeMessages[change][rejection === "unhealthy" ? "unhealthy" : "notStarted"];
    options.log.warn(message, { "local-member-id": hexId(replica.nodeId), ...fields, error });
    throw error;
  }

  /** Rejects a change if `--membership-manager` is set and the override header is missing. Peer requests bypass this. */
  #rejectIfManaged(change: MembershipChange["kind"], member: string, call: Call): void {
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

  async #forwardPromote(ID: bigint, authorization: string | undefined): Promise<readonly Member[]> {
    const { leader, calls } = this.#options;
    const response = await leader.send(async (url) => {
      const result = await calls.promote(url, nodeId(ID), authorization);
      return !result.ok && result.reason === "other" ? undefined : result;
    });
    if (response.ok) {
      // Wait until the promotion is applied locally, so that the client's next serializable MemberList shows the voter.
      // The promotion has succeeded even if this wait fails.
      await new Promise((done) => this.#api.replica.readBarrier(done));
      return decodeMembers(response.membersJson);
    }
    throw apiError(promoteErrors[response.reason]);
  }

  async #change(change: MembershipChange): Promise<MemberMessage[]> {
    // The change is validated only when its entry is applied, because this member may not yet have applied changes that
    // were already acknowledged to other clients.
    return new Promise((resolve, reject) => {
      this.#api.replica.writes.proposeChange(change, (outcome) => {
        if (!outcome.ok) reject(apiError(outcome.rejection));
        else if (outcome.applied.case !== "confChange") {
          reject(new Error(`a membership change was applied as ${outcome.applied.case}`));
        } else resolve(outcome.applied.members.map(memberMessage));
      });
    });
  }

  /** As in etcd, the responses of the Cluster service carry no revision. */
  #header(): ResponseHeader {
    return this.#api.header(0);
  }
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
