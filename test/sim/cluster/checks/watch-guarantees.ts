// Checks etcd's nine watch guarantees, and two additional ones, against the events that one watch has received.

import type { WatchCreateRequest } from "../../../../node/core/watch/watch-stream.ts";
import { textOf } from "../../../../node/lib/bytes.ts";
import type { Guarantees } from "./guarantees.ts";
import { isInside, type Model, type Version } from "./model.ts";
import { keyText } from "./text.ts";

export interface SeenEvent {
  readonly type: "put" | "delete";
  readonly key: string;
  readonly revision: number;
  readonly isCreate: boolean;
  /** The KeyValue as text. */
  readonly kv: string;
  readonly previous: string | undefined;
  /** The number of the response that carried the event. All fragments of a response share one number. */
  readonly batch: number;
}

export interface Watch {
  readonly request: WatchCreateRequest;
  /** The store's revision when the watch was created. */
  readonly createdAt: number;
  readonly events: SeenEvent[];
  readonly bookmarks: { readonly revision: number; readonly eventCount: number }[];
  /** "cut" means that the stream was closed, or ended with the process. */
  end: "open" | "cut" | "canceled" | { readonly compactRevision: number };
  batch: number;
  isInFragments: boolean;
}

/** Checks every guarantee. `isDrained` means that all events so far have been delivered. */
export function checkWatch(guarantees: Guarantees, watch: Watch, model: Model, isDrained: boolean): void {
  const { request, events, bookmarks, end } = watch;
  const what = (): string =>
    `watch on ${textOf(request.key)}..${textOf(request.rangeEnd)} from ${firstRevision(watch)} ` +
    `saw ${events.map((event) => `${event.type} ${event.key}@${event.revision}`).join(", ")}`;
  const seen = events.map(nameOf).join(" ");
  const last = events.at(-1)?.revision ?? 0;

  for (const { type, key } of events) {
    guarantees.check("watchFilter", wants(watch, type, key), what);
  }
  for (const [i, { revision }] of events.entries()) {
    guarantees.check("watchOrdered", revision >= (events[i - 1]?.revision ?? 0), what);
  }
  guarantees.check("watchUnique", hasNoDuplicates(events, model), what);
  guarantees.check("watchAtomic", isAtomic(watch), what);
  guarantees.equal("watchReliable", seen, namesOf(expected(watch, model, last + 1)), what);
  const first = events[0];
  if (first !== undefined) {
    const isFirst =
      first.revision >= firstRevision(watch) && expected(watch, model, first.revision).length === 0;
    guarantees.check("watchResumable", isFirst, what);
  }
  for (const { revision, eventCount } of bookmarks) {
    const isBehind = events.slice(0, eventCount).every((event) => event.revision <= revision);
    const isAhead = events.slice(eventCount).every((event) => event.revision > revision);
    const isTrue = isBehind && isAhead && revision >= request.startRevision && revision <= model.revision;
    guarantees.check(
      "watchBookmark",
      isTrue,
      () => `progress ${revision} after ${eventCount} events: ${what()}`,
    );
  }
  for (const event of events) checkEvent(guarantees, watch, event, model);
  if (isDrained && end === "open") {
    guarantees.equal(
      "watchCompleteOrCanceled",
      seen,
      namesOf(expected(watch, model, model.revision + 1)),
      what,
    );
  }
  if (typeof end === "object") {
    const next = events.at(-1)?.revision ?? firstRevision(watch) - 1;
    const isCompacted = next < end.compactRevision && end.compactRevision <= model.compactRevision;
    guarantees.check("watchCanceledByCompaction", isCompacted, () => `at ${end.compactRevision}: ${what()}`);
  }
}

function checkEvent(guarantees: Guarantees, { request }: Watch, event: SeenEvent, model: Model): void {
  const { type, key, revision, isCreate, previous } = event;
  const before = model.at(key, revision - 1);
  const changes = (model.changes.get(revision) ?? []).filter((change) => change.key === key);
  const what = (): string => `${type} ${key}@${revision}`;
  if (type === "put") {
    const wasDeletedInside = changes.some((change) => change.version === 0);
    guarantees.check("watchIsCreate", isCreate === (before === undefined) || wasDeletedInside, what);
    guarantees.check(
      "watchReliable",
      changes.some((change) => keyText(change) === event.kv),
      () => `${what()} was delivered as ${event.kv}`,
    );
  }
  const hasNoPrevious = previous === undefined;
  let isTrue = hasNoPrevious;
  if (request.prevKv && !isCreate) {
    const isForgotten = before === undefined || revision - 1 < model.compactRevision;
    isTrue = hasNoPrevious ? isForgotten : before !== undefined && previous === keyText(before);
  }
  guarantees.check("watchPrevious", isTrue, () => `${what()} with ${previous}`);
}

export function firstRevision({ request, createdAt }: Watch): number {
  return request.startRevision === 0 ? createdAt + 1 : request.startRevision;
}

function wants({ request }: Watch, type: "put" | "delete", key: string): boolean {
  return isInside(key, request) && !request.filters.includes(type === "put" ? 0 : 1);
}

/**
 * Returns the changes that the watch must receive in [first, end). A compaction keeps only each key's last change at
 * the compact revision, so a later watch may miss a transaction's earlier changes there, as in etcd.
 */
function expected(watch: Watch, model: Model, end: number): Version[] {
  const seen = new Set(watch.events.map(nameOf));
  const wanted: Version[] = [];
  for (let revision = Math.max(1, firstRevision(watch)); revision < end; revision++) {
    const changes = model.changes.get(revision) ?? [];
    for (const [i, change] of changes.entries()) {
      if (!wants(watch, change.version === 0 ? "delete" : "put", change.key)) continue;
      const isForgotten =
        model.compactions.has(revision) && changes.slice(i + 1).some(({ key }) => key === change.key);
      if (!isForgotten || seen.has(nameOfChange(change))) wanted.push(change);
    }
  }
  return wanted;
}

function namesOf(changes: readonly Version[]): string {
  return changes.map(nameOfChange).join(" ");
}

function nameOfChange({ key, version, modRevision }: Version): string {
  return nameOf({ key, revision: modRevision, type: version === 0 ? "delete" : "put" });
}

function nameOf({ type, key, revision }: Pick<SeenEvent, "type" | "key" | "revision">): string {
  return `${type}:${key}@${revision}`;
}

function hasNoDuplicates(events: readonly SeenEvent[], model: Model): boolean {
  const seen = new Map<string, number>();
  for (const { revision, key } of events) {
    const name = `${revision} ${key}`;
    const count = (seen.get(name) ?? 0) + 1;
    seen.set(name, count);
    const changes = (model.changes.get(revision) ?? []).filter((change) => change.key === key);
    if (count > changes.length) return false;
  }
  return true;
}

function isAtomic({ events }: Watch): boolean {
  const batches = new Map<number, number>();
  for (const { revision, batch } of events) {
    if ((batches.get(revision) ?? batch) !== batch) return false;
    batches.set(revision, batch);
  }
  return true;
}
