// What the world does to clusters, clocks, archivers and storage. Each seed uses a random choice of these.

import { hexId } from "../../../node/lib/ids.ts";
import { rangeNumberOf } from "../../../node/tools/archive/format.ts";
import type { History, Member } from "./cluster.ts";
import { lifecycleMsOf, type Scene } from "./rules.ts";
import type { Host } from "./world.ts";

const dayMs = 86_400_000;

export interface Stage extends Scene {
  readonly host: Host;
  /** An endpoint of `host` that no longer leads to the main cluster. */
  stray: History | undefined;
  /** What the calm phase undoes. */
  readonly repairs: Set<() => void>;
}

/** Undoes a fault after a while, or at the latest when the calm phase begins. */
function lasting(stage: Stage, durationMs: number, repair: () => void): void {
  stage.repairs.add(repair);
  stage.world.after(durationMs, () => stage.repairs.delete(repair) && repair());
}

function shift(stage: Stage, clocks: readonly { offsetMs: number }[], sizesMs: readonly number[]): void {
  const { world } = stage;
  const offsetMs = (world.pick(sizesMs) ?? 0) * (world.chance(2) ? 1 : -1);
  world.trace(`  by ${offsetMs} ms`);
  for (const clock of clocks) clock.offsetMs = offsetMs;
  lasting(stage, world.chance(2) ? world.between(200, 8_000) : dayMs, () => {
    world.trace("the clock is right again");
    for (const clock of clocks) clock.offsetMs = 0;
  });
}

function stop(stage: Stage, members: readonly Member[], durationMs: number): void {
  for (const member of members) member.isUp = false;
  lasting(stage, durationMs, () => {
    for (const member of members) member.history.start(member);
  });
}

/** Creates a cluster from a backup of `parent`, which is left running. */
function restoreOf({ world, model }: Stage, parent: History, isSameId: boolean): History {
  const archived = model.present.filter((fact) => fact.history === parent);
  const fact = world.chance(2) ? world.pick(archived) : undefined;
  const { index, revision } =
    (fact ? parent.log[fact.index - 1] : world.pick(parent.log.slice(-20))) ?? parent.last;
  const members = parent.members.map(({ id }) => hexId(id));
  // A snapshot cannot tell apart two histories of one cluster ID that had the same index and revision. Only the first
  // history is older than the others by more than a test's few entries.
  const hasTwin = world.histories
    .slice(1)
    .some((one) => one !== parent && one.birth.clusterId === parent.birth.clusterId);
  const restoredFrom =
    world.chance(5) || (hasTwin && fact === undefined)
      ? undefined
      : { members, index, revision, range: fact?.rangeId ?? "" };
  return world.create({
    clusterId: isSameId ? parent.birth.clusterId : BigInt(world.histories.length + 1),
    size: parent.members.length,
    ...{ revision: revision + (world.chance(2) ? 1_000 : 0), parent, restoredFrom },
  });
}

function replaceMain(stage: Stage, next: () => History): void {
  const { world } = stage;
  if (world.main.endedMs <= world.trueMs) return;
  world.main.end();
  lasting(stage, world.chance(3) ? 2 * world.windowMs : world.random.below(5_000), () => {
    world.main = next();
    if (world.chance(3)) consent(stage);
  });
}

export function consent({ world, model, host }: Stage): void {
  world.trace("the user consents");
  host.adopted = world.main;
  model.adopted.add(world.main.birth.clusterId);
  world.restart(host, 500);
}

function lose({ world, model }: Stage, isLost: (name: string, modifiedMs: number) => boolean): void {
  for (const [name, { modifiedMs }] of world.bucket.files) {
    if (!isLost(name, modifiedMs)) continue;
    world.trace(`  lose ${name}`);
    world.bucket.files.delete(name);
  }
  model.lossMs = world.trueMs;
}

const unrelated = ({ world }: Stage) =>
  world.create({ clusterId: BigInt(world.histories.length + 1), size: 1, revision: 1 });
const endpointOf = (history: History) => new Map([["other", () => history.members]]);

export const faults: Readonly<Record<string, (stage: Stage) => void>> = {
  // The sizes differ, so that two wrong clocks agree only where they are one clock.
  "a member's clock jumps": (stage) =>
    shift(stage, [stage.world.pick(stage.world.main.members) as Member], [15_000, 50_000, dayMs]),
  "the archiver's clock jumps": (stage) => shift(stage, [stage.host], [30_000, 90_000, 3 * dayMs]),
  "the clock of their common host jumps": (stage) =>
    shift(stage, [stage.host, ...stage.world.main.members], [7 * dayMs]),
  "a member restarts": (stage) =>
    stop(stage, [stage.world.pick(stage.world.main.members) as Member], stage.world.random.below(8_000)),
  "the cluster is away": (stage) =>
    stop(stage, stage.world.main.members, stage.world.random.below(2 * stage.world.windowMs)),
  "the WALs are purged": ({ world }) => {
    for (const member of world.main.members) member.firstIndex = world.main.log.length - 1;
  },
  "the cluster is restored": (stage) => {
    const { world } = stage;
    const parent = (world.chance(4) ? world.main.birth.parent : undefined) ?? world.main;
    replaceMain(stage, () => restoreOf(stage, parent, world.chance(2)));
  },
  "the cluster comes back empty": (stage) => {
    const { world } = stage;
    const { clusterId, size } = world.main.birth;
    // See `restoreOf`.
    const isTaken = () =>
      world.histories.some(
        ({ birth }) =>
          birth.restoredFrom?.range === "" &&
          birth.parent?.birth.clusterId === clusterId &&
          birth.parent.birth.number > 1,
      );
    replaceMain(stage, () =>
      world.create({
        clusterId: world.chance(3) || isTaken() ? BigInt(world.histories.length + 1) : clusterId,
        size,
        revision: 1,
      }),
    );
  },
  "an endpoint belongs to another cluster": (stage) => {
    stage.stray ??= unrelated(stage);
  },
  "another cluster uses the location": (stage) => {
    if (stage.world.hosts.length < 3) stage.world.addHost(endpointOf(unrelated(stage)));
  },
  "a copy of the cluster uses the location": (stage) => {
    if (stage.world.hosts.length < 3)
      stage.world.addHost(endpointOf(restoreOf(stage, stage.world.main, false)));
  },
  "a second archiver starts": ({ world, host }) => {
    if (world.hosts.length < 3) world.addHost(host.endpoints);
  },
  "the archiver is killed": ({ world, host }) =>
    world.restart(host, world.random.below(world.chance(3) ? 60_000 : 4_000)),
  "the archiver is stopped": ({ world, host }) => {
    const { process } = host;
    process?.stopping.abort();
    world.after(10_000, () => host.process === process && world.restart(host, 0));
  },
  "processes die during writes": (stage) => {
    stage.world.odds.kill = 15;
    lasting(stage, 30_000, () => Object.assign(stage.world.odds, { kill: 0 }));
  },
  "requests and responses are lost": (stage) => {
    stage.world.odds.failure = 25;
    lasting(stage, 30_000, () => Object.assign(stage.world.odds, { failure: 0 }));
  },
  "the storage is down": (stage) => {
    stage.world.isStorageDown = true;
    lasting(stage, stage.world.random.below(40_000), () =>
      Object.assign(stage.world, { isStorageDown: false }),
    );
  },
  "a file is lost": (stage) => {
    const folder = stage.world.pick(["bases/", "ranges/", "segments/"]) ?? "";
    const lost = stage.world.pick(
      [...stage.world.bucket.files.keys()].filter((name) => name.startsWith(folder)),
    );
    lose(stage, (name) => name === lost);
  },
  "a folder is lost": (stage) => {
    const file = stage.world.pick([...stage.world.bucket.files.keys()]) ?? "";
    const folder = stage.world.pick(["", "bases/", "ranges/", "segments/", file.replace(/[^/]*$/, "")]) ?? "";
    lose(stage, (name) => name.startsWith(folder) && rangeNumberOf(name) > 0);
  },
  "old files expire": (stage) => {
    const ageMs = stage.world.between(5_000, lifecycleMsOf(stage.world));
    lose(stage, (_, modifiedMs) => modifiedMs < stage.world.trueMs - ageMs);
  },
  "the volume is unmounted": (stage) => {
    const { world, model } = stage;
    const { files } = world.bucket;
    world.bucket.files = new Map();
    model.lossMs = world.trueMs;
    lasting(stage, world.random.below(40_000), () => {
      world.trace("the volume is mounted again");
      world.bucket.files = files;
      model.lossMs = world.trueMs;
    });
  },
};
