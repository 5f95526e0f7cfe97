// Recognizes the objects of a Helm release, and the Secrets in which Helm records its versions.

import type { ObjectId } from "./keys.ts";
import { fieldAt, textAt } from "./stored-object.ts";

/** Returns NAMESPACE/NAME of the release that a Secret records. The name is enough, so the Secret may be encrypted. */
export function releaseOfRecord({ path, namespace, name }: ObjectId): string | undefined {
  const release = path === "secrets" ? /^sh\.helm\.release\.v1\.(.+)\.v\d+$/.exec(name)?.[1] : undefined;
  return release && `${namespace}/${release}`;
}

/** Returns NAMESPACE/NAME of the release that the object belongs to. */
export function helmReleaseOf(id: ObjectId, object: unknown): string | undefined {
  const annotations = fieldAt(object, "metadata", "annotations");
  const name = textAt(annotations, "meta.helm.sh/release-name");
  return name === ""
    ? releaseOfRecord(id)
    : `${textAt(annotations, "meta.helm.sh/release-namespace")}/${name}`;
}
