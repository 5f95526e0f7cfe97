// Builds the tree of the largest prefixes for the treemap. An etcdlike member sums one level per request, so the
// largest prefixes are expanded one by one. With etcd, all keys are read once and summed here.

import { spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { equalBytes } from "../../lib/bytes.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { encodeKeyValue } from "../../wire/hot-kv.ts";
import { type ChildrenRequest, ChildrenView, type Footprint as WireFootprint } from "../../wire/rpc.ts";
import { type Parent, scan } from "./browse.ts";
import type { Footprint, Usage } from "./calls.ts";
import type { Task } from "./source.ts";

const childrenMax = 100;
const largestKeysMax = 20;
const requestsMax = 16;
/** The time limit for expanding prefixes, after which the tree is returned as it is. */
const expandTimeoutMs = 6_000;
/** The minimum share of all bytes that a prefix needs to be expanded. A smaller tile has no space for children. */
const expandShareMin = 0.03;
const scannedDepthMax = 8;

interface Node {
  readonly bytes: Uint8Array;
  readonly isPrefix: boolean;
  keyCount: number;
  liveBytes: number;
  historyBytes: number;
  children: Node[];
}

type Report = (text: string, partial?: Usage) => void;

const sizeOf = (node: Pick<Node, "liveBytes" | "historyBytes">): number => node.liveBytes + node.historyBytes;
const largestFirst = (a: Node, b: Node): number => sizeOf(b) - sizeOf(a);

function footprintOf({ key, ...sizes }: WireFootprint): Footprint {
  return { key: keyText(key), ...sizes };
}

function nodeOf({ key, ...sizes }: WireFootprint): Node {
  return { bytes: key, ...sizes, children: [] };
}

function usageNodeOf({ bytes, children, ...sizes }: Node): Usage["root"] {
  return { key: keyText(bytes), ...sizes, children: children.map(usageNodeOf) };
}

/** Returns the sizes of the first children in key order. If that takes several requests, `onPartial` gets partial results. */
export async function childSizes(
  { startKey, limit, ...parent }: Omit<ChildrenRequest, "view">,
  { source, stop }: Task,
  onPartial: (sizes: readonly Footprint[]) => void,
): Promise<Footprint[]> {
  const all: Footprint[] = [];
  for (let next = startKey; ; onPartial(all)) {
    const request = codecs.ChildrenRequest.create({ ...parent, startKey: next, limit: limit - all.length });
    const response = await source.children(request, stop);
    all.push(...(response?.children.map(footprintOf) ?? []));
    if (response === undefined || response.nextKey.length === 0 || all.length >= limit) return all;
    next = response.nextKey;
  }
}

export async function usageTree({ prefix, separator }: Parent, task: Task, report: Report): Promise<Usage> {
  const deadline = performance.now() + expandTimeoutMs;
  const bySize = (at: Uint8Array) =>
    task.source.children(
      codecs.ChildrenRequest.create({
        prefix: at,
        separator,
        view: ChildrenView.BY_SIZE,
        limit: childrenMax,
      }),
      task.stop,
    );
  const first = await bySize(prefix);
  if (first === undefined) return scannedTree({ prefix, separator }, task, report);
  const root = nodeOf({ ...(first.total ?? codecs.Footprint.create()), key: prefix, isPrefix: true });
  root.children = first.children.map(nodeOf);
  const usage = (): Usage => ({
    root: usageNodeOf(root),
    largestKeys: first.largestKeys.map(footprintOf),
    hasHistory: true,
    quotas: first.quotas.map((one) => ({ ...one, prefix: keyText(one.prefix) })),
  });
  const unexpanded = [...root.children];
  for (let requests = 1; requests < requestsMax && performance.now() < deadline; requests++) {
    const node = unexpanded.filter(({ isPrefix }) => isPrefix).sort(largestFirst)[0];
    if (node === undefined || sizeOf(node) < expandShareMin * sizeOf(root)) break;
    report(`Measuring ${keyText(node.bytes)}`, usage());
    node.children = (await bySize(node.bytes))?.children.map(nodeOf) ?? [];
    unexpanded.splice(unexpanded.indexOf(node), 1, ...node.children);
  }
  return usage();
}

/** Builds the tree from a scan of all keys, for etcd. When the scan leaves a prefix, only its largest children are kept. */
async function scannedTree({ prefix, separator }: Parent, task: Task, report: Report): Promise<Usage> {
  const empty = (bytes: Uint8Array): Node => ({
    bytes,
    isPrefix: true,
    keyCount: 0,
    liveBytes: 0,
    historyBytes: 0,
    children: [],
  });
  const root = empty(prefix);
  const open = [root];
  const largest = empty(prefix);
  const close = () => {
    const node = open.pop() as Node;
    prune(node, node);
    if (open.length > 0) addChild(open.at(-1) as Node, node);
  };
  for await (const kvs of scan(spanOfPrefix(prefix), task, { keysOnly: false, onProgress: report })) {
    for (const kv of kvs) {
      const isOpen = ({ bytes }: Node) => equalBytes(kv.key.subarray(0, bytes.length), bytes);
      while (!isOpen(open.at(-1) as Node)) close();
      // Copy the key, because it is a view that would keep the whole Range response in memory.
      const key = Buffer.from(kv.key);
      let at = key.indexOf(separator, (open.at(-1) as Node).bytes.length);
      for (; at >= 0 && open.length <= scannedDepthMax; at = key.indexOf(separator, at + 1))
        open.push(empty(key.subarray(0, at + 1)));
      const leaf = { ...empty(key), isPrefix: false, keyCount: 1, liveBytes: encodeKeyValue(kv).length };
      addChild(open.at(-1) as Node, leaf);
      addChild(largest, leaf);
    }
  }
  while (open.length > 0) close();
  const largestKeys = largest.children.sort(largestFirst).slice(0, largestKeysMax).map(usageNodeOf);
  return { root: usageNodeOf(root), largestKeys, hasHistory: false, quotas: [] };
}

function addChild(parent: Node, child: Node): void {
  parent.keyCount += child.keyCount;
  parent.liveBytes += child.liveBytes;
  parent.children.push(child);
  if (parent.children.length >= 4 * childrenMax) prune(parent, parent);
}

/** Keeps the largest children, and drops the descendants of any child that is small relative to `whole`. */
function prune(node: Node, whole: Node): void {
  node.children = node.children.sort(largestFirst).slice(0, childrenMax);
  for (const child of node.children) {
    if (sizeOf(child) < expandShareMin * sizeOf(whole)) child.children = [];
    else prune(child, whole);
  }
}
