// Finds the keys that an undo has to read, and checks that it can work at all. The functions throw an Error if it cannot.

import { successor } from "../../../lib/bytes.ts";
import { stringOfBytes } from "../../../lib/text/go-string.ts";
import { idOfSelected } from "../../archive/commands/selector-flags.ts";
import { idOfNamespace, keyOfObject, type ObjectId, type Selector } from "../../kubernetes/keys.ts";
import { resourceNamed } from "../../kubernetes/resources.ts";
import { isTerminating, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { KeySource } from "../key-source.ts";
import { spansOfObjects } from "./find-objects.ts";
import { paths } from "./kinds.ts";
import { nameOf, type Pair, type PairSources, type Scope } from "./pairs.ts";

/** A terminating object gets a few more updates of its status and finalizers. */
const terminatingVersionsMax = 100;

export interface Selection extends Scope {
  /** The selected object or Namespace. A Helm release has none. */
  readonly subject: ObjectId | undefined;
  readonly isRoot: (pair: Pair) => boolean;
}

/** `release` is the name of a Helm release in the selector's namespace. */
export async function selectionOf(
  selector: Selector,
  release: string | undefined,
  sources: PairSources,
): Promise<Selection> {
  const { past, root } = sources;
  await checkSameCluster(sources);
  const named = namedIdOf(selector, sources);
  const subject = release === undefined ? (named ?? idOfNamespace(selector.namespace ?? "")) : undefined;
  if (subject !== undefined) await checkTarget(subject, root, past.reader);
  // The dependents of a cluster-scoped object, and the objects of a release, can be anywhere.
  const namespace = subject?.path === paths.namespace ? subject.name : subject?.namespace;
  const spans = [...(await spansOfObjects(past.reader, { root, namespace }))];
  if (namespace !== undefined) {
    const key = keyOfObject(root, idOfNamespace(namespace));
    spans.push({ start: key, end: successor(key) });
  }
  const current = subject && (await sources.present.get(keyOfObject(root, subject)));
  const isRoot = ({ name, old }: Pair) =>
    subject === undefined
      ? old?.summary?.release === `${selector.namespace}/${release}`
      : name === nameOf(subject);
  const isBeingDeleted =
    namespace !== undefined && current !== undefined && isTerminating(objectOf(current.value));
  return { spans, namespace, named, subject, isRoot, isBeingDeleted };
}

function namedIdOf(selector: Selector, { resources, past }: PairSources): ObjectId | undefined {
  if (selector.object === undefined) return undefined;
  const resource = resourceNamed(selector.object.kind, resources);
  if (resource !== undefined) return idOfSelected(selector, resource);
  throw new Error(
    `the kind "${selector.object.kind}" is not built in, and no CRD defined it at revision ${past.reader.revision}`,
  );
}

/** The backup, etcd and the kubeconfig must all belong to one cluster. The namespace kube-system has the same UID for life. */
async function checkSameCluster({ root, past, present, api }: PairSources): Promise<void> {
  const key = keyOfObject(root, idOfNamespace("kube-system"));
  const now = await present.get(key);
  if (now === undefined)
    throw new Error(`this etcd has no key ${stringOfBytes(key)}: check --endpoints and --etcd-prefix`);
  past.checkHistory?.(now, await past.reader.get(key));
  const served = await api.get({
    apiVersion: "v1",
    kind: "Namespace",
    namespace: undefined,
    name: "kube-system",
  });
  const stored = objectOf(now.value);
  const isSame =
    stored === undefined
      ? served?.metadata.resourceVersion === String(now.modRevision)
      : served?.metadata.uid === textAt(stored, "metadata", "uid");
  if (!isSame)
    throw new Error(
      "the kubeconfig belongs to another cluster than this etcd: check --kubeconfig, --context and --endpoints",
    );
}

/** The selected object must have existed at the target revision, and its deletion must not have begun. */
async function checkTarget(id: ObjectId, root: string, past: KeySource): Promise<void> {
  const key = keyOfObject(root, id);
  const what = id.path === paths.namespace ? `the namespace ${id.name}` : id.name;
  const advice = '"etcdlike archive deletions LOCATION" shows the revision before its deletion';
  let kv = await past.get(key);
  if (kv === undefined)
    throw new Error(
      `${what} did not exist at revision ${past.revision}: there was no key ${stringOfBytes(key)}. ${advice}`,
    );
  if (!isTerminating(objectOf(kv.value))) return;
  const problem = `${what} was already being deleted at revision ${past.revision}`;
  for (let left = terminatingVersionsMax; kv !== undefined && left > 0; left--) {
    const before: number = kv.modRevision - 1;
    kv = await past.getAt(key, before);
    if (kv !== undefined && !isTerminating(objectOf(kv.value)))
      throw new Error(`${problem}. For the state before the deletion began, pass --to-revision ${before}`);
  }
  throw new Error(`${problem}. ${advice}`);
}
