// Plays the kubelet for the only member of a cluster: runs a real member as a process, and writes its address into the
// Pod's status.
import { randomInt } from "node:crypto";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { type Member, start } from "../../tools/member.ts";
import type { Cli } from "./kubectl.ts";

/** The ports of members in Pods. */
const ports = { client: 2379, peer: 2380 };
const metricsPort = 2381;

/** `cluster` must have one member, be in the default namespace, and have spec.tls.peer.mode None. */
export async function startFirstMember(kubectl: Cli, cluster: string): Promise<Member> {
  let name = "";
  await eventually(`${cluster} has a Pod`, async () => {
    const selector = `-l=etcdlike.io/cluster=${cluster}`;
    name = await kubectl("get", "pods", selector, "-o", "jsonpath={.items[*].metadata.name}");
    return name !== "";
  });
  // All of 127.0.0.0/8 is loopback, so a random address avoids conflicts on the fixed ports.
  const host = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.${randomInt(1, 255)}`;
  const peerUrl = `http://${name}.${cluster}-peer.default.svc:${ports.peer}`;
  const args = await kubectl("get", "pod", name, "-o", "jsonpath={.spec.containers[0].args[*]}");
  const quota = args.split(" ").filter((arg) => arg.startsWith("--quota-backend-bytes="));
  const member = await start({
    kind: "etcdlike",
    host,
    ports,
    flags: [
      ...[
        "--name",
        name,
        "--initial-advertise-peer-urls",
        peerUrl,
        "--initial-cluster",
        `${name}=${peerUrl}`,
      ],
      ...quota,
      ...["--listen-metrics-urls", `http://${host}:${metricsPort}`],
    ],
  });
  const state = { running: { startedAt: new Date().toISOString() } };
  const container = { name: "etcdlike", image: "etcdlike", imageID: "", restartCount: 0, ready: true, state };
  const status = {
    phase: "Running",
    podIP: host,
    podIPs: [{ ip: host }],
    containerStatuses: [container],
    conditions: [{ type: "Ready", status: "True" }],
  };
  const patch = JSON.stringify({ status });
  await kubectl("patch", "pod", name, "--subresource=status", "--type=merge", "-p", patch);
  return member;
}
