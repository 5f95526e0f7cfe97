// Gives the Pods of the operator, the members and the agents proxy variables, as AKS does in a cluster that has a proxy.
import { proxyVariables } from "../k8s/support/strictness.ts";

const apiVersion = "admissionregistration.k8s.io/v1beta1";

export const proxyInjectionFlags = [
  "--feature-gates=MutatingAdmissionPolicy=true",
  `--runtime-config=${apiVersion}=true`,
] as const;

/** Returns a policy and its binding. `directHosts` are the addresses of the object storage. */
export function proxyInjection(directHosts: readonly string[]): readonly object[] {
  const metadata = { name: "platform-proxy" };
  const variables = Object.entries({ ...proxyVariables, no_proxy: directHosts.join() });
  const mutations = ["containers", "initContainers"].map((list) => {
    const env = variables.map(
      ([name, value]) => `Object.spec.${list}.env{name: '${name}', value: '${value}'}`,
    );
    const containers = `object.spec.?${list}.orValue([]).map(one, Object.spec.${list}{name: one.name, env: [${env}]})`;
    const expression = `Object{spec: Object.spec{${list}: ${containers}}}`;
    return { patchType: "ApplyConfiguration", applyConfiguration: { expression } };
  });
  const spec = {
    matchConstraints: {
      resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] }],
      objectSelector: { matchLabels: { "app.kubernetes.io/name": "etcdlike" } },
    },
    failurePolicy: "Fail",
    reinvocationPolicy: "Never",
    mutations,
  };
  return [
    { apiVersion, kind: "MutatingAdmissionPolicy", metadata, spec },
    { apiVersion, kind: "MutatingAdmissionPolicyBinding", metadata, spec: { policyName: metadata.name } },
  ];
}
