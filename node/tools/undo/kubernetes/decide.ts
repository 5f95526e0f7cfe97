// Decides what an undo does with each selected object. It creates what is missing, and changes an object that exists only if
// the user has named it or has asked to cancel its deletion. It deletes nothing. The functions are pure.

import { Family } from "./family.ts";
import { holdsData, paths } from "./kinds.ts";
import type { Pair } from "./pairs.ts";
import type { Summary } from "./summary.ts";

export type Decision =
  /** "finish" puts back the owners and managedFields of an object that exists. */
  | { readonly action: "create" | "revert" | "cancel" | "finish" }
  /** "leave" is for a missing object that Kubernetes creates again, or that must stay deleted. */
  | { readonly action: "leave" | "none" }
  | { readonly action: "keep" | "skip" | "unreadable"; readonly reason: string };

export type Decisions = ReadonlyMap<Pair, Decision>;

export interface Request {
  /** Whether an object is selected, together with all that Kubernetes deletes with it. */
  readonly isRoot: (pair: Pair) => boolean;
  /** The name of the one object that may be reverted. */
  readonly named: string | undefined;
  readonly cancelsDeletion: boolean;
}

/** Returns why kube-apiserver cannot take the old version of an object, if it cannot. */
export type ObstacleOf = (pair: Pair) => string | undefined;

const cancelAdvice = "it is being deleted: pass --cancel-deletion to stop that, or wait until it is gone";

/** Returns the decisions in the order of the pairs. */
export function decide(pairs: readonly Pair[], request: Request, obstacleOf: ObstacleOf): Decisions {
  const family = new Family(pairs, "old");
  const selected = family.deletedWith(pairs.filter((pair) => pair.old !== undefined && request.isRoot(pair)));
  const byName = new Map(pairs.map((pair) => [pair.name, pair]));
  const context = { request, family, byName, pairs };
  const decisions = new Map<Pair, Decision>();
  for (const pair of pairs) {
    // The owners of an unreadable object are unknown, so it may belong to the selection.
    const mayBelong = pair.old !== undefined && pair.old.summary === undefined && pair.now === undefined;
    if (!selected.has(pair) && !mayBelong) continue;
    const decision = decideOn(pair, context);
    const obstacle = isWrite(decision) ? obstacleOf(pair) : undefined;
    decisions.set(pair, obstacle === undefined ? decision : skip(obstacle));
  }
  for (const [pair, { action }] of decisions) {
    if (action !== "skip" || !holdsData(pair.id.path)) continue;
    for (const owner of family.allOwnersOf(pair))
      if (decisions.get(owner)?.action === "create") decisions.set(owner, skip(heldBackText(pair)));
  }
  return decisions;
}

export function isWrite({ action }: Decision): boolean {
  return action === "create" || action === "revert" || action === "cancel" || action === "finish";
}

export function heldBackText({ name }: Pair): string {
  return `its controller would replace ${name}, which is not back`;
}

interface Context {
  readonly request: Request;
  readonly family: Family;
  readonly byName: ReadonlyMap<string, Pair>;
  readonly pairs: readonly Pair[];
}

const skip = (reason: string): Decision => ({ action: "skip", reason });

function decideOn(pair: Pair, context: Context): Decision {
  const [old, now] = [pair.old?.summary, pair.now?.summary];
  if (old === undefined)
    return pair.now === undefined
      ? { action: "unreadable", reason: pair.old?.problem ?? "" }
      : { action: "none" };
  if (pair.name !== context.request.named && isLeftOut(pair, old, context))
    return { action: pair.now === undefined ? "leave" : "none" };
  if (pair.id.path === paths.node)
    return skip("a kubelet must register its Node, because another may have its Pod addresses");
  if (pair.now === undefined) return checkedForPvcs({ action: "create" }, pair, context);
  if (now === undefined)
    return { action: "keep", reason: `its current version cannot be read: ${pair.now.problem}` };
  if (now.isTerminating) return decideOnTerminating(pair, { old, now }, context.request);
  const isNewer = now.uid !== old.uid;
  if (isNewer && now.isDefaultAccount && !old.isDefaultAccount) return { action: "create" };
  if (isUnfinished(pair, { old, now }, context)) return { action: "finish" };
  if (pair.name === context.request.named && pair.now.modRevision !== pair.old?.modRevision) {
    const isBound = [paths.pod, paths.job, paths.pvc, paths.volume].some((path) => path === pair.id.path);
    if (!isBound) return checkedForPvcs({ action: "revert" }, pair, context);
    if (now.contentHash !== old.contentHash)
      return skip(`a ${old.kind} cannot be reverted: change it with kubectl`);
  }
  if (now.contentHash === old.contentHash) return { action: "none" };
  return { action: "keep", reason: isNewer ? "it was created again since" : "it has changed since" };
}

function isLeftOut(pair: Pair, old: Summary, { family, byName }: Context): boolean {
  const { path, namespace, name } = pair.id;
  if (old.isGenerated || old.isTerminating) return true;
  if (path === paths.endpoints)
    return byName.get(`${paths.service}/${namespace}/${name}`)?.old?.summary?.hasSelector === true;
  const owners = family.ownersOf(pair);
  // These start Pods. Their owner has had the chance to create them again, so it has deleted them on purpose.
  const isRun = path === "replicasets" || path === paths.job;
  if (isRun && pair.now === undefined && owners.some(({ now }) => now !== undefined)) return true;
  const staysDeleted = ({ old: owner, now }: Pair) =>
    now === undefined && (owner?.summary?.isGenerated === true || owner?.summary?.isTerminating === true);
  return owners.length > 0 && owners.every(staysDeleted);
}

interface Versions {
  readonly old: Summary;
  readonly now: Summary;
}

function decideOnTerminating(
  { id, now: version }: Pair,
  { old, now }: Versions,
  { cancelsDeletion }: Request,
): Decision {
  const wait = "wait until it is gone";
  if (now.uid !== old.uid) return skip(`a newer object with its name is being deleted: ${wait}`);
  if (id.path === paths.pod) return skip(`the kubelet is stopping it: ${wait}`);
  if (now.finalizers.some((one) => one === "foregroundDeletion" || one === "orphan"))
    return skip(`the garbage collector is deleting it: ${wait}`);
  if (version?.isEncrypted)
    return skip(`it is being deleted, which cannot be canceled for an encrypted object: ${wait}`);
  return cancelsDeletion ? { action: "cancel" } : skip(cancelAdvice);
}

/** An interrupted undo leaves such objects. So does a garbage collector that has not yet deleted those of a missing owner. */
function isUnfinished(pair: Pair, { old, now }: Versions, { family }: Context): boolean {
  if (now.isUnfinished && !old.isUnfinished) return true;
  if (now.isUnfinished && now.uid !== old.uid && now.owners.length < old.owners.length) return true;
  const isReplaced = (owner: Pair) =>
    owner.now?.modRevision !== owner.old?.modRevision && owner.now?.summary?.uid !== owner.old?.summary?.uid;
  return family
    .ownersOf(pair)
    .some((owner) => isReplaced(owner) && now.owners.some(({ uid }) => uid === owner.old?.summary?.uid));
}

/** kube-apiserver does not object if the old version makes a controller scale down, and delete the PVCs that it has added since. */
function checkedForPvcs(decision: Decision, pair: Pair, { pairs }: Context): Decision {
  const { claimPrefixes = [], keptOrdinals } = pair.old?.summary ?? {};
  if (decision.action === "create" && keptOrdinals === undefined) return decision;
  const isSurplus = ({ id }: Pair) => {
    const [, prefix = "", ordinal] = /^(.*-)(\d+)$/.exec(id.name) ?? [];
    const [start, end] = keptOrdinals ?? [0, Infinity];
    return (
      id.namespace === pair.id.namespace &&
      claimPrefixes.includes(prefix) &&
      (Number(ordinal) < start || Number(ordinal) >= end)
    );
  };
  const pvcs = pairs.filter(({ id, now }) => id.path === paths.pvc && now !== undefined);
  const present = pair.id.path === paths.statefulSet ? undefined : new Family(pairs, "now");
  const endangered = pvcs.find((pvc) =>
    present ? pvc.old === undefined && present.allOwnersOf(pvc).includes(pair) : isSurplus(pvc),
  );
  if (endangered === undefined) return decision;
  return skip(
    `its controller could then delete the PVC ${endangered.id.name}: if you do not need that data, scale down and delete the PVC first`,
  );
}
