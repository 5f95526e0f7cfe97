// The command `status`. It reads only Kubernetes objects, so it works while no member responds.

import { partialExitCode } from "../../../node/common/cli/program.ts";
import { isStatus } from "../../kube/client.ts";
import { kinds, type Resource } from "../../kube/objects.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Restore, Schedule, Snapshot } from "../../model/snapshot-objects.ts";
import { type Api, explain } from "../api.ts";
import { type Command, finish } from "../command.ts";
import { conditionOf, type StatusFacts } from "../status/facts.ts";
import { pageLines, pageOf } from "../status/page.ts";

export const status: Command = {
  synopsis: "[CLUSTER]",
  summary: "Shows the members, backups and certificates, and what to do about each problem.",
  details: `The exit code is 1 if a problem is Critical or a Warning, and otherwise 3 if something could not be checked. Scripts can read
.state and .problems with -o json.`,
  wordCount: [0, 1],
  flags: {},
  async run(context) {
    const facts = await readFacts(context.api, await context.api.cluster(context.words[0]));
    const page = pageOf(facts);
    await finish(context, page, pageLines(page, facts.nowMs));
    if (page.problems.some(({ severity }) => severity !== "Notice")) return 1;
    return page.unchecked.length > 0 ? partialExitCode : 0;
  },
};

/** If a list cannot be read, it is returned empty, and `listErrors` contains the error. */
export async function readFacts(api: Api, cluster: Cluster): Promise<StatusFacts> {
  const listErrors = new Map<string, string>();
  const listed = <T extends Snapshot | Schedule | Restore>(resource: Resource) =>
    api.listFor<T>(resource, cluster).catch((error) => {
      listErrors.set(resource.plural, explain(error));
      return [];
    });
  const unhealthy = (cluster.status?.members ?? []).filter(({ health }) => health !== "Healthy");
  const nodes = [...new Set(unhealthy.flatMap(({ nodeName }) => nodeName ?? []))].map(async (name) => {
    try {
      const node = await api.request<object>({
        method: "GET",
        path: `/api/v1/nodes/${encodeURIComponent(name)}`,
      });
      return conditionOf(node, "Ready")?.status === "True" ? [] : [[name, "is not ready"] as const];
    } catch (error) {
      if (isStatus(error, 404)) return [[name, "no longer exists"] as const];
      listErrors.set("nodes", explain(error));
      return [];
    }
  });
  const [snapshots, schedules, restores, nodeProblems] = await Promise.all([
    listed<Snapshot>(kinds.snapshot),
    listed<Schedule>(kinds.schedule),
    listed<Restore>(kinds.restore),
    Promise.all(nodes),
  ]);
  return {
    nowMs: Date.now(),
    cluster,
    snapshots,
    schedules,
    restores,
    nodeProblems: new Map(nodeProblems.flat()),
    listErrors,
  };
}
