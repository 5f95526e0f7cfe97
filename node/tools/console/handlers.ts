// Maps each API request of the web UI to its handler, and declares the request's fields.

import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { revisionAt } from "../undo/undo.ts";
import { clusterTop } from "../usage/cluster-top.ts";
import { nameText } from "./accounts.ts";
import { listChildren, search } from "./browse.ts";
import type { About, CallName, RequestOf, ResultOf, Top } from "./calls.ts";
import { hasStatus } from "./cluster/cluster.ts";
import { follow } from "./cluster/follow.ts";
import { bytesOfEdited, editableOf } from "./editable.ts";
import { applyPreview, clusterOf, count, previewUndo, put, remove } from "./edits.ts";
import { changes, keyAt, recent, timesOf, versions } from "./history.ts";
import { leases } from "./leases.ts";
import { spanOf, type Task } from "./source.ts";
import { childSizes, usageTree } from "./usage-tree.ts";
import { isSecret, renderValue } from "./values.ts";

export interface Context<Result> extends Task, Pick<About, "allowsWrites" | "hasLogin"> {
  readonly report: (progress: string, partial?: Result) => void;
}

export interface Handler<Request, Result> {
  /** The JSON Schema of each field. A field is required unless it has a default. */
  readonly fields: Readonly<Record<keyof Request, object>>;
  readonly isWrite?: true;
  run(request: Request, context: Context<Result>): Promise<Result>;
}

const text = { type: "string" };
const key = { type: "string", minLength: 1 };
const flag = { type: "boolean" };
const revision = { type: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER - 1 };
const pastRevision = { ...revision, minimum: 1 };
/** Letters, digits and the backslash occur in key escape sequences, so they cannot be separators. */
const separator = { type: "string", pattern: "^(?![A-Za-z0-9\\\\])[ -~]$", default: "/" };
const undoFields = { prefix: text, isKey: { ...flag, default: false }, revision: pastRevision };

type Handlers = { readonly [Name in CallName]: Handler<RequestOf<Name>, ResultOf<Name>> };
/** The demo adds two requests, and replaces `about`. */
export type DemoHandlers = Pick<Handlers, "about" | "demo" | "control">;

export const handlers: Omit<Handlers, "demo" | "control"> = {
  about: {
    fields: {},
    run: async (_, { source, stop, allowsWrites, hasLogin }) => ({
      ...(await source.about(stop)),
      allowsWrites,
      hasLogin,
      isDemo: false,
    }),
  },
  overview: { fields: {}, run: (_, { source }) => source.overview() },
  compareHashes: { fields: {}, run: (_, { source, stop }) => source.compareHashes(stop) },
  names: {
    fields: { prefix: text, separator, start: text, revision },
    run: ({ start, revision, ...parent }, task) =>
      listChildren({ ...parentOf(parent), start: keyOfText(start), revision }, task),
  },
  figures: {
    fields: { prefix: text, separator, start: text, limit: { type: "integer", minimum: 1, maximum: 1000 } },
    run: ({ start, limit, ...parent }, task) =>
      childSizes({ ...parentOf(parent), startKey: keyOfText(start), limit }, task, (some) =>
        task.report("", some),
      ),
  },
  search: {
    fields: { pattern: { ...key, maxLength: 256 }, start: text },
    run: ({ pattern, start }, task) =>
      search({ pattern: keyOfText(pattern), start: keyOfText(start) }, task, task.report),
  },
  value: {
    fields: { key, revision, format: { enum: ["auto", "text", "json", "yaml", "hex"] }, reveal: flag },
    async run(request, task) {
      const { kv, readableAt } = await keyAt(keyOfText(request.key), request.revision, task);
      return kv === undefined ? null : { ...renderValue(kv, request), readableAt };
    },
  },
  download: {
    fields: { key, revision, reveal: flag },
    run: async (request, task) => Buffer.from((await readUnmasked(request, task)).value).toString("base64"),
  },
  editable: {
    fields: { key, reveal: flag },
    run: async (request, task) => editableOf(await readUnmasked({ ...request, revision: 0 }, task)),
  },
  follow: {
    fields: { key: text, isPrefix: flag },
    run: ({ key, isPrefix }, task) =>
      follow(spanOf({ key: keyOfText(key), isPrefix }), task, (now) => task.report("", now)),
  },
  versions: {
    fields: { key, revision },
    run: ({ key, revision }, task) => versions(keyOfText(key), revision, task),
  },
  changes: { fields: { key }, run: ({ key }, task) => changes(keyOfText(key), task) },
  recent: { fields: { prefix: text }, run: ({ prefix }, task) => recent(keyOfText(prefix), task) },
  times: {
    fields: { revisions: { type: "array", items: pastRevision, maxItems: 100 } },
    run: ({ revisions }, task) => timesOf(revisions, task),
  },
  revisionAt: {
    fields: { timeMs: revision },
    async run({ timeMs }, task) {
      const found = await revisionAt(clusterOf(task).options, timeMs);
      if (found !== undefined) return found;
      throw new Error("No member knows its revision at that time. Enter a revision instead.");
    },
  },
  undoPreview: { fields: undoFields, run: (target, task) => previewUndo(target, task, task.report) },
  usage: {
    fields: { prefix: text, separator },
    run: (parent, task) => usageTree(parentOf(parent), task, task.report),
  },
  top: { fields: {}, run: (_, task) => top(task) },
  leases: {
    fields: { start: { type: "string", pattern: "^[0-9a-f]{0,16}$" } },
    run: ({ start }, task) => leases(start, task, task.report),
  },
  accounts: { fields: {}, run: (_, { source, stop }) => source.accounts(stop) },
  count: {
    fields: { key: text, isPrefix: flag },
    run: ({ key, isPrefix }, task) => count({ key: keyOfText(key), isPrefix }, task),
  },
  put: {
    isWrite: true,
    fields: { key, revision, text, format: { enum: ["text", "crlf", "escaped", "hex"] } },
    run: ({ key, revision, text, format }, task) =>
      put({ key: keyOfText(key), value: bytesOfEdited(text, format), revision }, task),
  },
  delete: {
    isWrite: true,
    fields: { key: text, isPrefix: flag, revision: pastRevision },
    run: ({ key, isPrefix, revision }, task) => remove({ key: keyOfText(key), isPrefix }, revision, task),
  },
  undo: {
    isWrite: true,
    fields: { ...undoFields, previewRevision: pastRevision },
    run: (target, task) => applyPreview(target, target.previewRevision, task, task.report),
  },
};

function parentOf({ prefix, separator = "/" }: RequestOf<"usage">) {
  return { prefix: keyOfText(prefix), separator: keyOfText(separator) };
}

async function readUnmasked({ key, revision, reveal }: RequestOf<"download">, task: Task) {
  const { kv } = await keyAt(keyOfText(key), revision, task);
  if (kv === undefined) throw new Error("The key does not exist.");
  if (isSecret(kv) && !reveal) throw new Error("The value is a Secret. Reveal it first.");
  return kv;
}

async function top({ source }: Task): Promise<Top | null> {
  if (source.cluster === undefined) return null;
  const found = await clusterTop(source.cluster.clients, 10).catch((error: unknown) => {
    if (!hasStatus(error, "UNIMPLEMENTED")) throw error;
  });
  if (found === undefined) return null;
  const { members } = await source.cluster
    .read(services.cluster.memberList, { linearizable: false })
    // A learner rejects this request.
    .catch(() => ({ members: [] }));
  const clientOf = ({ user, address }: { user: string; address: string }) =>
    nameText(user === "" ? address : `${user} at ${address}`);
  const trafficOf = (traffic = codecs.Traffic.create()) => ({
    readCount: traffic.readCount,
    writeCount: traffic.writeCount,
    bytes: traffic.receivedBytes + traffic.sentBytes,
  });
  return {
    windowMs: found.windowMs,
    missing: found.failures.map(({ endpoint, error }) => ({
      endpoint,
      isSupported: error.status !== "UNIMPLEMENTED",
    })),
    unaskedCount: Math.max(0, members.length - source.cluster.clients.length),
    clients: found.clients.map((one) => ({ client: clientOf(one), ...trafficOf(one.traffic) })),
    prefixes: found.prefixes.map((one) => ({ prefix: keyText(one.prefix), ...trafficOf(one.traffic) })),
    rewrittenKeys: found.rewrittenKeys.map((one) => ({
      key: keyText(one.key),
      writeCount: one.writeCount,
      bytes: one.largestValueBytes,
    })),
    slowWatchers: found.slowWatchers.map((one) => ({
      client: clientOf(one),
      key: keyText(one.key),
      lag: one.lagRevisions,
    })),
  };
}
