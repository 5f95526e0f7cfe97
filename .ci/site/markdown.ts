// Reads titles, anchors and links from Markdown.

import Slugger from "github-slugger";
import type { Nodes, Root } from "mdast";
import { markdownToMdast } from "satteri";

export interface Link {
  readonly url: string;
  readonly line: number;
}

export const parse = (markdown: string): Root => markdownToMdast(markdown) as Root;

/** Returns a node and all nodes below it, in the order of the text. */
export function descendantsOf(node: Nodes): readonly Nodes[] {
  return [node, ...("children" in node ? node.children.flatMap(descendantsOf) : [])];
}

export function textOf(node: Nodes): string {
  return descendantsOf(node)
    .map((part) => (part.type === "text" || part.type === "inlineCode" ? part.value : ""))
    .join("");
}

/** Returns the links, the images and the definitions of reference links. */
export function linksOf(node: Nodes): readonly Link[] {
  return descendantsOf(node).flatMap((part) =>
    "url" in part ? [{ url: part.url, line: part.position?.start.line ?? 0 }] : [],
  );
}

/** Returns the anchors that both GitHub and the site give to the headings. */
export function anchorsOf(node: Nodes): ReadonlySet<string> {
  const slugger = new Slugger();
  const headings = descendantsOf(node).filter(({ type }) => type === "heading");
  return new Set(headings.map((heading) => slugger.slug(textOf(heading))));
}
