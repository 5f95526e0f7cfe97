// Carries out the decisions: it cancels deletions, creates the missing objects with dependents first, reverts the named object,
// and then links everything to its owners. A step that fails for one object does not stop the others.

import { setTimeout as sleep } from "node:timers/promises";
import { ApiError } from "../../../common/kube/client.ts";
import { inParallel } from "../in-parallel.ts";
import type { Report } from "../undo-plan.ts";
import { cancelDeletion } from "./cancel.ts";
import { create } from "./create.ts";
import { type Decision, type Decisions, heldBackText } from "./decide.ts";
import { Family } from "./family.ts";
import { finish, OwnerFinder } from "./finish.ts";
import { holdsData } from "./kinds.ts";
import type { Pair } from "./pairs.ts";
import { revert } from "./revert.ts";
import { reserveVolume } from "./volumes.ts";
import { Refusal, type Write } from "./writing.ts";

export interface WriterOptions {
  readonly decisions: Decisions;
  readonly writeOf: (pair: Pair) => Write;
  /** See `previewRevert`. */
  readonly previewed: object | undefined;
  readonly report: Report;
  readonly onProgress: (text: string) => void;
}

/** The server of a webhook may be among the objects, and needs time to start. */
const webhookTimeoutMs = 120_000;
const retryIntervalMs = 3000;

export class ObjectWriter {
  readonly #options: WriterOptions;
  readonly #family: Family;
  /** The objects whose last write has failed, with the reason. */
  readonly #failures = new Map<Pair, Error>();
  readonly #remarks = new Map<Pair, string>();
  #writtenCount = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#family = new Family([...options.decisions.keys()], "old");
  }

  /** Reports an outcome for each write. Rejects if etcd or kube-apiserver does not respond. */
  async run(): Promise<void> {
    const { writeOf, previewed, report } = this.#options;
    await this.#cancelAll();
    await this.#createAll();
    await this.#attempt(this.#pairsTo("revert"), (pair) => revert(writeOf(pair), previewed));
    await this.#finishAll(
      this.#pairsTo("cancel", "create", "revert", "finish").filter((pair) => !this.#failures.has(pair)),
    );
    for (const [pair, { message }] of this.#failures)
      report({ action: "skip", key: writeOf(pair).key, reason: message });
  }

  #pairsTo(...actions: readonly Decision["action"][]): readonly Pair[] {
    return [...this.#options.decisions]
      .filter(([, { action }]) => actions.includes(action))
      .map(([pair]) => pair);
  }

  /** Owners come first, because the garbage collector may delete the dependents of one that is terminating. */
  async #cancelAll(): Promise<void> {
    const gone = [...this.#options.decisions.keys()].filter(
      ({ old, now }) => now === undefined || (now.summary && now.summary.uid !== old?.summary?.uid),
    );
    const goneUids = new Set(gone.flatMap(({ old }) => old?.summary?.uid ?? []));
    for (const group of this.#family.inCreationOrder(this.#pairsTo("cancel")).toReversed())
      await this.#attempt(group, (pair) => cancelDeletion(this.#options.writeOf(pair), goneUids));
  }

  async #createAll(): Promise<void> {
    const { writeOf, onProgress } = this.#options;
    let deadlineMs: number | undefined;
    for (let remaining = this.#pairsTo("create"); ; await sleep(retryIntervalMs)) {
      for (const group of this.#family.inCreationOrder(remaining)) {
        const heldBack = this.#heldBack();
        await this.#attempt(group, async (pair) => {
          const missing = heldBack.get(pair);
          if (missing !== undefined) throw new Refusal(heldBackText(missing));
          return create(writeOf(pair));
        });
      }
      remaining = remaining.filter((pair) => this.#failures.has(pair));
      const awaited = remaining.map((pair) => this.#failures.get(pair)).find(isWebhookFailure);
      deadlineMs ??= performance.now() + webhookTimeoutMs;
      if (awaited === undefined || performance.now() > deadlineMs) return;
      onProgress(`waiting for a webhook: ${awaited.message}`);
    }
  }

  /** Returns the owners of each Secret or PVC that is not back, with that object. */
  #heldBack(): ReadonlyMap<Pair, Pair> {
    const missing = [...this.#failures].filter(
      ([{ id }, error]) => holdsData(id.path) && error instanceof ApiError,
    );
    return new Map(
      missing.flatMap(([pair]) => this.#family.allOwnersOf(pair).map((owner) => [owner, pair] as const)),
    );
  }

  async #finishAll(pairs: readonly Pair[]): Promise<void> {
    const { writeOf, decisions, report } = this.#options;
    const [first] = pairs;
    if (first === undefined) return;
    const owners = new OwnerFinder(writeOf(first).api);
    await inParallel(pairs, async (pair) => {
      const [write, action] = [writeOf(pair), decisions.get(pair)?.action];
      try {
        if (action === "finish") await reserveVolume(pair, write.api);
        const outcome = await finish(write, owners, { linksOwners: action !== "revert" });
        const reason = outcome === "gone" ? "it was put back, and deleted again" : this.#remarks.get(pair);
        report({ action: outcome, key: write.key, ...(reason && { reason }) });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        this.#failures.set(
          pair,
          new Refusal(`it exists, but still lacks its owners or managedFields: ${error.message}`),
        );
      }
    });
  }

  #attempt(pairs: readonly Pair[], write: (pair: Pair) => Promise<string | undefined>): Promise<void> {
    return inParallel(pairs, async (pair) => {
      try {
        const remark = await write(pair);
        if (remark !== undefined) this.#remarks.set(pair, remark);
        this.#failures.delete(pair);
        this.#options.onProgress(`wrote ${++this.#writtenCount} objects`);
      } catch (error) {
        if (!(error instanceof ApiError || error instanceof Refusal)) throw error;
        this.#failures.set(pair, error);
      }
    });
  }
}

function isWebhookFailure(error: Error | undefined): boolean {
  return error instanceof ApiError && /failed calling webhook|conversion webhook/.test(error.message);
}
