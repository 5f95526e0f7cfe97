// The console's data source for a snapshot file. The file is loaded into a temporary store that is never written.

import { setImmediate as nextTurn } from "node:timers/promises";
import { type Span, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { Alarms } from "../../core/apply/alarms.ts";
import { AuthRecords } from "../../core/auth/auth-records.ts";
import { Lessor } from "../../core/lease/lessor.ts";
import { Members } from "../../core/membership/members.ts";
import { scanByKey, scanBySize } from "../../core/mvcc/usage/children.ts";
import { scanNames } from "../../core/mvcc/usage/names.ts";
import type { Scan, ScanOptions } from "../../core/mvcc/usage/scan.ts";
import { searchKeys } from "../../core/mvcc/usage/search.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { hexId, type LeaseId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import {
  AlarmType,
  type ChildrenRequest,
  type ChildrenResponse,
  ChildrenView,
  type KeyValue,
  type RangeRequest,
  type SearchRequest,
} from "../../wire/rpc.ts";
import type { Replay } from "../archive/restore/replay.ts";
import { accountsMax, accountsOf, nameText } from "./accounts.ts";
import { patternOf } from "./browse.ts";
import type { Overview } from "./calls.ts";
import { CompactedError, type Source } from "./source.ts";

const sliceEntries = 10_000;
const scanLimits = { batchVersionsMax: 1 << 20, keysMax: 20, entriesMax: 250_000 };
const historySlice = { revisionsMax: sliceEntries, bytesMax: 16 << 20, eventsMax: Number.POSITIVE_INFINITY };

export class SnapshotSource implements Source {
  readonly cluster = undefined;
  readonly #path: string;
  readonly #replay: Replay;
  readonly #lessor: Lessor;

  constructor(path: string, replay: Replay) {
    this.#path = path;
    this.#replay = replay;
    this.#lessor = new Lessor(replay.backend, { minTtlSeconds: 0 });
  }

  async about() {
    return { kind: "snapshot", place: nameText(this.#path), user: "" } as const;
  }

  async overview(): Promise<Overview> {
    const { backend, store } = this.#replay;
    const members = new Members(backend).list().map(({ id, name, clientUrls, isLearner }) => ({
      id: hexId(id),
      name: nameText(name) || hexId(id),
      url: nameText(clientUrls[0] ?? ""),
      role: isLearner ? ("learner" as const) : ("unknown" as const),
      status: undefined,
      error: "",
      reachedBy: [],
      missedBy: [],
    }));
    members.sort((a, b) => a.name.localeCompare(b.name));
    const alarms = new Alarms(backend).raised().map(({ memberID, alarm }) => ({
      member: members.find(({ id }) => id === hexId(memberID))?.name ?? hexId(memberID),
      alarm: alarm === AlarmType.NOSPACE ? "NOSPACE" : "CORRUPT",
    }));
    const notes = [
      `The snapshot has the revisions ${Math.max(1, store.compactRevision)} to ${store.currentRevision}.`,
    ];
    const revision = store.currentRevision;
    return { revision, members, alarms, checks: [], problems: [], samples: [], notes, hints: [] };
  }

  async compareHashes(): Promise<never> {
    throw new Error("A snapshot has no members whose hashes could be compared.");
  }

  async range(request: RangeRequest, stop: AbortSignal) {
    await nextTurn(undefined, { signal: stop });
    const outcome = this.#replay.store.range(request);
    if (outcome.ok) return { ...outcome, kvs: outcome.kvs.map((record) => decodeKeyValue(record)) };
    if (outcome.reason === "compacted") throw new CompactedError(request.revision);
    throw new Error(`The snapshot ends at revision ${outcome.currentRevision}, before ${request.revision}.`);
  }

  async readable(span: Span) {
    return [span];
  }

  async children(request: ChildrenRequest, stop: AbortSignal): Promise<ChildrenResponse> {
    const [parent, options] = [
      { prefix: request.prefix, separator: request.separator[0] ?? 0x2f },
      this.#scanOptions(request),
    ];
    const response = codecs.ChildrenResponse.create();
    if (request.view === ChildrenView.BY_SIZE) {
      const found = await runScan(scanBySize(parent, options), stop);
      return { ...response, ...found, total: { key: request.prefix, isPrefix: true, ...found.total } };
    }
    if (request.view === ChildrenView.BY_KEY) {
      const { children, nextKey = emptyBytes } = await runScan(scanByKey(parent, options), stop);
      return { ...response, children, nextKey };
    }
    const { items, nextKey = emptyBytes } = await runScan(scanNames(parent, options), stop);
    return { ...response, children: items.map((child) => codecs.Footprint.create(child)), nextKey };
  }

  async search(request: SearchRequest, stop: AbortSignal) {
    const found = await runScan(searchKeys(patternOf(request), this.#scanOptions(request)), stop);
    return { ...found, header: undefined, nextKey: found.nextKey ?? emptyBytes };
  }

  async *changesOf({ start, end }: Span, startRevision: number, stop: AbortSignal): AsyncGenerator<KeyValue> {
    const { history, compactRevision, currentRevision } = this.#replay.store;
    for (let next = Math.max(startRevision, compactRevision); next <= currentRevision;) {
      await nextTurn(undefined, { signal: stop });
      const { revisions, nextRevision } = history.readEvents(next, historySlice);
      for (const { key, kv } of revisions.flatMap(({ events }) => events))
        if (compareBytes(key, start) >= 0 && (end === undefined || compareBytes(key, end) < 0))
          yield decodeKeyValue(kv);
      next = nextRevision;
    }
  }

  async leaseIds() {
    return this.#lessor.leases();
  }

  async lease(id: LeaseId) {
    const status = this.#lessor.status(id, 0);
    return status && { ttlSeconds: status.ttlSeconds, remainingSeconds: null, keys: this.#lessor.keysOf(id) };
  }

  async accounts() {
    const records = new AuthRecords(this.#replay.backend);
    const [users, roles] = [records.userNames(), records.roleNames()];
    return accountsOf({
      isEnabled: records.isEnabled,
      isOwnOnly: false,
      isTruncated: Math.max(users.length, roles.length) > accountsMax,
      users: users.slice(0, accountsMax).map((name) => ({ name, roles: records.user(name)?.roles ?? [] })),
      roles: roles.slice(0, accountsMax).flatMap((name) => records.role(name) ?? []),
    });
  }

  /** Does nothing, because the caller that loaded the store also closes it. */
  close(): void {}

  #scanOptions({ prefix, startKey, limit }: Pick<ChildrenRequest, "prefix" | "startKey" | "limit">) {
    const { backend: reader, store } = this.#replay;
    const { end } = spanOfPrefix(prefix);
    const start = compareBytes(startKey, prefix) > 0 ? startKey : prefix;
    const options: ScanOptions = {
      view: { reader, currentRevision: store.currentRevision, compactRevision: store.compactRevision },
      spans: end === undefined || compareBytes(start, end) < 0 ? [{ start, end }] : [],
      sliceEntries,
      limit,
      keyBytesMax: 1 << 20,
    };
    return { ...options, ...scanLimits };
  }
}

/** Runs a scan to completion, and yields to the event loop between slices so that other requests are served. */
async function runScan<Result>(scan: Scan<Result>, stop: AbortSignal): Promise<Result> {
  for (;;) {
    const slice = scan.next();
    if (slice.done === true) return slice.value;
    await nextTurn(undefined, { signal: stop });
  }
}
