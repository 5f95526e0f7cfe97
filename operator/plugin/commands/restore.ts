// The command `restore`: it previews the data loss, asks for confirmation, creates an EtcdLikeRestore and waits for it.

import { restoreNameMax } from "../../api/restore.ts";
import { kinds } from "../../kube/objects.ts";
import { metricValueOf } from "../../member/metrics-page.ts";
import type { Cluster } from "../../model/objects.ts";
import { restoredDataText } from "../../model/restored-data.ts";
import type { Restore, Snapshot } from "../../model/snapshot-objects.ts";
import { type Api, explain } from "../api.ts";
import { type Command, finish, waitFlags, waitFor, waitMsOf } from "../command.ts";
import { memberNamed, servingMembers, tryMembers } from "../connect/connection.ts";
import { metricsOf } from "../connect/tunnel.ts";
import { planOf, targetOf } from "../restore-plan.ts";
import { conditionOf } from "../status/facts.ts";
import { isClusterReady, progressOf } from "../status/page.ts";
import { ask, note, print } from "../terminal.ts";
import { tableLines } from "../text.ts";
import { namePrefixOf, progressOfRun } from "./backup.ts";
import { assertManaged } from "./members.ts";

export const restore: Command = {
  synopsis: "CLUSTER (--snapshot NAME | --to-time TIME | --to-revision N | --latest | --survivor) [flags]",
  summary: "Replaces all data of the cluster with an earlier state.",
  details: `Says what would be lost, and asks you to type the cluster's name. The operator verifies the backup before it stops any member.
To put back only some keys, without downtime, use "kubectl etcdlike undo".`,
  wordCount: [1, 1],
  flags: {
    snapshot: { value: "NAME", help: "restore this EtcdLikeSnapshot" },
    "to-time": {
      value: "TIME",
      help: 'restore a time from the archive, such as 2026-03-10T02:00:00Z or "10m ago"',
    },
    "to-revision": { value: "N", help: "restore a revision from the archive" },
    timeline: {
      value: "ID",
      help: "the timeline: a number of the archive, or with --latest also a hexadecimal ID of snapshots",
    },
    latest: { help: "restore the end of the archive or the newest verified snapshot, whichever is newer" },
    history: { value: "ID", help: "another name for --timeline" },
    survivor: { help: "after quorum is lost, keep the data of a surviving member" },
    member: {
      value: "NAME",
      help: "the surviving member (default: the one with the most up-to-date Raft log)",
    },
    "accept-behind": { help: "use that member even if others are ahead of it" },
    yes: { short: "y", help: "do not ask for confirmation" },
    "dry-run": { help: "only print what would be restored and lost" },
    ...waitFlags,
  },
  async run(context) {
    const { api, given, words, isJson } = context;
    const [target, waitMs] = [targetOf(given, Date.now()), waitMsOf(given)];
    const cluster = await api.cluster(words[0]);
    const { name, namespace } = cluster.metadata;
    assertManaged(cluster);
    if (target.kind === "survivor" && target.member !== undefined) memberNamed(cluster, target.member);
    const earlier = (await api.listFor<Restore>(kinds.restore, cluster)).find(
      (one) => progressOfRun(one) !== undefined,
    );
    const snapshots = await api.list<Snapshot>(kinds.snapshot);
    const revision = target.kind === "survivor" ? undefined : await revisionOf(api, cluster);
    const { source, restores, loses } = planOf(target, { nowMs: Date.now(), cluster, snapshots, revision });
    const object = {
      metadata: { generateName: namePrefixOf(cluster, "restore", restoreNameMax) },
      spec: { clusterRef: { name }, consent: name, ...source },
    };
    // The dry run reveals a missing RBAC permission before the confirmation prompt.
    await api.create(kinds.restore, object, { isDryRun: true });
    const preview = tableLines([
      ["Cluster:", `${namespace}/${name}`],
      ["Restores:", restores],
      ["Loses:", loses],
      ["Downtime:", "all members stop until the restore has finished; their PVCs are kept"],
      ...(earlier === undefined
        ? []
        : [["Queued behind:", `EtcdLikeRestore ${earlier.metadata.name}: ${progressOfRun(earlier)}`]]),
    ]);
    if (given.isSet("dry-run"))
      return finish(context, { restores, loses, revision, spec: object.spec }, preview);
    if (isJson) note(...preview);
    else await print(preview);
    if (
      !given.isSet("yes") &&
      (await ask(`Type the name of the cluster (${name}) to restore it: `)) !== name
    ) {
      note("Nothing was changed. Type the name, or pass --yes, to restore.");
      return 1;
    }
    const created = await api.create<Restore>(kinds.restore, object);
    const title = `EtcdLikeRestore ${created.metadata.name}`;
    if (waitMs === undefined) return finish(context, created, [`Created ${title}.`]);
    note(`Created ${title}. Ctrl-C stops only the waiting.`);
    const read = async () => ({
      run: await api.get<Restore>(kinds.restore, created.metadata.name),
      now: await api.get<Cluster>(kinds.cluster, name),
    });
    const { run } = await waitFor(waitMs, read, ({ run, now }) => {
      if (run.status?.phase === "Restoring") return `replacing the data: ${progressOfRun(run)}`;
      if (run.status?.phase !== "Succeeded") return progressOfRun(run);
      return isClusterReady(now)
        ? undefined
        : `the data is restored, and the cluster is not ready yet: ${progressOf(now)}`;
    });
    if (run.status?.phase === "Failed")
      throw new Error(`${title} failed: ${conditionOf(run, "Complete")?.message}`);
    const restored = restoredDataText(run.status ?? {});
    return finish(context, run, [
      `Cluster ${name} was restored to ${restored}, and all members are healthy.`,
    ]);
  },
};

/** Returns the current revision for the preview. A failure only warns, since a restore must work with all members down. */
async function revisionOf(api: Api, cluster: Cluster): Promise<number | undefined> {
  try {
    const metrics = await tryMembers(cluster, servingMembers(cluster), (member) => metricsOf(api, member));
    return metricValueOf(metrics, "etcd_debugging_mvcc_current_revision");
  } catch (error) {
    note(`Warning: the current revision is unknown: ${explain(error)}`);
    return undefined;
  }
}
