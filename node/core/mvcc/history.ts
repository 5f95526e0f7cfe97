// Reads past changes for the watch hub: the events of whole revisions from the bucket `key`, and a key's past values.

import type { BackendReader } from "../../lib/backend.ts";
import type { Demand } from "../../lib/maintenance-limits.ts";
import type { NumberedEvent, RevisionEvents, WatchEvent, WatchHistory } from "../watch/watch-event.ts";
import { liveVersionAt } from "./index/key-index.ts";
import type { RecordId } from "./index/version.ts";
import { Pins } from "./pins.ts";
import { deleteEventKv, keyOfRecord, recordAt } from "./records.ts";
import { assertRecordKey, isTombstoneKey, mainOf, type Revision, recordKey, subOf } from "./revision.ts";

/** A live view of the store's current revision and compact revision. */
export interface HistoryState {
  readonly currentRevision: Revision;
  readonly compactRevision: Revision;
}

export class StoreHistory implements WatchHistory {
  readonly #reader: BackendReader;
  readonly #state: HistoryState;
  /** All pinned revisions of the store. Compaction does not remove records that a pinned revision needs. */
  readonly #pins: Pins;
  /** The revisions that the watch hub has pinned through `hold`, a subset of `#pins`. */
  readonly #watchPins = new Pins();

  constructor(reader: BackendReader, state: HistoryState, pins: Pins) {
    this.#reader = reader;
    this.#state = state;
    this.#pins = pins;
  }

  currentRevision(): Revision {
    return this.#state.currentRevision;
  }

  compactRevision(): Revision {
    return this.#state.compactRevision;
  }

  readEvents(
    fromRevision: Revision,
    {
      revisionsMax,
      bytesMax,
      eventsMax,
    }: { readonly revisionsMax: number; readonly bytesMax: number; readonly eventsMax: number },
  ): {
    readonly revisions: readonly RevisionEvents[];
    readonly nextRevision: Revision;
    readonly largeRevision?: Revision;
  } {
    const endRevision = this.#state.currentRevision + 1;
    const revisions: { readonly revision: Revision; readonly events: WatchEvent[] }[] = [];
    let nextRevision = endRevision;
    let [bytes, events] = [0, 0];
    const cursor = this.#reader.cursor("key", {
      start: recordKey(fromRevision, 0, false),
      end: recordKey(endRevision, 0, false),
    });
    while (cursor.next()) {
      const { key, value } = cursor;
      assertRecordKey(key);
      const revision = mainOf(key);
      let open = revisions.at(-1);
      if (open === undefined || open.revision !== revision) {
        const isEnough =
          open !== undefined &&
          (revisions.length >= revisionsMax || bytes >= bytesMax || events >= eventsMax);
        if (isEnough) {
          nextRevision = revision;
          break;
        }
        open = { revision, events: [] };
        revisions.push(open);
      } else if (open.events.length >= eventsMax) {
        cursor.close();
        revisions.pop();
        const isFirst = revisions.length === 0;
        return { revisions, nextRevision: revision, ...(isFirst ? { largeRevision: revision } : {}) };
      }
      open.events.push(eventOf(key, value));
      events++;
      bytes += value.length;
    }
    cursor.close();
    return { revisions, nextRevision };
  }

  readPart(
    { revision, sub }: { readonly revision: Revision; readonly sub: number },
    { recordsMax, bytesMax }: { readonly recordsMax: number; readonly bytesMax: number },
  ): { readonly events: readonly NumberedEvent[]; readonly nextSub: number | undefined } {
    const cursor = this.#reader.cursor("key", {
      start: recordKey(revision, sub, false),
      end: recordKey(revision + 1, 0, false),
    });
    const events: NumberedEvent[] = [];
    let bytes = 0;
    let nextSub: number | undefined;
    while (cursor.next()) {
      const { key, value } = cursor;
      assertRecordKey(key);
      if (events.length >= recordsMax || bytes >= bytesMax) {
        nextSub = subOf(key);
        break;
      }
      events.push({ sub: subOf(key), event: eventOf(key, value) });
      bytes += value.length;
    }
    cursor.close();
    return { events, nextSub };
  }

  keyValueAt(key: Uint8Array, revision: Revision, known?: RecordId): Uint8Array | undefined {
    if (revision < this.#state.compactRevision && revision < this.#watchPins.lowest()) return undefined;
    const version = known ?? liveVersionAt(this.#reader, key, revision);
    return version === undefined ? undefined : recordAt(this.#reader, version);
  }

  hold(revision: Revision, giveWay: (demand: Demand) => void): () => void {
    const releases = [this.#pins, this.#watchPins].map((pins) => pins.add(revision, giveWay));
    return () => {
      for (const release of releases) release();
    };
  }
}

function eventOf(recordKey: Uint8Array, record: Uint8Array): WatchEvent {
  const key = keyOfRecord(record);
  const modRevision = mainOf(recordKey);
  return isTombstoneKey(recordKey)
    ? { type: "delete", key, modRevision, kv: deleteEventKv(key, modRevision) }
    : { type: "put", key, modRevision, kv: record };
}
