// What the controllers share about the operator's copies of objects.
import type { KubeObject, Resource } from "../kube/objects.ts";
import type { Reflector } from "./reflector.ts";

/** An object in a namespace whose copies are not complete is looked at again after this time. */
export const unsyncedRetryMs = 2_000;

/** The copy of one kind. `namespace` is undefined for a copy of all namespaces. */
export interface Watched {
  readonly resource: Resource;
  readonly namespace: string | undefined;
  readonly name: string;
  readonly reflector: Reflector<KubeObject>;
}
