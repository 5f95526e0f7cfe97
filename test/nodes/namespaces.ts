// Test files share one Kubernetes cluster. Each file has separate namespaces, which the runner deletes after the file's
// process exits.
import { basename } from "node:path";
import { limitRangeIn } from "../k8s/support/strictness.ts";

/** The name of the running test file, and of the namespace for its clusters. */
export const namespace = basename(process.argv[1] ?? "", ".test.ts");
export const operatorNamespace = `${namespace}-operator`;
/** Its value names the test file that a namespace belongs to. */
export const ownerLabel = "example.com/test-file";

/** A namespace of this file, with a default CPU request: a member without one gets no CPU while a Job starts on its node. */
export function namespaceObjects(name: string, labels: object = {}): readonly object[] {
  return [
    {
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name, labels: { [ownerLabel]: namespace, ...labels } },
    },
    limitRangeIn(name, { cpu: "50m" }),
  ];
}
