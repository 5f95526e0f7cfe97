// The ways in which the sweep damages the store's file.
import type { Random } from "../../../node/lib/random.ts";
import { pick, sample } from "./choice.ts";
import type { Moment } from "./corpus.ts";
import { blockBytes, range, type SparseFile } from "./files.ts";
import type { Role } from "./layout.ts";
import { randomBytes } from "./objects.ts";
import { makeStale, type Staleness, type StaleOptions } from "./stale-pages.ts";

export interface DamageKind {
  readonly name: string;
  /** bbolt has no checksums, so wrong keys after this damage are counted but do not fail the sweep. */
  readonly isMeasuredOnly?: boolean;
  readonly apply: Step;
}

export interface Damage {
  readonly store: SparseFile;
  readonly details: string;
  /** Set if the only damage is stale pages. */
  readonly staleness?: Staleness;
}

/** A step may modify the bytes of `store`. */
type Step = (store: SparseFile, moment: Moment, random: Random) => Damage;
type BlockChoice = (moment: Moment, random: Random) => readonly number[];
type Filling = "zeros" | "noise" | "zeros or noise";

const roles: readonly Role[] = ["leaf", "branch", "root", "bucket list", "overflow", "meta"];
const runBlockCount = 16;
const staleKinds: readonly StaleOptions[] = [
  { amount: "several", meta: "new" },
  { amount: "several", meta: "old" },
  { amount: "many", meta: "new" },
  { amount: "many", meta: "old" },
];

export const damageKinds: readonly DamageKind[] = [
  { name: "no damage", apply: (store) => ({ store, details: "nothing is damaged" }) },
  ...roles.map((role) => ({ name: `zeroed ${role} block`, apply: overwrite(blockWithRole(role), "zeros") })),
  { name: "zeroed random block", apply: overwrite(randomBlocks(1), "zeros") },
  { name: "block of noise", apply: overwrite(blockWithAnyRole, "noise") },
  { name: "5 blocks", apply: overwrite(randomBlocks(5), "zeros or noise") },
  { name: "20 blocks", apply: overwrite(randomBlocks(20), "zeros or noise") },
  { name: "run of 64 KiB", apply: overwrite(runOfBlocks, "zeros or noise") },
  { name: "cut file", apply: cut },
  { name: "both meta pages and more", apply: both(overwrite(metaBlocks, "zeros or noise"), someBlocks) },
  ...staleKinds.map((options) => ({
    name: `${options.amount} stale pages, ${options.meta} meta`,
    apply: stale(options),
  })),
  { name: "combination", apply: both(anyStale, someBlocks) },
  { name: "flipped bit", isMeasuredOnly: true, apply: flipBit },
];

export function damage(kind: DamageKind, moment: Moment, random: Random): Damage {
  return kind.apply({ ...moment.store, bytes: Buffer.from(moment.store.bytes) }, moment, random);
}

function overwrite(choose: BlockChoice, filling: Filling): Step {
  return (store, moment, random) => {
    const content = filling === "zeros or noise" ? pick(random, ["zeros", "noise"]) : filling;
    const blocks = choose(moment, random);
    for (const block of blocks) {
      const bytes = content === "zeros" ? Buffer.alloc(blockBytes) : randomBytes(random, blockBytes);
      bytes.copy(store.bytes, block * blockBytes);
    }
    return { store, details: `${content} in ${blocks.map((block) => nameOf(block, moment)).join(", ")}` };
  };
}

/** Overwrites one to four blocks, each of a random role. */
function someBlocks(store: SparseFile, moment: Moment, random: Random): Damage {
  const blocks = range(0, 1 + random.below(4)).flatMap(() => blockWithAnyRole(moment, random));
  return overwrite(() => blocks, "zeros or noise")(store, moment, random);
}

/** The file keeps at least half of its used blocks. */
function cut({ bytes }: SparseFile, { layout }: Moment, random: Random): Damage {
  const blockCount = layout.blockCount - 1 - random.below(Math.floor(layout.blockCount / 2));
  const sizeBytes = blockCount * blockBytes;
  return {
    store: { bytes: bytes.subarray(0, sizeBytes), sizeBytes },
    details: `the file keeps ${blockCount} of ${layout.blockCount} blocks`,
  };
}

function stale(options: StaleOptions): Step {
  return (store, moment, random) => {
    const staleness = makeStale(store.bytes, moment, random, options);
    return { store, details: staleness.details, staleness };
  };
}

function anyStale(store: SparseFile, moment: Moment, random: Random): Damage {
  return stale(pick(random, staleKinds))(store, moment, random);
}

/** Every other flip is aimed at the header and the first elements of a page. */
function flipBit(store: SparseFile, moment: Moment, random: Random): Damage {
  const block = pick(random, Object.values(moment.layout.blocks).flat());
  const [offset, bit] = [random.below(pick(random, [128, blockBytes])), random.below(8)];
  const position = block * blockBytes + offset;
  store.bytes.writeUInt8(store.bytes.readUInt8(position) ^ (1 << bit), position);
  return { store, details: `bit ${bit} of byte ${offset} in ${nameOf(block, moment)} is flipped` };
}

function both(first: Step, second: Step): Step {
  return (store, moment, random) => {
    const before = first(store, moment, random);
    const after = second(before.store, moment, random);
    return { store: after.store, details: `${before.details}; ${after.details}` };
  };
}

/** A tree of two levels has no branch page below its root, so the root stands in for it. */
function blockWithRole(role: Role): BlockChoice {
  return ({ layout: { blocks } }, random) => [
    pick(random, blocks[role].length > 0 ? blocks[role] : blocks.root),
  ];
}

function blockWithAnyRole(moment: Moment, random: Random): readonly number[] {
  return blockWithRole(pick(random, [...roles, "leaf", "leaf"]))(moment, random);
}

function randomBlocks(count: number): BlockChoice {
  return ({ layout }, random) => sample(random, range(0, layout.blockCount), count);
}

function runOfBlocks({ layout }: Moment, random: Random): readonly number[] {
  const start = random.below(layout.blockCount - runBlockCount + 1);
  return range(start, start + runBlockCount);
}

function metaBlocks({ layout }: Moment): readonly number[] {
  return layout.blocks.meta;
}

function nameOf(block: number, { layout }: Moment): string {
  return `${roles.find((role) => layout.blocks[role].includes(block)) ?? "free"} block ${block}`;
}
