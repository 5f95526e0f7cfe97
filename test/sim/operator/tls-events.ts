// What happens to the Secrets of a cluster with TLS. The simulated members and clients check at every step of time that they
// trust each other (operator/clusters/testing/certificates.ts).
import { annotations } from "../../../operator/api/group.ts";
import { restoreSecret } from "../../../operator/clusters/testing/certificates.ts";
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

export const tlsFaults: readonly [string, (world: World) => unknown][] = [
  ["user: deletes a CA Secret", loseCa],
  ["user: deletes a CA Secret", loseCa],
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
