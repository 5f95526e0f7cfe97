// Maps each call of the page to the function that does it, and declares the fields of its request.

import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { revisionAt } from "../undo/undo.ts";
import { clusterTop } from "../usage/cluster-top.ts";
import { nameText } from "./accounts.ts";
import { names, search } from "./browse.ts";
import type { About, CallName, RequestOf, ResultOf, Top } from "./calls.ts";
import { hasStatus } from "./cluster/cluster.ts";
import { follow } from "./cluster/follow.ts";
import { bytesOfEdited, editableOf } from "./editable.ts";
import { applyPreview, clusterOf, count, previewUndo, put, remove } from "./edits.ts";
import { changes, keyAt, recent, timesOf, versions } from "./history.ts";
import { leases } from "./leases.ts";
import { spanOf, type Work } from "./source.ts";
import { figures, usageTree } from "./usage-tree.ts";
import { isSecret, shownValue } from "./values.ts";

export interface Context<Result> extends Work, Pick<About, "allowsWrites" | "hasLogin"> {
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
/** Letters, digits and the backslash occur in the escapes of keys, so the page could not split at them. */
const separator = { type: "string", pattern: "^(?![A-Za-z0-9\\\\])[ -~]$", default: "/" };
const undoFields = { prefix: text, isKey: { ...flag, default: false }, revision: pastRevision };

export const handlers: { readonly [Name in CallName]: Handler<RequestOf<Name>, ResultOf<Name>> } = {
  about: {
    fields: {},
    run: async (_, { source, stop, allowsWrites, hasLogin }) => ({
      ...(await source.about(stop)),
      allowsWrites,
      hasLogin,
    }),
  },
  overview: { fields: {}, run: (_, { source }) => source.overview() },
  names: {
    fields: { prefix: text, separator, start: text, revision },
    run: ({ start, revision, ...parent }, work) =>
      names({ ...parentOf(parent), start: keyOfText(start), revision }, work),
  },
  figures: {
    fields: { prefix: text, separator, start: text, limit: { type: "integer", minimum: 1, maximum: 1000 } },
    run: ({ start, limit, ...parent }, work) =>
      figures({ ...parentOf(parent), startKey: keyOfText(start), limit }, work, (some) =>
        work.report("", some),
      ),
  },
  search: {
    fields: { pattern: { ...key, maxLength: 256 }, start: text },
    run: ({ pattern, start }, work) =>
      search({ pattern: keyOfText(pattern), start: keyOfText(start) }, work, work.report),
  },
  value: {
    fields: { key, revision, format: { enum: ["auto", "text", "json", "yaml", "hex"] }, reveal: flag },
    async run(request, work) {
      const { kv, readableAt } = await keyAt(keyOfText(request.key), request.revision, work);
      return kv === undefined ? null : { ...shownValue(kv, request), readableAt };
    },
  },
  download: {
    fields: { key, revision, reveal: flag },
    run: async (request, work) => Buffer.from((await unmasked(request, work)).value).toString("base64"),
  },
  editable: {
    fields: { key, reveal: flag },
    run: async (request, work) => editableOf(await unmasked({ ...request, revision: 0 }, work)),
  },
  follow: {
    fields: { key: text, isPrefix: flag },
    run: ({ key, isPrefix }, work) =>
      follow(spanOf({ key: keyOfText(key), isPrefix }), work, (now) => work.report("", now)),
  },
  versions: {
    fields: { key, revision },
    run: ({ key, revision }, work) => versions(keyOfText(key), revision, work),
  },
  changes: { fields: { key }, run: ({ key }, work) => changes(keyOfText(key), work) },
  recent: { fields: { prefix: text }, run: ({ prefix }, work) => recent(keyOfText(prefix), work) },
  times: {
    fields: { revisions: { type: "array", items: pastRevision, maxItems: 100 } },
    run: ({ revisions }, work) => timesOf(revisions, work),
  },
  revisionAt: {
    fields: { timeMs: revision },
    async run({ timeMs }, work) {
      const found = await revisionAt(clusterOf(work).options, timeMs);
      if (found !== undefined) return found;
      throw new Error("No member knows its revision at that time. Enter a revision instead.");
    },
  },
  undoPreview: { fields: undoFields, run: (target, work) => previewUndo(target, work, work.report) },
  usage: {
    fields: { prefix: text, separator },
    run: (parent, work) => usageTree(parentOf(parent), work, work.report),
  },
  top: { fields: {}, run: (_, work) => top(work) },
  leases: {
    fields: { start: { type: "string", pattern: "^[0-9a-f]{0,16}$" } },
    run: ({ start }, work) => leases(start, work, work.report),
  },
  accounts: { fields: {}, run: (_, { source, stop }) => source.accounts(stop) },
  count: {
    fields: { key: text, isPrefix: flag },
    run: ({ key, isPrefix }, work) => count({ key: keyOfText(key), isPrefix }, work),
  },
  put: {
    isWrite: true,
    fields: { key, revision, text, format: { enum: ["text", "crlf", "escaped", "hex"] } },
    run: ({ key, revision, text, format }, work) =>
      put({ key: keyOfText(key), value: bytesOfEdited(text, format), revision }, work),
  },
  delete: {
    isWrite: true,
    fields: { key: text, isPrefix: flag, revision: pastRevision },
    run: ({ key, isPrefix, revision }, work) => remove({ key: keyOfText(key), isPrefix }, revision, work),
  },
  undo: {
    isWrite: true,
    fields: { ...undoFields, previewRevision: pastRevision },
    run: (target, work) => applyPreview(target, target.previewRevision, work, work.report),
  },
};

function parentOf({ prefix, separator = "/" }: RequestOf<"usage">) {
  return { prefix: keyOfText(prefix), separator: keyOfText(separator) };
}

async function unmasked({ key, revision, reveal }: RequestOf<"download">, work: Work) {
  const { kv } = await keyAt(keyOfText(key), revision, work);
  if (kv === undefined) throw new Error("The key does not exist.");
  if (isSecret(kv) && !reveal) throw new Error("The value is a Secret. Reveal it first.");
  return kv;
}

async function top({ source }: Work): Promise<Top | null> {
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
  const trafficOf = ({
    traffic = codecs.Traffic.create(),
  }: (typeof found.clients)[number] | (typeof found.prefixes)[number]) => ({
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
    clients: found.clients.map((one) => ({ client: clientOf(one), ...trafficOf(one) })),
    prefixes: found.prefixes.map((one) => ({ prefix: keyText(one.prefix), ...trafficOf(one) })),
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
