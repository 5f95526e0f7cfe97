// Writers on every member of a cluster. Each key is written once, so every acknowledged write can be checked at its
// revision, regardless of leader changes and crashes.

import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import type { Message } from "../../conformance/messages.ts";
import type { TestCluster, TestMember } from "./clusters.ts";
import { succeed } from "./kv.ts";

const writersPerMember = 4;
/** The pause after a failed write, when the member is down or has no leader. */
const pauseMs = 50;
/** Without a pause, the writers would starve starting members of CPU. */
const writePauseMs = isFull ? 0 : 40;
const prefix = "load/";
const prefixEnd = "load0";
const pageKeys = 5_000;

export class ClusterLoad {
  readonly #cluster: TestCluster;
  /** Revision by key. */
  readonly #acknowledged = new Map<string, number>();
  /** Keys of writes without a successful response, which may still have been applied. */
  readonly #indeterminate = new Set<string>();
  readonly #failures = new Map<string, number>();
  #writers: Promise<void>[] = [];
  #isStopping = false;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  start(): void {
    for (const member of this.#cluster.members)
      for (let i = 0; i < writersPerMember; i++) this.#writers.push(this.#write(member, i));
  }

  /** Resolves when `count` more writes have been acknowledged. */
  async waitForWrites(count = 100): Promise<void> {
    const wanted = this.#acknowledged.size + count;
    await eventually(`${count} further writes`, async () => this.#acknowledged.size >= wanted, 60_000);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#writers);
    this.#writers = [];
  }

  /** Checks that every acknowledged write exists at its revision, and that every stored key was written by a writer. */
  async expectNoLostWrites(): Promise<void> {
    const [member] = this.#cluster.running;
    assert.ok(member !== undefined, "a member runs");
    const stored = await readAll(member);
    for (const [key, revision] of this.#acknowledged)
      assert.equal(stored.get(key), revision, `${key} was acknowledged at ${revision}`);
    for (const key of stored.keys())
      assert.ok(
        this.#acknowledged.has(key) || this.#indeterminate.has(key),
        `${key} was written by a writer`,
      );
  }

  summary(): string {
    const failures = [...this.#failures].map(([text, count]) => `${count} x ${text}`);
    return [`${this.#acknowledged.size} writes acknowledged and kept`, ...failures].join(", ");
  }

  async #write(member: TestMember, writer: number): Promise<void> {
    for (let step = 0; !this.#isStopping; step++) {
      if (!member.isRunning) {
        await delay(pauseMs);
        continue;
      }
      const key = `${prefix}${member.name}/${writer}/${step}`;
      const outcome = await member.client.call("Put", { key, value: key });
      if (outcome.ok) {
        this.#acknowledged.set(key, Number((outcome.response["header"] as Message)["revision"]));
        await delay(writePauseMs);
        continue;
      }
      this.#indeterminate.add(key);
      this.#failures.set(outcome.text, (this.#failures.get(outcome.text) ?? 0) + 1);
      await delay(pauseMs);
    }
  }
}

/** Reads the mod revision of every key, with pagination. */
async function readAll({ client }: TestMember): Promise<Map<string, number>> {
  const stored = new Map<string, number>();
  for (let key = prefix; ;) {
    const response = await succeed(client, "Range", { key, range_end: prefixEnd, limit: pageKeys });
    const kvs = (response["kvs"] ?? []) as readonly Message[];
    for (const kv of kvs) stored.set(textOf(kv), Number(kv["mod_revision"]));
    const last = kvs.at(-1);
    if (response["more"] !== true || last === undefined) return stored;
    key = `${textOf(last)}\0`;
  }
}

function textOf(kv: Message): string {
  return Buffer.from(kv["key"] as Uint8Array).toString("latin1");
}
