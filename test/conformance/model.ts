// A model of the store during a history, fed by the reference member's events and responses. The generator uses it to
// choose interesting requests. It is not an oracle: no response is compared with it.
import type { Message } from "./messages.ts";

export interface LiveKey {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly value: string;
  readonly lease: bigint;
}

export interface OpenWatch {
  readonly stream: number;
  readonly id: bigint;
  readonly key: string;
  readonly rangeEnd: string;
  /** The first revision whose events this watch gets. */
  readonly startRevision: number;
  /** Below this revision, the watch blocks progress responses on its stream. */
  readonly progressRevision: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

export class HistoryModel {
  revision = 1;
  /** The last revision compacted; 0 before the first compaction. */
  compacted = 0;
  /** The revision of every compaction. The hashes of the last few stay available. */
  readonly compactions: number[] = [];
  readonly live = new Map<string, LiveKey>();
  readonly leases: bigint[] = [];
  readonly goneLeases: bigint[] = [];
  watches: OpenWatch[] = [];
  /** Every event so far, in the order in which the reference reported them. */
  readonly events: Message[] = [];

  apply(event: Message): void {
    this.events.push(event);
    const kv = event["kv"] as Message;
    const key = latin1(kv["key"]);
    if (event["type"] === "DELETE") this.live.delete(key);
    else
      this.live.set(key, {
        createRevision: Number(kv["create_revision"]),
        modRevision: Number(kv["mod_revision"]),
        version: Number(kv["version"]),
        value: latin1(kv["value"]),
        lease: (kv["lease"] as bigint | undefined) ?? 0n,
      });
  }

  /** Returns how many events the watch must have received so far. */
  expectedCount(watch: OpenWatch): number {
    let count = 0;
    for (const event of this.events) if (isSeenBy(watch, event)) count++;
    return count;
  }
}

function isSeenBy(watch: OpenWatch, event: Message): boolean {
  const kv = event["kv"] as Message;
  const isDelete = event["type"] === "DELETE";
  if (Number(kv["mod_revision"]) < watch.startRevision) return false;
  if (isDelete ? watch.noDelete : watch.noPut) return false;
  const key = latin1(kv["key"]);
  if (watch.rangeEnd === "") return key === watch.key;
  return key >= watch.key && (watch.rangeEnd === "\0" || key < watch.rangeEnd);
}

function latin1(value: unknown): string {
  return value === undefined ? "" : Buffer.from(value as Uint8Array).toString("latin1");
}
