// Serves the peer requests that are not Raft messages: the member list, KV hashes, leases and versions.

import type { IncomingMessage, ServerResponse } from "node:http";
import { hexId, leaseId, nodeId } from "../../lib/ids.ts";
import { versionsJson } from "../../lib/version.ts";
import { codecs } from "../../wire/codecs.ts";
import { WireError } from "../../wire/error.ts";
import { clusterMismatchText, headerOf } from "./compatibility.ts";
import { errorTexts } from "./error-texts.ts";
import {
  readBody,
  rejectsMethod,
  sendBytes,
  sendError,
  sendNotFound,
  sendTooLarge,
  type TextResponse,
} from "./http-helpers.ts";
import { batchLeasesMax, batchPath, unwrap, wrap } from "./lease-messages.ts";
import type { HashKvOptions, LeaseErrorReason, MemberPort } from "./port.ts";
import type { PeerSettings } from "./settings.ts";

const promotePrefix = "/members/promote/";

export interface MemberRequest {
  readonly settings: PeerSettings;
  readonly member: MemberPort;
  readonly path: string;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

type Route = readonly [method: "GET" | "POST", serve: (context: MemberRequest) => Promise<void> | void];

const promoteErrors: Readonly<Record<"notFound" | "notLearner" | "notReady", TextResponse>> = {
  notFound: { status: 404, text: errorTexts.notFound },
  notLearner: { status: 412, text: errorTexts.notLearner },
  notReady: { status: 412, text: errorTexts.notReady },
};

const leaseErrors: Readonly<Record<LeaseErrorReason, TextResponse>> = {
  notFound: { status: 404, text: errorTexts.leaseNotFound },
  applyTimeout: { status: 408, text: errorTexts.applyTimeout },
  notPrimary: { status: 500, text: errorTexts.notPrimary },
};

const routes: ReadonlyMap<string, Route> = new Map([
  ["/members", ["GET", serveMembers]],
  [promotePrefix, ["POST", servePromote]],
  ["/members/hashkv", ["GET", serveHashKv]],
  ["/leases", ["POST", serveRenew]],
  [batchPath, ["POST", serveRenewals]],
  ["/leases/internal", ["POST", serveTimeToLive]],
  ["/downgrade/enabled", ["GET", serveDowngrade]],
  ["/version", ["GET", serveVersion]],
]);

/** Responds with 404 to an unknown path, and with 405 to a wrong method. */
export function serveMemberRequest(context: MemberRequest): Promise<void> | void {
  const { path, request, response } = context;
  const route = routes.get(path.startsWith(promotePrefix) ? promotePrefix : path);
  if (route === undefined) return sendNotFound(response);
  const [method, serve] = route;
  if (!rejectsMethod(request, response, method)) return serve(context);
}

function serveMembers({ settings, member, response }: MemberRequest): void {
  setClusterIdHeader(settings, response);
  sendBytes(response, "application/json", `${member.membersJson()}\n`);
}

/** Serves POST /members/promote/ID, where the id is decimal. */
async function servePromote({ settings, member, path, request, response }: MemberRequest): Promise<void> {
  const idText = path.slice(promotePrefix.length);
  setClusterIdHeader(settings, response);
  const id = /^\d{1,20}$/.test(idText) ? BigInt(idText) : undefined;
  if (id === undefined || id >= 2n ** 64n) {
    sendError(response, { status: 404, text: `member ${idText} not found in cluster` });
    return;
  }
  const result = await member.promote(nodeId(id), headerOf(request.headers, "authorization"));
  if (result.ok) sendBytes(response, "application/json", `${result.membersJson}\n`);
  else if (result.reason === "other") sendError(response, { status: 500, text: result.text });
  else sendError(response, promoteErrors[result.reason]);
}

async function serveHashKv(context: MemberRequest): Promise<void> {
  const { settings, member, request, response } = context;
  const clusterId = hexId(settings.local.clusterId);
  if ((headerOf(request.headers, "x-etcd-cluster-id") ?? clusterId) !== clusterId) {
    sendError(response, { status: 412, text: clusterMismatchText });
    return;
  }
  const body = await readSmallBody(context);
  if (body === undefined) return;
  const asked = hashRequestOf(body);
  if (asked === undefined) {
    sendError(response, { status: 400, text: "error unmarshalling request" });
    return;
  }
  const result = await member.hashKv(asked.revision, asked);
  if (!result.ok) {
    const text = result.reason === "other" ? result.text : errorTexts[result.reason];
    sendError(response, { status: 400, text });
    return;
  }
  setClusterIdHeader(settings, response);
  const fields = {
    header: nonZero({ revision: result.currentRevision }),
    ...nonZero({
      hash: result.hash,
      compact_revision: result.compactRevision,
      hash_revision: result.hashRevision,
    }),
    up_to_date: result.isUpToDate,
  };
  sendBytes(response, "application/json", JSON.stringify(fields));
}

async function serveRenew(context: MemberRequest): Promise<void> {
  const { member, response } = context;
  const query = await readLeaseRequest(context, (body) => codecs.LeaseKeepAliveRequest.decode(body));
  if (query === undefined) return;
  const result = await member.renewLease(leaseId(query.ID));
  if (!result.ok) {
    sendError(response, leaseErrors[result.reason]);
    return;
  }
  const renewed = codecs.LeaseKeepAliveResponse.create({ ID: query.ID, TTL: result.ttlSeconds });
  sendBytes(response, "application/protobuf", codecs.LeaseKeepAliveResponse.encode(renewed));
}

async function serveRenewals(context: MemberRequest): Promise<void> {
  const { member, response } = context;
  const ids = await readLeaseRequest(context, (body) =>
    body.length % 8 === 0 && body.length <= 8 * batchLeasesMax
      ? new BigInt64Array(Uint8Array.from(body).buffer)
      : undefined,
  );
  if (ids === undefined) return;
  const results = await Promise.all(Array.from(ids, (id) => member.renewLease(leaseId(id))));
  sendBytes(response, "application/json", JSON.stringify({ results }));
}

async function serveTimeToLive(context: MemberRequest): Promise<void> {
  const { member, response } = context;
  const query = await readLeaseRequest(context, (body) => unwrap(body, codecs.LeaseTimeToLiveRequest));
  if (query === undefined) return;
  const result = await member.leaseTimeToLive(leaseId(query.ID), query.keys);
  if (!result.ok) {
    sendError(response, leaseErrors[result.reason]);
    return;
  }
  const { ttlSeconds: TTL, grantedTtlSeconds: grantedTTL, keys } = result;
  const found = codecs.LeaseTimeToLiveResponse.create({
    header: codecs.ResponseHeader.create({}),
    ID: query.ID,
    TTL,
    grantedTTL,
    keys: [...keys],
  });
  sendBytes(response, "application/protobuf", wrap(codecs.LeaseTimeToLiveResponse.encode(found)));
}

async function serveDowngrade({ settings, member, response }: MemberRequest): Promise<void> {
  setClusterIdHeader(settings, response);
  const result = await member.isDowngradeEnabled();
  if (result.ok) sendBytes(response, "text/plain", String(result.isEnabled));
  else sendError(response, { status: 500, text: `failed linearized read: ${result.text}` });
}

function serveVersion({ member, response }: MemberRequest): void {
  sendBytes(response, "application/json", versionsJson(member));
}

/** Returns the decoded request, or undefined after it has sent an error response. */
async function readLeaseRequest<T>(
  context: MemberRequest,
  decode: (body: Uint8Array) => T | undefined,
): Promise<T | undefined> {
  const body = await readSmallBody(context);
  if (body === undefined) return undefined;
  const query = decodedOrUndefined(() => decode(body));
  if (query === undefined) sendError(context.response, { status: 400, text: "error unmarshalling request" });
  return query;
}

function decodedOrUndefined<T>(decode: () => T | undefined): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

async function readSmallBody({
  settings,
  request,
  response,
}: MemberRequest): Promise<Uint8Array | undefined> {
  const { limits } = settings;
  const body = await readBody(request, {
    bytesMax: limits.requestBytesMax,
    timeoutMs: limits.bodyTimeoutMs,
  });
  if (body === undefined) sendTooLarge(response);
  // Disable the idle timeout, because computing the response may take longer.
  request.setTimeout(0);
  return body;
}

/**
 * Parses a HashKVRequest, which is JSON. A missing revision is zero, which means the current one. Returns undefined when
 * the request is malformed.
 */
function hashRequestOf(body: Uint8Array): (HashKvOptions & { readonly revision: number }) | undefined {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder().decode(body));
  } catch {
    return undefined;
  }
  if (typeof value !== "object" || value === null) return undefined;
  const { revision = 0, first, verify, barrier } = value as HashKvOptions & { readonly revision?: number };
  const isPartValid = first === undefined || (Number.isSafeInteger(first) && first >= 0 && first <= revision);
  if (!Number.isSafeInteger(revision) || !isPartValid) return undefined;
  // The members' current revisions differ, so only hashes at a given revision can be compared.
  return { revision, first, verify: verify === true && revision > 0, barrier: barrier === true };
}

/** Leaves out fields that are zero, as Go does. */
function nonZero(fields: Readonly<Record<string, number>>): Readonly<Record<string, number>> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== 0));
}

function setClusterIdHeader({ local }: PeerSettings, response: ServerResponse): void {
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
}
