// The rules of the strictest platforms, which every test cluster enforces. docs/kubernetes/platforms.md names the platforms.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { apply, type Cli } from "./kubectl.ts";

/** Nothing listens on this port, so a client that uses the proxy fails. AKS gives such variables to every Pod. */
export const proxyVariables = {
  https_proxy: "http://127.0.0.1:1",
  http_proxy: "http://127.0.0.1:1",
} as const;

/** Returns the flags of kube-apiserver for OpenShift's admission plugin, and for restricted Pod Security in all namespaces. */
export async function strictAdmissionFlags(directory: string): Promise<readonly string[]> {
  const file = join(directory, "admission.json");
  const configuration = {
    apiVersion: "pod-security.admission.config.k8s.io/v1",
    kind: "PodSecurityConfiguration",
    defaults: { enforce: "restricted" },
    exemptions: { namespaces: ["kube-system"] },
  };
  const plugins = [{ name: "PodSecurity", configuration }];
  await writeFile(
    file,
    JSON.stringify({ apiVersion: "apiserver.config.k8s.io/v1", kind: "AdmissionConfiguration", plugins }),
  );
  return [
    "--enable-admission-plugins=OwnerReferencesPermissionEnforcement",
    `--admission-control-config-file=${file}`,
  ];
}

/** The security context with which a test's own container meets restricted Pod Security. */
export const restricted = {
  runAsNonRoot: true,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  seccompProfile: { type: "RuntimeDefault" },
} as const;

/** The default limit for ephemeral storage is that of GKE Autopilot. */
export function limitRangeIn(namespace: string, defaultRequest: object = {}): object {
  const limit = {
    type: "Container",
    default: { "ephemeral-storage": "1Gi" },
    defaultRequest: { "ephemeral-storage": "10Mi", ...defaultRequest },
  };
  return {
    apiVersion: "v1",
    kind: "LimitRange",
    metadata: { name: "defaults", namespace },
    spec: { limits: [limit] },
  };
}

const podSpec = "object.spec.template.spec";

/** Each rule has the GROUP/RESOURCE that it applies to, and a CEL expression that must be true. */
const rules = {
  // OVN-Kubernetes would read the name as all ports.
  "numeric-ports": [
    "networking.k8s.io/networkpolicies",
    "object.spec.?ingress.orValue([]).all(rule, rule.?ports.orValue([]).all(one, type(one.?port.orValue(0)) == int))",
  ],
  // OpenShift demands this permission for the addresses of Pods.
  "restricted-endpoints": [
    "discovery.k8s.io/endpointslices",
    "authorizer.group('discovery.k8s.io').resource('endpointslices').subresource('restricted')" +
      ".namespace(request.namespace).check('create').allowed()",
  ],
  // GKE Autopilot allows few topology keys, and demands a large CPU request.
  "anti-affinity": [
    "apps/deployments",
    `${podSpec}.?affinity.?podAntiAffinity.?requiredDuringSchedulingIgnoredDuringExecution.orValue([]).all(term, ` +
      "term.topologyKey in ['kubernetes.io/hostname', 'topology.kubernetes.io/zone'] && " +
      `${podSpec}.containers.all(one, quantity(one.?resources.?requests.?cpu.orValue('0')).compareTo(quantity('500m')) >= 0))`,
  ],
  // GKE Autopilot evicts a Pod that uses more than it has requested.
  "scratch-space": [
    "batch/jobs",
    `${podSpec}.containers.all(one, !one.?args.orValue([]).exists(arg, arg.startsWith('--scratch-dir')) || ` +
      "'ephemeral-storage' in one.?resources.?requests.orValue({}))",
  ],
} as const;

export type PlatformRule = keyof typeof rules;

/** Returns the labels that exempt a namespace from these rules. */
export function exemptionFrom(...names: readonly PlatformRule[]): Readonly<Record<string, string>> {
  return Object.fromEntries(names.map((name) => [`exempt.example.com/${name}`, "true"]));
}

/** Creates the admission policies and the default namespace's LimitRange, and waits until the policies are in effect. */
export async function enforcePlatformRules(kubectl: Cli, apiVersion: string): Promise<void> {
  const objects = Object.entries(rules).flatMap(([name, [target, expression]]) => {
    const [group, resource] = target.split("/");
    const metadata = { name: `platform-${name}` };
    const matchConstraints = {
      resourceRules: [
        { apiGroups: [group], apiVersions: ["*"], operations: ["CREATE", "UPDATE"], resources: [resource] },
      ],
      namespaceSelector: {
        matchExpressions: [{ key: `exempt.example.com/${name}`, operator: "DoesNotExist" }],
      },
    };
    const validations = [{ expression, message: `the platform has the rule ${name}` }];
    return [
      { apiVersion, kind: "ValidatingAdmissionPolicy", metadata, spec: { matchConstraints, validations } },
      {
        apiVersion,
        kind: "ValidatingAdmissionPolicyBinding",
        metadata,
        spec: { policyName: metadata.name, validationActions: ["Deny"] },
      },
    ];
  });
  await eventually("the platform's rules are created", async () => {
    const { code, stderr } = await apply(kubectl, ...objects, limitRangeIn("default"));
    // The API server creates the default namespace a moment after it is ready.
    if (code !== 0 && !stderr.includes('namespaces "default" not found')) throw new Error(stderr);
    return code === 0;
  });
  // The API server loads the policies in the order of their creation, so the last one stands for all.
  const trial = ["create", "job", "trial", "--image=trial", "--dry-run=client", "-o=json"];
  const job = JSON.parse(await kubectl(...trial));
  job.spec.template.spec.containers[0].args = ["--scratch-dir=/scratch"];
  await eventually("the platform's rules are in effect", async () => {
    const { stderr } = await kubectl.withInput(JSON.stringify(job), "create", "--dry-run=server", "-f", "-");
    return stderr.includes("the platform has the rule scratch-space");
  });
}
