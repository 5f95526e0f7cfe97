// Finds the API version in which kube-apiserver takes an old object. The stored version is not always served.

import { crdInV1 } from "../../kubernetes/crd.ts";
import { crdNameOf } from "../../kubernetes/resources.ts";
import { fitsVersion } from "../../kubernetes/schema.ts";
import { fieldAt, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { StepFile } from "../step-file.ts";
import type { ObjectApi, ObjectRef } from "./api.ts";
import { paths } from "./kinds.ts";
import type { Pair } from "./pairs.ts";
import type { Summary } from "./summary.ts";

/** `needsStatus` is true if the object must be stored together with its status, which the API cannot do. */
export type Route = { readonly ref: ObjectRef; readonly needsStatus: boolean } | { readonly problem: string };

const crdType = { apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition" };

/** Returns the route of each pair that has a readable old version. `isComingBack` says which missing CRDs the undo creates. */
export async function routesOf(
  pairs: readonly Pair[],
  {
    api,
    file,
    isComingBack,
  }: { readonly api: ObjectApi; readonly file: StepFile; readonly isComingBack: (name: string) => boolean },
): Promise<ReadonlyMap<string, Route>> {
  const crds = new Map<string, unknown>();
  const crdNamed = async (name: string) => {
    const { old } =
      pairs.find((pair) => pair.name === `${paths.crd}/${name}` && isComingBack(pair.name)) ?? {};
    const current = await api.get({ ...crdType, namespace: undefined, name });
    return current ?? (old?.summary && crdInV1({ ...objectOf(file.stepAt(old.position).kv.value) }));
  };
  const routes = new Map<string, Route>();
  for (const pair of pairs) {
    const [old, crdName] = [pair.old?.summary, crdNameOf(pair.id.path)];
    if (old === undefined) continue;
    if (crdName !== undefined && !crds.has(crdName)) crds.set(crdName, await crdNamed(crdName));
    routes.set(
      pair.name,
      crdName === undefined ? await builtInRoute(pair, old, api) : customRoute(pair, old, crds.get(crdName)),
    );
  }
  return routes;
}

function routeIn(apiVersion: string, { id }: Pair, { kind }: Summary, needsStatus: boolean): Route {
  return { ref: { apiVersion, kind, namespace: id.namespace, name: id.name }, needsStatus };
}

async function builtInRoute(pair: Pair, old: Summary, api: ObjectApi): Promise<Route> {
  if (pair.id.path === paths.crd) return routeIn(crdType.apiVersion, pair, old, false);
  if (await api.serves(old)) return routeIn(old.apiVersion, pair, old, old.needsStatus);
  const apiVersion = old.apiVersion.replace(/[^/]*$/, "v1");
  if (fitsVersion(old, apiVersion) && (await api.serves({ apiVersion, kind: old.kind })))
    return routeIn(apiVersion, pair, old, old.needsStatus);
  return { problem: `kube-apiserver does not serve ${old.kind} in ${old.apiVersion}` };
}

function customRoute(pair: Pair, old: Summary, crd: unknown): Route {
  if (crd === undefined) return { problem: `its CRD is gone: first put back crd/${crdNameOf(pair.id.path)}` };
  const apiVersionOf = (version: unknown) => `${textAt(crd, "spec", "group")}/${textAt(version, "name")}`;
  const served = listAt(crd, "spec", "versions").filter((version) => fieldAt(version, "served") === true);
  const own = served.find((version) => apiVersionOf(version) === old.apiVersion);
  if (own === undefined) return { problem: `its CRD does not serve ${old.apiVersion}` };
  // Without the subresource, the status is created with the rest.
  if (!old.needsStatus || pair.now !== undefined || fieldAt(own, "subresources", "status") === undefined)
    return routeIn(old.apiVersion, pair, old, false);
  const storage = served.find((version) => fieldAt(version, "storage") === true);
  const isOnlyRelabeled =
    storage !== undefined && textAt(crd, "spec", "conversion", "strategy") !== "Webhook";
  if (storage === own || isOnlyRelabeled) return routeIn(apiVersionOf(storage), pair, old, true);
  return {
    problem: `it needs its status, which cannot be converted from ${old.apiVersion} to the storage version`,
  };
}
