// Compares the members' KV hashes. Each hash reads a member's whole store, so this runs only when the user asks for it.

import { RequestError } from "../../../common/etcd-client/member-client.ts";
import { services } from "../../../wire/services.ts";
import { nameText } from "../accounts.ts";
import type { HashComparison, MemberHash, MemberRow } from "../calls.ts";
import { isDenied, isFrom, type Target } from "./member-checks.ts";

/** The time for one member's hash. A store of 20 GB needs about a minute. */
const hashTimeoutMs = 10 * 60_000;
const attemptsMax = 4;

/** `members` has all members of the cluster, and `targets` those that have responded. */
export async function compareHashes(
  { members, targets }: { readonly members: readonly MemberRow[]; readonly targets: readonly Target[] },
  { timeoutMs, stop }: { readonly timeoutMs: number; readonly stop: AbortSignal | undefined },
): Promise<HashComparison> {
  // A learner rejects HashKV.
  const voters = targets.filter(({ status }) => !status.isLearner);
  if (voters.length === 0) return notCompared("no voter has reported its status");
  let hasDiffered = false;
  let earlier = voters.map(({ status }) => status.header?.revision ?? 0);
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    let hashes: readonly MemberHash[] | undefined;
    try {
      const revisions = await revisionsOf(voters, timeoutMs);
      // For the revision of a compaction, a member returns the hash that it computed then, and reads nothing. An idle
      // cluster stays at such a revision, so it is asked for the revision 0.
      const isIdle = new Set([...earlier, ...revisions]).size === 1;
      earlier = revisions;
      hashes = await hashesAt(voters, isIdle ? 0 : Math.min(...revisions), stop);
    } catch (error) {
      return comparisonOfError(error);
    }
    if (hashes === undefined) continue;
    if (new Set(hashes.map(({ hash }) => hash)).size === 1) return agreementOf(hashes, members);
    if (hasDiffered) return differenceOf(hashes);
    // If no key exists, etcd hashes records that a running compaction has yet to delete. So a difference must repeat.
    hasDiffered = true;
  }
  const reason = `the members' revisions or compact revisions did not match in ${attemptsMax} attempts`;
  return notCompared(hasDiffered ? `${reason}, apart from one in which the hashes differed` : reason);
}

async function revisionsOf(voters: readonly Target[], timeoutMs: number): Promise<number[]> {
  const statuses = await Promise.all(
    voters.map(({ client }) => client.call(services.maintenance.status, {}, timeoutMs)),
  );
  return statuses.map(({ header }) => header?.revision ?? 0);
}

/** Returns undefined unless all hashes cover the same revisions. The revision 0 means each member's current one. */
async function hashesAt(
  voters: readonly Target[],
  revision: number,
  stop: AbortSignal | undefined,
): Promise<readonly MemberHash[] | undefined> {
  const hashes: MemberHash[] = [];
  // One member at a time, because etcd applies no writes while it hashes.
  for (const voter of voters) {
    const next = await hashOf(voter, revision, stop);
    const first = hashes[0] ?? next;
    if (next === undefined) return undefined;
    if (next.revision !== first?.revision || next.compactRevision !== first.compactRevision) return undefined;
    hashes.push(next);
  }
  return hashes;
}

/** Returns undefined if the member does not have the revision, or if another member has responded. */
async function hashOf(
  voter: Target,
  revision: number,
  stop: AbortSignal | undefined,
): Promise<MemberHash | undefined> {
  try {
    const response = await voter.client.call(services.maintenance.hashKV, { revision }, hashTimeoutMs, stop);
    const { header, hash, compactRevision, hashRevision } = response;
    if (!isFrom(voter, header)) return undefined;
    // Before 3.6, etcd has no `hashRevision`, and its header has the revision at which the hash began.
    const hashedRevision = revision || hashRevision || (header?.revision ?? 0);
    return { member: voter.name, hash, revision: hashedRevision, compactRevision };
  } catch (error) {
    if (error instanceof RequestError && error.status === "OUT_OF_RANGE") return undefined;
    throw error;
  }
}

function agreementOf(hashes: readonly MemberHash[], members: readonly MemberRow[]): HashComparison {
  const names = hashes.map(({ member }) => member);
  const agreement = `the same KV hash at revision ${hashes[0]?.revision}`;
  const omissions = members
    .filter(({ name }) => !names.includes(name))
    .map(({ name, role }) =>
      role === "learner" ? `${name} is a learner` : `${name} has not reported its status`,
    );
  if (omissions.length === 0) return { outcome: "equal", text: `Every member has ${agreement}.`, hashes };
  const text = `Not all KV hashes were compared: ${omissions.join(", ")}. Every other member has ${agreement}.`;
  return { outcome: "incomplete", text, hashes };
}

function differenceOf(hashes: readonly MemberHash[]): HashComparison {
  const groups = [...new Set(hashes.map(({ hash }) => hash))].map((hash) => {
    const names = hashes.filter((one) => one.hash === hash).map(({ member }) => member);
    return `${hash} on ${names.join(", ")}`;
  });
  const text = `The members have different data: at revision ${hashes[0]?.revision}, the KV hash is ${groups.join(" and ")}.`;
  return { outcome: "different", text, hashes };
}

function notCompared(reason: string): HashComparison {
  return { outcome: "incomplete", text: `The KV hashes were not compared, because ${reason}.`, hashes: [] };
}

/** Rethrows anything but a RequestError. */
function comparisonOfError(error: unknown): HashComparison {
  if (!(error instanceof RequestError)) throw error;
  if (isDenied(error)) return notCompared("that needs the root role");
  const text = `The comparison of the KV hashes failed: ${nameText(error.message)}`;
  return { outcome: "failed", text, hashes: [] };
}
