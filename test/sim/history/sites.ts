// The simulator of several sites that share one folder of snapshots, on hosts or under the operator. One seed draws twins with
// the same IDs, drills beside production, sites that return, old copies of volumes, and wrong clocks. The judge knows what each
// restore could see, and shares no rule with the product:
//
// - Safety. "Latest" is the newest intact state of a cluster that has stored, or whose restores have seen, every other backup.
// - Liveness. If there is such a cluster and every restore was recorded, "latest" does not ask.

import { SeededRandom } from "../../../node/lib/random.ts";
import { ResultError } from "../../../node/tools/snapshot/result.ts";
import type { Backup } from "../../../node/wire/rpc.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import { choicesOf } from "../choices.ts";
import { MemoryFolder } from "./folder.ts";

const dayMs = 86_400_000;
const cluster = "db/shop";

interface Site {
  readonly clusterId: string;
  readonly skewMs: number;
  /** The cluster IDs that the operator declares. */
  readonly lineage: readonly string[] | undefined;
  member: { readonly id: string; readonly directory: string; readonly backup?: Backup };
  revision: number;
  isRunning: boolean;
  /** Its volumes were overwritten or deleted, so it cannot return. */
  isGone: boolean;
  /** The snapshot that it was restored from. */
  readonly source?: string;
  /** The names of its snapshots, oldest first. */
  readonly own: string[];
  /** The snapshots whose state its data has passed through before its first one, oldest first. */
  readonly past: readonly string[];
  /** The snapshots of other sites that it has knowingly left behind, and the sites without any. */
  readonly seen: Set<string | Site>;
  readonly isRecorded: boolean;
}

class Sites {
  readonly folder = new MemoryFolder();
  readonly sites: Site[] = [];
  readonly counts = new Map<string, number>();
  readonly random: SeededRandom;
  readonly kind: "operator" | "hosts" | "etcd";
  readonly #choices: ReturnType<typeof choicesOf>;
  readonly #print: ((line: string) => void) | undefined;
  #nowMs = Date.UTC(2026, 0, 1);
  #lastId = 0x100;
  #mayAsk = false;

  constructor(seed: number, print?: (line: string) => void) {
    this.random = new SeededRandom(seed);
    this.#choices = choicesOf(this.random);
    this.#print = print;
    this.kind = this.#choices.pick(["operator", "hosts", "etcd"] as const) ?? "hosts";
  }

  step(): void {
    const { pick } = this.#choices;
    this.#nowMs += 3_600_000;
    const site = pick(this.sites.filter(({ isRunning }) => isRunning));
    const events: Record<string, (site: Site) => void> = {
      "a site stores a snapshot": (one) => this.#upload(one),
      "a site writes and stores a snapshot": (one) =>
        this.#upload(Object.assign(one, { revision: one.revision + 5 })),
      "a site is lost and recovered": (one) => this.#restore(one, false),
      "a site is restored in place": (one) => this.#restore(one, this.kind === "operator"),
      "the oldest snapshot expires": (one) => this.#expire(one),
      "the newest snapshot is damaged": (one) => this.#damage(one),
      "a member is replaced": (one) => this.#replaceMember(one),
    };
    const rare: Record<string, (site: Site) => void> = {
      "a twin starts empty": () => this.#startEmpty(),
      "a drill begins": () => this.#restore(undefined, false),
      "a site returns": () => this.#return(),
      "a volume is rolled back": (one) => this.#rollBack(one),
    };
    const [name = "", event] = pick(Object.entries(this.#choices.oneIn(8) ? rare : events)) ?? [];
    this.#note(site === undefined ? "a site starts empty" : name, site);
    if (site === undefined) this.#startEmpty();
    else event?.(site);
  }

  #note(what: string, site?: Site): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.#print?.(`${what} ${site === undefined ? "" : this.sites.indexOf(site)}`);
  }

  #newId(): string {
    return (++this.#lastId).toString(16);
  }

  #add(fields: Partial<Site> = {}, ancestors: readonly string[] = []): Site {
    const clusterId = this.kind === "operator" ? this.#newId() : "c1";
    const site: Site = {
      clusterId,
      skewMs: this.#choices.pick([0, 0, dayMs, -dayMs]) ?? 0,
      lineage: this.kind === "operator" ? [clusterId, ...ancestors].slice(0, 16) : undefined,
      member: { id: this.kind === "operator" ? this.#newId() : "1", directory: this.#newId() },
      revision: 1,
      isRunning: true,
      isGone: false,
      own: [],
      past: [],
      seen: new Set(),
      isRecorded: false,
      ...fields,
    };
    this.sites.push(site);
    return site;
  }

  /** By definition, a cluster with the same IDs and no lower revision continues a timeline of etcd. */
  #startEmpty(): void {
    const last = this.kind === "etcd" ? this.sites.at(-1) : undefined;
    if (last === undefined) this.#upload(this.#add());
    else this.#rollBack(last);
  }

  /** The same holds for an old copy of a data directory, so the new site stores a snapshot while its revision is lower. */
  #rollBack(site: Site): void {
    if (this.#revisionOf(site.own.at(-1)) <= 1) return;
    Object.assign(site, { isRunning: false, isGone: true });
    const { clusterId, lineage, member } = site;
    this.#upload(this.#add({ clusterId, lineage, member }));
  }

  #return(): void {
    const site = this.#choices.pick(this.sites.filter(({ isRunning, isGone }) => !isRunning && !isGone));
    if (site !== undefined) site.isRunning = true;
  }

  /** On hosts, a cluster that has lost all members of its last snapshot follows the rule for etcd. */
  #replaceMember(site: Site): void {
    if (this.kind === "operator" && site.own.length > 0)
      site.member = { id: this.#newId(), directory: this.#newId() };
  }

  #upload(site: Site): void {
    const name = `s${this.#newId()}`;
    const { clusterId, member, lineage: declared, revision } = site;
    const origin =
      this.kind === "etcd" ? undefined : { directory: member.directory, restoredFrom: member.backup };
    const reports = [{ clusterId, memberId: member.id, members: [member.id], origin }];
    const skewMs = this.#choices.oneIn(10) ? dayMs : site.skewMs;
    const manifest = this.folder.upload(name, {
      cluster,
      reports,
      declared,
      revision,
      nowMs: this.#nowMs + skewMs,
    });
    this.#print?.(`  ${name} ${JSON.stringify(manifest)}`);
    site.own.push(name);
  }

  /** `old` is the site that is given up. In a drill there is none. */
  #restore(old: Site | undefined, isInPlace: boolean): void {
    const { pick, oneIn } = this.#choices;
    // etcdutl records no restore.
    if (this.kind === "etcd") return;
    const latest = oneIn(3) ? undefined : this.judge();
    const intact = [...this.folder.manifests].filter(([, { verified }]) => verified).map(([name]) => name);
    const name = latest?.name ?? pick(intact);
    const parent = this.sites.find(({ own }) => own.includes(name ?? ""));
    if (name === undefined || parent === undefined) return;
    if (old !== undefined) Object.assign(old, { isRunning: false, isGone: isInPlace });
    const revision = this.#revisionOf(name);
    const isRecorded = !oneIn(10);
    // Without a record, the snapshots of an idle parent cannot be told apart. They have the same data.
    const last = isRecorded ? name : parent.own.findLast((one) => this.#revisionOf(one) === revision);
    const past = [...parent.past, ...parent.own.slice(0, parent.own.indexOf(last ?? name) + 1)];
    const isAttempt = (site: Site) => site.own.length === 0 && site.isRecorded && site.source === name;
    const left = [parent, latest?.site, isInPlace ? old : undefined, ...this.sites.filter(isAttempt)];
    const seen = new Set(left.flatMap((site) => (site ? [site, ...site.own, ...site.seen] : [])));
    this.#mayAsk ||= !isRecorded;
    if (!isRecorded) parent.revision += 1;
    const site = this.#add(
      { past, seen, isRecorded, source: name, revision: revision + (oneIn(2) ? 1_000 : 0) },
      parent.lineage,
    );
    const { clusterId, member } = site;
    const newMember = {
      cluster,
      clusterId,
      isUnique: this.kind === "operator",
      memberId: member.id,
      directory: member.directory,
      nowMs: this.#nowMs + site.skewMs,
    };
    const replaces = isInPlace && old !== undefined ? [old.clusterId] : [];
    const { backup, record } = this.folder.restore({ name, tip: latest?.tip, replaces });
    if (isRecorded) record(newMember);
    site.member = { ...member, backup };
    this.#print?.(`  site ${this.sites.length - 1} from ${name} ${JSON.stringify(this.folder.restores)}`);
    if (oneIn(2)) this.#upload(site);
  }

  #revisionOf(name: string | undefined): number {
    return this.folder.manifests.get(name ?? "")?.revision ?? 0;
  }

  /** As retention does, it keeps the site's newest snapshot, and deletes from its past first. */
  #expire(site: Site): void {
    const stored = [...site.past, ...site.own].filter((name) => this.folder.manifests.has(name));
    const [oldest] = stored;
    const owner = this.sites.find(({ own }) => own.includes(oldest ?? ""));
    const isLeft =
      owner === site || (owner?.isRunning === false && owner.own.every((name) => site.seen.has(name)));
    if (oldest === undefined || site.own.length === 0 || stored.length < 2 || !isLeft) return;
    this.folder.manifests.delete(oldest);
  }

  #damage(site: Site): void {
    const name = site.own.at(-1) ?? "";
    const manifest = this.folder.manifests.get(name);
    if (manifest !== undefined) this.folder.manifests.set(name, { ...manifest, verified: false });
  }

  /** Returns what "latest" gives, or undefined if it fails. */
  judge(): { readonly name: string; readonly tip: string | undefined; readonly site: Site } | undefined {
    const isStored = (name: string) => this.folder.manifests.has(name);
    const present = this.sites.filter(({ own, isRecorded }) =>
      own.length === 0 ? isRecorded : own.some(isStored),
    );
    const hasSeen = (site: Site, other: Site) =>
      other === site ||
      (site.seen.has(other) && other.own.filter(isStored).every((name) => site.seen.has(name)));
    const isLeft = (site: Site) => present.some((other) => other !== site && hasSeen(other, site));
    const tips = present.filter((site) => !isLeft(site));
    const site = tips.length === 1 ? tips[0] : undefined;
    const expected =
      site && [...site.past, ...site.own].findLast((name) => this.folder.manifests.get(name)?.verified);
    try {
      const { chosen, tip } = this.folder.latest({ cluster });
      if (site === undefined || chosen.name !== expected)
        throw new Violation(`safety: latest is ${chosen.name}, but should be ${expected ?? "a question"}`);
      this.#note("latest is found");
      return { name: chosen.name, tip, site };
    } catch (error) {
      if (error instanceof Violation || !(error instanceof Error)) throw error;
      if (expected !== undefined && !this.#mayAsk)
        throw new Violation(`liveness: ${expected} is the latest: ${error.message}`);
      if (error instanceof ResultError) this.#note("latest asks");
      return undefined;
    }
  }
}

export async function simulate(seed: number, print?: (line: string) => void) {
  const sites = new Sites(seed, print);
  try {
    for (let left = 5 + sites.random.below(25); left > 0; left--) {
      sites.step();
      sites.judge();
    }
    return { failure: undefined, counts: sites.counts };
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return { failure: error.message, counts: sites.counts };
  }
}
