// What a user does about a cluster that is stuck. A remedy is applied only if a condition names it, and only if its cause is real.
import { annotations, labels } from "../../../operator/api/group.ts";
import { containerOf } from "../../../operator/clusters/testing/kubelet.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { tooManyCpus } from "../../../operator/clusters/testing/nodes.ts";
import { foreignFingerprint } from "../../../operator/clusters/testing/overwriter.ts";
import { tooLittleCpu, tooLittleMemory } from "../../../operator/clusters/testing/pods.ts";
import type { ExitReason } from "../../../operator/model/exits.ts";
import { volumeNameOf } from "../../../operator/model/names.ts";
import { missingImage, type World } from "./world.ts";

interface Remedy {
  readonly name: string;
  /** Matches the advice in a condition's message. */
  readonly advice: RegExp;
  readonly isNeeded: (world: World, match: RegExpExecArray) => boolean;
  readonly apply: (world: World, match: RegExpExecArray) => unknown;
}

function isBad(resources: unknown, image: string | undefined): boolean {
  const text = JSON.stringify(resources ?? {});
  const values = [tooLittleCpu, tooLittleMemory, tooManyCpus];
  return values.some((value) => text.includes(`"${value}"`)) || image?.startsWith(missingImage) === true;
}

const hasBadSpec = ({ spec }: World) => isBad(spec.template.resources, spec.image.repository);
export const isBadPod = (pod: StoredObject) => isBad(containerOf(pod)?.resources, containerOf(pod)?.image);
const correctSpec = ({ run }: World) =>
  run.set({ image: { repository: null }, template: { resources: null } });

function disksWith({ sim }: World, fault: ExitReason) {
  return sim
    .podNames()
    .flatMap((name) => (sim.diskOf(name)?.fault === fault ? (sim.diskOf(name) ?? []) : []));
}

function clearFault(world: World, fault: ExitReason): void {
  for (const disk of disksWith(world, fault)) disk.fault = undefined;
}

function lacksCapacity({ capacity }: World): boolean {
  return capacity.permittedAction() === undefined;
}

function quarantined({ sim }: World): readonly StoredObject[] {
  return sim.api
    .all("persistentvolumeclaims")
    .filter(({ metadata }) => metadata.labels?.[labels.quarantined]);
}

const remedies: readonly Remedy[] = [
  {
    name: "unpause",
    advice: /spec\.paused is set/,
    isNeeded: ({ spec }) => spec.paused,
    apply: ({ run }) => run.set({ paused: false }),
  },
  {
    name: "let the operator reach the members",
    advice: /check the NetworkPolicies|check that the operator can connect/,
    isNeeded: ({ cutOff }) => cutOff.size > 0,
    apply: ({ cutOff }) => cutOff.clear(),
  },
  {
    name: "recreate a password Secret",
    advice: /Recreate the Secret|into Secret c-root-login/,
    isNeeded: ({ deletedLogins }) => deletedLogins.size > 0,
    apply: async ({ sim: { api }, run, deletedLogins }) => {
      for (const [name, saved] of deletedLogins) {
        // The garbage collector would delete a Secret whose owner is gone.
        const ownerReferences = saved.metadata.ownerReferences?.filter(
          ({ uid }) => uid === run.cluster().metadata.uid,
        );
        const body = { ...saved, metadata: { ...saved.metadata, ownerReferences } };
        api.drop("secrets", name);
        await api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
      }
      deletedLogins.clear();
    },
  },
  {
    name: "say which CAs to trust",
    advice: /has no record of these \w+ CAs.*/,
    isNeeded: () => true,
    apply: ({ run }, [message]) => {
      const own = (message.match(/[0-9a-f]{64}/g) ?? []).filter((one) => one !== foreignFingerprint);
      const named = [run.cluster().metadata.annotations?.[annotations.trustedCas] ?? [], own].flat().join();
      run.annotate({ [annotations.trustedCas]: named, [annotations.distrustedCas]: foreignFingerprint });
    },
  },
  {
    name: "name a login",
    advice: /set spec\.auth\.credentialsSecretRef/,
    isNeeded: ({ sim, spec }) => sim.accounts.isEnabled && spec.auth === undefined,
    apply: ({ run }) => run.set({ auth: { credentialsSecretRef: { name: "c-root-login" } } }),
  },
  {
    name: "unfence",
    advice: /spec\.fencedMembers/,
    isNeeded: ({ spec }) => spec.fencedMembers !== undefined,
    apply: ({ run }) => run.set({ fencedMembers: null }),
  },
  {
    name: "correct the spec",
    advice: /spec\.image|spec\.template\.resources|revert/,
    isNeeded: hasBadSpec,
    apply: correctSpec,
  },
  {
    name: "delete outdated Pods",
    advice: /OnDelete/,
    isNeeded: ({ spec, sim }) => spec.updateStrategy.type === "OnDelete" && sim.pods.all.some(isBadPod),
    apply: ({ sim }) =>
      sim.pods.all.filter(isBadPod).map(({ metadata }) => sim.api.delete("pods", metadata.name)),
  },
  {
    name: "correct the StorageClass",
    advice: /StorageClass/,
    isNeeded: ({ spec }) => spec.storage.storageClassName === "missing",
    apply: ({ run }) => run.set({ storage: { storageClassName: "fast" } }),
  },
  {
    name: "allow replacements",
    advice: /maxReplacementsPerHour/,
    isNeeded: ({ spec }) => spec.healing.maxReplacementsPerHour === 0,
    apply: ({ run }) => run.set({ healing: { maxReplacementsPerHour: 20 } }),
  },
  {
    name: "expand the volumes",
    advice: /raise spec\.storage\.size/,
    isNeeded: (world) => disksWith(world, "DISK_FULL").length > 0,
    apply: (world) => {
      world.run.set({ storage: { size: `${Number.parseInt(String(world.spec.storage.size), 10) + 1}Gi` } });
      clearFault(world, "DISK_FULL");
    },
  },
  ...(["UNKNOWN_ENTRY", "ADDRESS_SPACE_FULL"] as const).map((fault) => ({
    name: `correct ${fault}`,
    advice: fault === "UNKNOWN_ENTRY" ? /set spec\.version back/ : /address space limit/,
    isNeeded: (world: World) => disksWith(world, fault).length > 0,
    apply: (world: World) => clearFault(world, fault),
  })),
  {
    name: "replace a member of another cluster",
    advice: /(c-\d-\w+) is Failed \(CLUSTER_MISMATCH[^)]*delete its EtcdLikeMember/,
    isNeeded: ({ sim }, [, name = ""]) =>
      sim.hasQuorum && !sim.api.get("etcdlikemembers", name)?.metadata.deletionTimestamp,
    apply: ({ sim }, [, name = ""]) => sim.api.delete("etcdlikemembers", name),
  },
  {
    name: "retry a join",
    advice: /(c-\d-\w+) cannot join.*delete its EtcdLikeMember to try again/,
    isNeeded: ({ counts }) => (counts.get("Event: JoinFailed") ?? 0) >= 8,
    apply: ({ sim }, [, name = ""]) => sim.api.delete("etcdlikemembers", name),
  },
  {
    name: "delete quarantined PVCs",
    advice: /delete quarantined PVCs/,
    isNeeded: (world) => quarantined(world).some(({ metadata }) => metadata.deletionTimestamp === undefined),
    apply: (world) =>
      quarantined(world).map(({ metadata }) => world.sim.api.delete("persistentvolumeclaims", metadata.name)),
  },
  {
    name: "raise the quota",
    advice: /raise the namespace's ResourceQuota/,
    isNeeded: (world) => Object.keys(world.sim.pods.nodes.quota).length > 0 && lacksCapacity(world),
    apply: ({ sim }) => Object.assign(sim.pods.nodes, { quota: {} }),
  },
  {
    name: "add volumes",
    advice: /provide volumes/,
    isNeeded: ({ sim }) => sim.pods.nodes.isStorageExhausted,
    apply: ({ sim }) => Object.assign(sim.pods.nodes, { isStorageExhausted: false }),
  },
  {
    name: "accept the risk of freeing capacity",
    advice: /--overwrite (etcdlike\.io\/free-capacity-for)=(\S+)/,
    isNeeded: (world) =>
      lacksCapacity(world) &&
      !world.counts.has("remedy: accept the risk of freeing capacity") &&
      world.oneIn(2),
    apply: ({ run }, [, key = "", value = ""]) => run.annotate({ [key]: value }),
  },
  {
    name: "add nodes",
    advice: /add or uncordon a node/,
    isNeeded: (world) => !world.counts.has("remedy: add nodes") && lacksCapacity(world),
    apply: ({ sim: { pods } }) => {
      const { all } = pods.nodes;
      all.push(
        ...Array.from({ length: 8 }, (_, i) => ({ name: `added-${all.length + i}`, pool: "storage" })),
      );
      // The other applications move to the new nodes.
      pods.nodes.pendingPods = 0;
      for (const node of all) node.otherPods = 0;
    },
  },
  {
    name: "exempt the namespace",
    advice: /or exempt the namespace/,
    isNeeded: ({ sim }) => sim.pods.nodes.admission.deniedText !== undefined,
    apply: ({ sim }) => Object.assign(sim.pods.nodes.admission, { deniedText: undefined }),
  },
  {
    name: "continue the update",
    advice: /kubectl annotate pod (\S+) -n default (etcdlike\.io\/rejected-update)-/,
    // The manual leaves it to the user to say that a webhook or a LimitRange no longer rejects the Pod.
    isNeeded: ({ counts }) =>
      ["remedy: exempt the namespace", "remedy: raise the quota", "Kubernetes: changes the LimitRange"].some(
        (one) => counts.has(one),
      ),
    apply: ({ sim }, [, name = "", key = ""]) =>
      sim.api.edit("pods", name, { metadata: { annotations: { [key]: null } } }),
  },
  {
    name: "delete a Pod by force",
    advice: /kubectl delete pod (\S+) --force/,
    isNeeded: ({ sim }, [, name]) =>
      sim.pods.all.some((pod) => pod.metadata.name === name && sim.pods.isLost(pod)),
    apply: ({ sim }, [, name = ""]) => sim.api.erase("pods", name),
  },
  {
    name: "bring the nodes back",
    advice: /Bring the nodes and volumes back|bring back their nodes and volumes/,
    isNeeded: ({ sim }) =>
      !sim.hasQuorum &&
      sim.pods.nodes.all.some(
        (one) => one.isCordoned || one.lostAtMs !== undefined || one.pool === "other" || one.otherPods,
      ),
    apply: ({ sim: { pods } }) => {
      pods.nodes.pendingPods = 0;
      for (const node of pods.nodes.all)
        Object.assign(
          node,
          { isCordoned: false, lostAtMs: undefined, otherPods: 0 },
          node.pool && { pool: "storage" },
        );
    },
  },
  {
    name: "discard the founders",
    advice: /--overwrite (etcdlike\.io\/discard-founders)=(\S+)/,
    isNeeded: lacksCapacity,
    apply: ({ run }, [, key = "", value = ""]) => run.annotate({ [key]: value }),
  },
  {
    name: "end a restore",
    advice: /delete EtcdLikeRestore ([\w-]+)/,
    isNeeded: ({ sim }) => sim.podNames().some((name) => sim.pods.nodes.isOnDeletedNode(volumeNameOf(name))),
    apply: ({ sim }, [, name = ""]) => sim.api.delete("etcdlikerestores", name),
  },
  {
    name: "restore",
    advice: /create an EtcdLikeRestore/,
    isNeeded: ({ sim }) => {
      const isLeft = (one: (typeof sim.voters)[number]) =>
        sim.runs(one.id) ||
        (sim.hasLastingCopy(one) &&
          !sim.pods.nodes.isOnDeletedNode(volumeNameOf(one.name)) &&
          sim.diskOf(one.name)?.fault !== "CLUSTER_MISMATCH");
      return sim.voters.filter(isLeft).length <= sim.voters.length / 2;
    },
    apply: (world) => {
      const { run, sim } = world;
      const survivor = world.pick(
        sim.voters.filter((one) => sim.runs(one.id) && sim.hasLastingCopy(one)),
      )?.name;
      const from =
        survivor && world.oneIn(2) ? { survivor: { member: survivor, acceptBehind: survivor } } : undefined;
      // A user who was told that a snapshot is damaged turns to another source.
      const isDamaged = JSON.stringify(sim.api.all("etcdlikerestores")).includes("SnapshotDamaged");
      return (
        (from === undefined && !isDamaged && world.backups.restore()) || run.restore(`at-${sim.nowMs}`, from)
      );
    },
  },
];

/** Applies the first remedy that a condition names and whose cause is real. Returns false if there is none. */
export async function applyRemedy(world: World): Promise<boolean> {
  const text = (world.run.cluster().status?.conditions ?? []).map(({ message }) => message).join("\n");
  for (const { name, advice, isNeeded, apply } of remedies) {
    const match = advice.exec(text);
    if (match === null || !isNeeded(world, match)) continue;
    world.note(`remedy: ${name}`);
    await apply(world, match);
    return true;
  }
  return false;
}
