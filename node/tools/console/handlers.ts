// Maps each call of the page to the function that does it, and declares the fields of its request.

import { spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { successor, utf8 } from "../../lib/bytes.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { revisionAt } from "../undo/undo.ts";
import { clusterTop } from "../usage/cluster-top.ts";
import { nameText } from "./accounts.ts";
import { names, search } from "./browse.ts";
import type { About, CallName, RequestOf, ResultOf, Top } from "./calls.ts";
import { hasStatus } from "./cluster/cluster.ts";
import { follow } from "./cluster/follow.ts";
import { applyPreview, clusterOf, count, previewUndo, put, remove } from "./edits.ts";
import { changes, keyAt, versions } from "./history.ts";
import { leases } from "./leases.ts";
import type { Work } from "./source.ts";
import { figures, usageTree } from "./usage-tree.ts";
import { isSecret, shownValue } from "./values.ts";

export interface Context<Result> extends Work, Pick<About, "allowsWrites" | "hasLogin"> {
  readonly report: (progress: string, partial?: Result) => void;
}

export interface Handler<Request, Result> {
  /** The JSON Schema of each field. All fields are required. */
  readonly fields: Readonly<Record<keyof Request, object>>;
  readonly isWrite?: true;
  run(request: Request, context: Context<Result>): Promise<Result>;
}

const text = { type: "string" };
const key = { type: "string", minLength: 1 };
const flag = { type: "boolean" };
const revision = { type: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER - 1 };
const pastRevision = { ...revision, minimum: 1 };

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
    fields: { prefix: text, start: text, revision },
    run: ({ prefix, start, revision }, work) =>
      names({ prefix: keyOfText(prefix), start: keyOfText(start), revision }, work),
  },
  figures: {
    fields: { prefix: text, start: text, limit: { type: "integer", minimum: 1, maximum: 1000 } },
    run: ({ prefix, start, limit }, work) =>
      figures({ prefix: keyOfText(prefix), startKey: keyOfText(start), limit }, work, (some) =>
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
      const kv = await keyAt(keyOfText(request.key), request.revision, work);
      return kv === undefined ? null : shownValue(kv, request);
    },
  },
  download: {
    fields: { key, revision, reveal: flag },
    async run({ key, revision, reveal }, work) {
      const kv = await keyAt(keyOfText(key), revision, work);
      if (kv === undefined) throw new Error("The key does not exist.");
      if (isSecret(kv) && !reveal) throw new Error("The value is a Secret. Reveal it first.");
      return Buffer.from(kv.value).toString("base64");
    },
  },
  follow: {
    fields: { key: text, isPrefix: flag },
    run({ key, isPrefix }, work) {
      const start = keyOfText(key);
      return follow(isPrefix ? spanOfPrefix(start) : { start, end: successor(start) }, work, (now) =>
        work.report("", now),
      );
    },
  },
  versions: {
    fields: { key, revision },
    run: ({ key, revision }, work) => versions(keyOfText(key), revision, work),
  },
  changes: { fields: { key }, run: ({ key }, work) => changes(keyOfText(key), work) },
  revisionAt: {
    fields: { timeMs: revision },
    async run({ timeMs }, work) {
      const found = await revisionAt(clusterOf(work).options, timeMs);
      if (found !== undefined) return found;
      throw new Error("No member knows its revision at that time. Enter a revision instead.");
    },
  },
  undoPreview: {
    fields: { prefix: text, revision: pastRevision },
    run: ({ prefix, revision }, work) =>
      previewUndo({ prefix: keyOfText(prefix), revision }, work, work.report),
  },
  usage: {
    fields: { prefix: text },
    run: ({ prefix }, work) => usageTree(keyOfText(prefix), work, work.report),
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
    fields: { key, revision, text, format: { enum: ["text", "hex"] } },
    run: ({ key, revision, text, format }, work) =>
      put({ key: keyOfText(key), value: format === "hex" ? bytesOfHex(text) : utf8(text), revision }, work),
  },
  delete: {
    isWrite: true,
    fields: { key: text, isPrefix: flag, revision: pastRevision },
    run: ({ key, isPrefix, revision }, work) => remove({ key: keyOfText(key), isPrefix }, revision, work),
  },
  undo: {
    isWrite: true,
    fields: { prefix: text, revision: pastRevision, previewRevision: pastRevision },
    run: ({ prefix, revision, previewRevision }, work) =>
      applyPreview({ prefix: keyOfText(prefix), revision }, previewRevision, work, work.report),
  },
};

function bytesOfHex(text: string): Uint8Array {
  const digits = text.replace(/\s/g, "");
  const wrong = /[^0-9a-f]/i.exec(digits)?.[0];
  if (wrong !== undefined) throw new Error(`Expected hexadecimal digits, but found "${wrong}".`);
  if (digits.length % 2 !== 0)
    throw new Error(`Expected two hexadecimal digits for each byte, but found ${digits.length} digits.`);
  return Buffer.from(digits, "hex");
}

async function top({ source }: Work): Promise<Top | null> {
  if (source.cluster === undefined) return null;
  const found = await clusterTop(source.cluster.clients, 10).catch((error: unknown) => {
    if (!hasStatus(error, "UNIMPLEMENTED")) throw error;
  });
  if (found === undefined) return null;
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
