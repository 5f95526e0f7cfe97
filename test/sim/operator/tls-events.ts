// What happens to the Secrets of a cluster with TLS. The simulated members and clients check at every step of time that they
// trust each other (operator/clusters/testing/certificates.ts).
import { annotations } from "../../../operator/api/group.ts";
import { restoreSecret } from "../../../operator/clusters/testing/certificates.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import {
  overwriteContents,
  overwriteMetadata,
  overwriteSecret,
} from "../../../operator/clusters/testing/overwriter.ts";
import { backUpAndDelete } from "../../../operator/clusters/testing/velero.ts";
import { canonical } from "../../../operator/lib/canonical.ts";
import type { World } from "./world.ts";

const someCa = (world: World) => `c-${world.pick(["peer", "client"])}-ca`;

/** The CAs of each seed that have a backup. */
const backedUp = new WeakMap<World, Set<string>>();

/** Deletes a CA Secret, alone or with other Secrets of any kind. A user may restore it later. */
function loseCa(world: World): readonly string[] {
  const { api } = world.sim;
  const name = someCa(world);
  const backup = api.get("secrets", name);
  const done = backedUp.get(world) ?? new Set();
  if (backup !== undefined && !done.has(name) && world.oneIn(3)) {
    backedUp.set(world, done.add(name));
    world.after(world.pick([3, 200, 700, 2_000]), () => {
      world.note("user: restores a CA Secret", name);
      restoreSecret(api, backup);
    });
  }
  const odds = world.pick([2 ** 32, 2 ** 32, 6, 2, 1]);
  const lost = api.all("secrets").filter(({ metadata }) => metadata.name === name || world.oneIn(odds));
  for (const secret of lost) {
    if (secret.metadata.name.endsWith("-login")) world.deletedLogins.set(secret.metadata.name, secret);
    api.delete("secrets", secret.metadata.name);
  }
  return lost.map(({ metadata }) => metadata.name);
}

/** Returns what a write can change in a Secret. Its field managers change even if it writes the same content again. */
function contentOf(secret: StoredObject | undefined): string {
  const { labels, annotations, ownerReferences } = secret?.metadata ?? {};
  return canonical([secret?.["data"] ?? {}, labels ?? {}, annotations ?? {}, ownerReferences ?? []]);
}

/** Another controller overwrites a Secret of any kind, once or again and again. */
function overwrite(world: World, pattern: RegExp): unknown {
  const { api } = world.sim;
  const names = api.all("secrets").map(({ metadata }) => metadata.name);
  const name = world.pick(names.filter((one) => pattern.test(one)));
  if (name === undefined) return undefined;
  const [content, metadata] = [world.pick(overwriteContents), world.pick(overwriteMetadata)];
  const [count, intervalSeconds] = [world.pick([1, 1, 4, 12]), world.pick([1, 7, 100])];
  const write = () => {
    const before = contentOf(api.get("secrets", name));
    overwriteSecret(api, name, content, metadata);
    if (contentOf(api.get("secrets", name)) !== before) world.tlsRules.overwritten.add(name);
  };
  write();
  for (let round = 1; round < count; round++) world.after(round * intervalSeconds, write);
  return [name, content, metadata, count, intervalSeconds];
}

/** Half of the time, a member also fails. */
function withFailure(event: (world: World) => unknown): (world: World) => unknown {
  return (world) => {
    const victim = world.oneIn(2) ? world.pick(world.sim.podNames()) : undefined;
    if (victim !== undefined && world.sim.tolerance > 0) world.sim.wipe(victim);
    return [event(world), victim];
  };
}

/** Restores the namespace with Velero. A Secret may be overwritten before the operator sees it. */
async function restoreWithVelero(world: World): Promise<void> {
  const { run, sim } = world;
  const others = ["etcdlikesnapshots", "etcdlikesnapshotschedules", "etcdlikerestores", "etcdlikedefrags"];
  const isBusy =
    others.some((plural) => sim.api.all(plural).length > 0) || run.cluster().status?.operation !== undefined;
  const isDeleting = [...sim.api.objects.values()].some(
    ({ metadata }) => metadata.deletionTimestamp !== undefined,
  );
  if (isBusy || isDeleting || !run.isReady() || Object.keys(run.frozen).length > 0) return;
  const restore = backUpAndDelete(sim.api);
  sim.stopAll();
  await restore(
    "secrets",
    "services",
    "etcdlikeclusters",
    "etcdlikemembers",
    "etcdlikeusers",
    "etcdlikeroles",
  );
  run.restartOperator();
  world.note(
    "Velero: has restored the namespace",
    JSON.stringify(world.oneIn(2) && overwrite(world, /-ca$|-tls$/)),
  );
}

export const tlsFaults: readonly [string, (world: World) => unknown][] = [
  ["user: deletes a CA Secret", loseCa],
  ["user: deletes a CA Secret", withFailure(loseCa)],
  ["another controller: overwrites a Secret", (world) => overwrite(world, /-tls$|-binding$/)],
  ["another controller: overwrites a Secret", withFailure((world) => overwrite(world, /-tls$|-binding$/))],
  ["another controller: overwrites a CA Secret", withFailure((world) => overwrite(world, /-ca$/))],
  [
    "user: recreates the cluster object",
    (world) => {
      void world.run.recreateWithOrphans();
      return world.oneIn(2) ? overwrite(world, /-ca$|-tls$/) : loseCa(world);
    },
  ],
  ["user: starts a Velero restore", restoreWithVelero],
  [
    "user: declares a user with a certificate",
    ({ run, sim }) => {
      if (sim.api.get("etcdlikeusers", "app") !== undefined) return;
      run.set({ auth: { enabled: true } });
      void run.declare("etcdlikeusers", "app", { authentication: "Certificate", roles: [], adopt: false });
    },
  ],
  [
    "user: damages a CA Secret",
    (world) => {
      const [name, key] = [someCa(world), world.pick(["tls.key", "tls.crt", "ca.crt", "next.key"])];
      world.sim.api.edit("secrets", name, { data: { [key]: "" } });
      return [name, key];
    },
  ],
  [
    "user: rotates the CAs",
    ({ run, sim }) => run.annotate({ [annotations.rotateAuthorities]: String(sim.nowMs) }),
  ],
  [
    "operator: has a stale cache of Secrets",
    (world) => {
      const { run } = world;
      run.frozen = { secrets: run.state().secrets, ...run.frozen };
      world.after(world.pick([2, 5, 30]), () => Object.assign(run, { frozen: {} }));
      return loseCa(world);
    },
  ],
];
