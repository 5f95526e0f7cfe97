// The simulator of the operator. One seed draws a cluster and overlapping events (events.ts, backups.ts), runs the real
// reconcilers against them, then lets the faults stop, and checks four rules:
//
// 1. Safety. The operator costs no quorum, and deletes no last lasting copy. It discards no acknowledged write unasked,
//    and takes a healthy member down only if it can bring it back (placement-rules.ts). No member trusts a foreign CA.
// 2. Liveness. The cluster reaches its spec, and then nothing more is written. It may stay broken only if no
//    permitted action could mend it (capacity.ts). A condition then names a remedy (remedies.ts), and that remedy works.
// 3. Truth. The conditions and the kubectl plugin agree with the simulated state.
// 4. Quiet. A run without faults emits no Warning. Retries end, and limits count only what their documentation says.
import { annotations } from "../../../operator/api/group.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import { eventsOf } from "./events.ts";
import { applyRemedy } from "./remedies.ts";
import { Rules, summaryOf } from "./rules.ts";
import { World } from "./world.ts";

/** The operator is stuck if it writes nothing for this long. The longest wait is the hour of the rate limit. */
const stuckSeconds = 4_000;
/** The operator has to reach the spec, or get stuck, in this time. */
const settleSeconds = 8 * 3_600;
const remediesMax = 12;

export interface Outcome {
  /** Begins with the rule that was broken. */
  readonly failure: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
}

export async function simulate(seed: number, print?: (line: string) => void): Promise<Outcome> {
  const world = new World(seed, print);
  world.observer = new Rules(world);
  try {
    await disturb(world);
    calm(world);
    await settle(world);
    if (world.spec.replicas === 0) {
      world.note("user: resumes");
      // One member returns after the others have a quorum.
      world.sim.pods.extraStartMs.set(world.sim.voters.at(-1)?.name ?? "", 20_000);
      world.run.set({ replicas: 3 });
      await settle(world);
    }
    return { failure: undefined, counts: world.counts };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const text = /^(rule \d|safety|liveness|truth|quiet)/.test(error.message) ? error.message : undefined;
    const failure = text ?? (error instanceof Violation ? `rule 1: ${error.message}` : `bug: ${error.stack}`);
    return { failure, counts: world.counts };
  }
}

async function disturb(world: World): Promise<void> {
  const { run } = world;
  const operation = () => run.cluster().status?.operation;
  await world.advance(
    world.oneIn(12) || world.theme === "bootstrap" || world.theme === "founders"
      ? world.random.below(world.theme === undefined ? 20 : world.theme === "founders" ? 2 : 8)
      : 600,
    () => run.isReady(),
  );
  world.isInterleaved = true;
  const drawEvent = eventsOf(world);
  for (let left = 2 + world.random.below(world.isAboutBackups ? 12 : 6); left > 0; left--) {
    const inProgress = drawEvent();
    if (inProgress !== undefined) await inProgress;
    // Most events land in the operation that the previous one has caused.
    if (world.oneIn(2)) await world.advance(1_000, () => operation() !== undefined || run.isReady());
    const seconds = world.pick([0, 1, 2, 4, 8, 30, 200, 1_200]);
    if (seconds > 0) await world.advance(seconds);
  }
  await world.advance(world.pick([1, 60, 1_500, 3_100]));
}

/** Ends the temporary faults. Lost and cordoned nodes, quotas and mistakes stay, for the operator to work around or report. */
function calm(world: World): void {
  world.note("the faults stop");
  world.endTemporaryFaults();
  world.isInterleaved = false;
  world.backups.calm();
}

async function settle(world: World): Promise<void> {
  const { run, sim } = world;
  const status = () => summaryOf(run.cluster().status ?? {});
  for (let count = 0; count <= remediesMax; count++) {
    const startedMs = sim.nowMs;
    const isStuck = () => sim.nowMs - Math.max(startedMs, world.lastWrite.atMs) > stuckSeconds * 1_000;
    await world.advance(settleSeconds, () => {
      world.backups.unsettled();
      return isStuck();
    });
    if (!isStuck())
      throw new Error(`rule 4: the operator keeps writing: ${world.lastWrite.what}: ${status()}`);
    const missing = differenceFromSpec(world);
    if (missing === undefined) {
      const backup = world.backups.unsettled();
      if (backup !== undefined) throw new Error(`liveness: ${backup}`);
      return;
    }
    world.observer?.whenStuck();
    if (await applyRemedy(world)) continue;
    const action = world.capacity.permittedAction();
    const why = action === undefined ? "no remedy is named" : `the operator does not ${action}`;
    throw new Error(`rule 2: ${missing}, and ${why}: ${status()}`);
  }
  throw new Error(`rule 2: the remedies do not work: ${status()}`);
}

function differenceFromSpec({ run, sim, spec }: World): string | undefined {
  if (spec.paused) return "the cluster is paused";
  // Only its kubelet can complete the deletion of a Pod.
  const pods = sim.pods.all.filter(
    (pod) => !sim.pods.isLost(pod) || pod.metadata.deletionTimestamp === undefined,
  );
  if (spec.replicas === 0) return pods.length === 0 ? undefined : "Pods are left";
  if (!run.isReady()) return "the cluster is not Ready";
  const members = sim.api.all("etcdlikemembers");
  if (members.some(({ metadata }) => metadata.deletionTimestamp !== undefined))
    return "a deleted member is left";
  if ([members, pods, sim.entries].some(({ length }) => length !== spec.replicas))
    return "members are left over";
  const isOutdated = (pod: StoredObject) =>
    pod.metadata.annotations?.[annotations.restartedAt] !== spec.restartedAt;
  if (spec.updateStrategy.type !== "OnDelete" && pods.some(isOutdated)) return "a Pod was not restarted";
  const isOpen = ({ status }: StoredObject) => !(status as { completedAt?: string })?.completedAt;
  return sim.api.all("etcdlikedefrags").some(isOpen) ? "a defragmentation is open" : undefined;
}
