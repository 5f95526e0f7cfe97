// Merges and sorts the lists of the Usage service's TopResponse. A member merges its per-minute counts with this code,
// and a client merges the responses of several members, so both produce the same order.

import { sortKeyOf } from "../lib/collections/sort-key.ts";
import { loadScore, sumOfTraffic, type Traffic } from "../lib/traffic.ts";
import type { KeyLoad, TopResponse } from "./rpc.ts";

export type TopLists = Omit<TopResponse, "header" | "windowMs">;

/** The default and maximum number of entries in each list of a TopResponse. */
export const topLimits = { usual: 10, max: 100 } as const;

/** Merges the lists and keeps the top `limit` entries of each. Traffic is summed; keys and watchers use the maximum. */
export function mergeTop(tops: readonly TopLists[], limit: number): TopLists {
  const merged = <Item>(list: (top: TopLists) => readonly Item[], rules: MergeRules<Item>): Item[] =>
    merge(tops.flatMap(list), rules).slice(0, limit);
  return {
    largestKeys: merged((top) => top.largestKeys, { ...keyRules, rank: (key) => key.largestValueBytes }),
    rewrittenKeys: merged((top) => top.rewrittenKeys, { ...keyRules, rank: (key) => key.writeCount }),
    prefixes: merged(
      (top) => top.prefixes,
      trafficRules(({ prefix }) => sortKeyOf(prefix)),
    ),
    clients: merged(
      (top) => top.clients,
      trafficRules(({ user, address }) => `${address} ${user}`),
    ),
    slowWatchers: merged((top) => top.slowWatchers, {
      id: ({ user, address, key, rangeEnd }) =>
        JSON.stringify([user, address, sortKeyOf(key), sortKeyOf(rangeEnd)]),
      join: (a, b) => (b.lagRevisions > a.lagRevisions ? b : a),
      rank: ({ lagRevisions }) => lagRevisions,
    }),
  };
}

interface MergeRules<Item> {
  /** Returns an item's identity. Items with the same identity are merged. */
  id(item: Item): string;
  join(a: Item, b: Item): Item;
  rank(item: Item): number;
}

const keyRules: Omit<MergeRules<KeyLoad>, "rank"> = {
  id: ({ key }) => sortKeyOf(key),
  join: (a, b) => ({
    ...a,
    writeCount: Math.max(a.writeCount, b.writeCount),
    largestValueBytes: Math.max(a.largestValueBytes, b.largestValueBytes),
  }),
};

function trafficRules<Item extends { readonly traffic: Traffic | undefined }>(
  id: (item: Item) => string,
): MergeRules<Item> {
  return {
    id,
    join: (a, b) => ({ ...a, traffic: sumOfTraffic(a.traffic, b.traffic) }),
    rank: ({ traffic }) => loadScore(traffic),
  };
}

function merge<Item>(items: readonly Item[], { id, join, rank }: MergeRules<Item>): Item[] {
  const byId = new Map<string, Item>();
  for (const item of items) {
    const name = id(item);
    const known = byId.get(name);
    byId.set(name, known === undefined ? item : join(known, item));
  }
  return [...byId.values()].sort((a, b) => rank(b) - rank(a));
}
