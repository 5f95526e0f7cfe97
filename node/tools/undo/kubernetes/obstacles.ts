// Asks the cluster what stands in the way of the old objects, so that the preview can say it before the first write.

import { spanOfPrefix } from "../../../common/etcd-client/key-pages.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { idOfNamespace, keyOfObject, type ObjectId } from "../../kubernetes/keys.ts";
import { crdNameOf } from "../../kubernetes/resources.ts";
import { encryptionKeyOf } from "../../kubernetes/stored-object.ts";
import type { ObstacleOf } from "./decide.ts";
import { paths } from "./kinds.ts";
import { nameOf, type Pair, type PairSources, versionOf } from "./pairs.ts";
import type { Route } from "./versions.ts";

/** `isComingBack` says whether the undo creates a Namespace or a CRD, or cancels its deletion. */
export async function obstaclesOf(
  pairs: readonly Pair[],
  {
    routes,
    isComingBack,
  }: { readonly routes: ReadonlyMap<string, Route>; readonly isComingBack: (name: string) => boolean },
  sources: PairSources,
): Promise<ObstacleOf> {
  const known = new Map<string, Promise<string | undefined>>();
  const ofContainer = (id: ObjectId) =>
    isComingBack(nameOf(id))
      ? undefined
      : known.getOrInsertComputed(nameOf(id), () => containerProblemOf(id, sources));
  const obstacles = new Map<Pair, string | undefined>();
  for (const pair of pairs) {
    const { path, namespace } = pair.id;
    const [route, crd] = [routes.get(pair.name), crdNameOf(path)];
    const ofStatus = () =>
      pair.old?.isEncrypted
        ? encryptedText
        : known.getOrInsertComputed(path, () => encryptionProblemOf(path, sources));
    const obstacle =
      (route !== undefined && "problem" in route ? route.problem : undefined) ??
      (namespace === undefined ? undefined : await ofContainer(idOfNamespace(namespace))) ??
      (crd === undefined
        ? undefined
        : await ofContainer({ path: paths.crd, namespace: undefined, name: crd })) ??
      (route !== undefined && "ref" in route && route.needsStatus && pair.now === undefined
        ? await ofStatus()
        : undefined);
    obstacles.set(pair, obstacle);
  }
  return (pair) => obstacles.get(pair);
}

const encryptedText = "it needs its status, which cannot be stored for a kind that is encrypted at rest";

async function containerProblemOf(id: ObjectId, sources: PairSources): Promise<string | undefined> {
  const kv = await sources.present.get(keyOfObject(sources.root, id));
  const what = `${id.path === paths.crd ? "crd" : "namespace"}/${id.name}`;
  if (kv === undefined) return `${what} does not exist: put it back first, or create it`;
  const { summary } = await versionOf(id, kv, sources);
  return summary?.isTerminating ? `${what} is being deleted: put it back first` : undefined;
}

/** Encryption may have been turned on since the target. */
async function encryptionProblemOf(
  path: string,
  { present, root }: PairSources,
): Promise<string | undefined> {
  const key = await present.firstKey(spanOfPrefix(bytesOfString(`${root}${path}/`)));
  const kv = key && (await present.get(key));
  return kv !== undefined && encryptionKeyOf(kv.value) !== undefined ? encryptedText : undefined;
}
