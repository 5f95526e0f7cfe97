// Generates Kubernetes objects with the sizes and contents of a small cluster.
import type { Random } from "../../../node/lib/random.ts";
import { range } from "./files.ts";

export const namespaces = ["shop", "billing", "monitoring", "ingress"] as const;

export interface Resource {
  /** The path of the API group and version. */
  readonly group: string;
  /** Returns the fields of a new version of an object, except its name. */
  fields(random: Random, namespace: string): object;
}

export const resources = {
  secrets: { group: "/api/v1", fields: secret },
  configmaps: { group: "/api/v1", fields: configMap },
  deployments: { group: "/apis/apps/v1", fields: deployment },
  events: { group: "/api/v1", fields: event },
  leases: { group: "/apis/coordination.k8s.io/v1", fields: lease },
} as const satisfies Record<string, Resource>;

export type ResourceName = keyof typeof resources;

export function randomBytes(random: Random, count: number): Buffer {
  return Buffer.from(range(0, count).map(() => random.below(256)));
}

/** Most Secrets hold text, such as a token or a certificate. One in ten holds a binary key. */
function secret(random: Random): object {
  const bytes = randomBytes(random, 30 + random.below(random.below(4) === 0 ? 3000 : 600));
  const content = random.below(10) === 0 ? bytes : Buffer.from(bytes.toString("base64"));
  return { data: { credentials: content.toString("base64") } };
}

/** One ConfigMap in fifteen has 10 to 60 KiB. */
function configMap(random: Random): object {
  const lineCount = random.below(15) === 0 ? 400 + random.below(2000) : 2 + random.below(60);
  const lines = range(0, lineCount).map((line) => `setting.${line} = ${random.bits32()}`);
  return { data: { "application.properties": lines.join("\n") } };
}

function deployment(random: Random): object {
  const labels = { app: "server" };
  const env = range(0, random.below(12)).map((i) => ({ name: `OPTION_${i}`, value: `${random.bits32()}` }));
  const containers = [{ name: "server", image: `registry.example/server:1.${random.below(100)}`, env }];
  const template = { metadata: { labels }, spec: { containers } };
  return { spec: { replicas: random.below(10), selector: { matchLabels: labels }, template } };
}

function event(random: Random, namespace: string): object {
  const name = `server-${random.bits32().toString(16)}`;
  return {
    involvedObject: { kind: "Pod", namespace, name },
    type: "Normal",
    reason: "Scheduled",
    message: `Successfully assigned ${namespace}/${name} to node-${random.below(20)}`,
  };
}

function lease(random: Random): object {
  const renewTime = new Date().toISOString().replace("Z", "000Z");
  return { spec: { holderIdentity: `node-${random.bits32()}`, leaseDurationSeconds: 40, renewTime } };
}
