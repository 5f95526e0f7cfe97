// Draws prefixes as nested tiles whose areas show their sizes. A tile's hatched part is the size of old versions.

import { type HierarchyRectangularNode, hierarchy, treemap } from "d3-hierarchy";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { UsageNode } from "../../calls.ts";
import { bytesText, countText, relativeName } from "../format.ts";
import { linkTo } from "../route.ts";

const height = 380;
const titlePixels = 22;
/** The minimum share of the total size for a separate tile. Smaller children are merged into one "others" tile. */
const tileShareMin = 0.002;
const hues = [222, 168, 28, 280, 340, 196, 96, 48];

interface Tile extends Omit<UsageNode, "children"> {
  /** This tile represents all children of `key` that are too small for a separate tile. */
  readonly isOthers: boolean;
  readonly children: readonly Tile[];
}

export const sizeOf = (node: Pick<UsageNode, "liveBytes" | "historyBytes">): number =>
  node.liveBytes + node.historyBytes;

/** Skips the prefixes that have a single child, such as "/" above "/registry/". */
export function collapseChain(node: UsageNode): UsageNode {
  const [only] = node.children;
  return only !== undefined && only.children.length > 0 && sizeOf(only) === sizeOf(node)
    ? collapseChain(only)
    : node;
}

function tileOf(whole: UsageNode, bytesMin: number): Tile {
  const node = collapseChain(whole);
  const children = node.children
    .filter((child) => sizeOf(child) >= bytesMin)
    .map((child) => tileOf(child, bytesMin));
  const rest = (field: "keyCount" | "liveBytes" | "historyBytes") =>
    Math.max(
      0,
      children.reduce((left, child) => left - child[field], node[field]),
    );
  const figures = {
    keyCount: rest("keyCount"),
    liveBytes: rest("liveBytes"),
    historyBytes: rest("historyBytes"),
  };
  if (children.length > 0 && sizeOf(figures) > 0)
    children.push({ ...node, ...figures, isOthers: true, children: [] });
  return { ...node, isOthers: false, children };
}

function linkOf({ key, isPrefix, isOthers, keyCount }: Tile): string {
  if (isPrefix) return linkTo(isOthers ? "keys" : "usage", { prefix: key });
  return linkTo(keyCount > 0 ? "keys" : "history", { key });
}

function tooltipOf({ key, isOthers, keyCount, liveBytes, historyBytes }: Tile): string {
  const history = historyBytes > 0 ? `, ${bytesText(historyBytes)} of history` : "";
  const figures = `${countText(keyCount, "key")}, ${bytesText(liveBytes)} live${history}`;
  return `${isOthers ? "Others in " : ""}${key.slice(0, 500)}\n${figures}`;
}

export function Treemap({ root }: { readonly root: UsageNode }) {
  const box = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const element = box.current as HTMLDivElement;
    const observer = new ResizeObserver(() => setWidth(element.clientWidth));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  const tree = hierarchy(tileOf(root, tileShareMin * sizeOf(root))).sum((tile) =>
    tile.children.length === 0 ? sizeOf(tile) : 0,
  );
  const laidOut = treemap<Tile>()
    .size([width, height])
    .paddingInner(3)
    .paddingOuter(({ depth }) => (depth === 0 ? 0 : 3))
    .paddingTop(({ depth }) => (depth === 0 ? 0 : titlePixels))
    .round(true)(tree);
  const tiles = (node: HierarchyRectangularNode<Tile>, hue: number): preact.JSX.Element[] => {
    const { x0, x1, y0, y1, data, parent } = node;
    const { key, isPrefix, isOthers, historyBytes } = data;
    if (x1 - x0 < 2 || y1 - y0 < 2) return [];
    const inner = x1 - x0 > 70 && y1 - y0 > 3 * titlePixels ? (node.children ?? []) : [];
    const label = isOthers ? "others" : relativeName(parent?.data.key ?? "", key).slice(0, 200) || "All keys";
    return [
      <a
        key={`${isOthers} ${isPrefix} ${key}`}
        class={inner.length > 0 ? "tile group" : isOthers && node.depth === 1 ? "tile rest" : "tile"}
        href={linkOf(data)}
        title={tooltipOf(data)}
        style={{
          left: `${x0}px`,
          top: `${y0}px`,
          width: `${x1 - x0}px`,
          height: `${y1 - y0}px`,
          "--hue": hue,
        }}
      >
        {inner.length === 0 && (
          <i class="hatched" style={{ height: `${(100 * historyBytes) / sizeOf(data)}%` }} />
        )}
        {x1 - x0 > 60 && y1 - y0 > 20 && (
          <>
            <span class="key">{label}</span>
            {y1 - y0 > 40 && <small>{bytesText(sizeOf(data))}</small>}
          </>
        )}
      </a>,
      ...inner.flatMap((child) => tiles(child, hue)),
    ];
  };
  return (
    <div class="treemap" ref={box} style={{ height: `${height}px` }}>
      {(laidOut.children ?? [laidOut]).flatMap((node, i) =>
        tiles(node, hues[node.data.isPrefix ? i % hues.length : 0] as number),
      )}
    </div>
  );
}
