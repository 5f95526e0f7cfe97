// Derives the sidebar from the manual's index, docs/README.md. Each section is a group. Each row of a table is a group
// within it, and is named by its first cell. So is a linked directory, which is named by the link's text.

import type { Nodes } from "mdast";
import type { Manual, Page } from "./manual.ts";
import { descendantsOf, linksOf, textOf } from "./markdown.ts";
import { idOf, targetOf } from "./paths.ts";

type Item = { label: string; slug: string } | Group;

interface Group {
  label: string;
  collapsed: true;
  items: Item[];
}

const indexPath = "docs/README.md";

const group = (label: string, items: Item[]): Group => ({ label, collapsed: true, items });

export function sidebarOf(manual: Manual): Item[] {
  const index = manual.pages.get(idOf(indexPath));
  if (index === undefined) throw new Error(`no page links to ${indexPath}`);
  const sections: Group[] = [];
  for (const block of index.tree.children) {
    if (block.type === "heading") sections.push(group(textOf(block), []));
    else sections.at(-1)?.items.push(...itemsOfBlock(manual, block));
  }
  return [
    { label: "Overview", slug: idOf("README.md") },
    { label: "All pages", slug: idOf(indexPath) },
    ...sections,
  ];
}

function itemsOfBlock(manual: Manual, block: Nodes): Item[] {
  if (block.type !== "table") return itemsOfLinks(manual, block);
  const [_header, ...rows] = block.children;
  return rows.map((row) => group(textOf(row.children[0] ?? row), itemsOfLinks(manual, row)));
}

function itemsOfLinks(manual: Manual, node: Nodes): Item[] {
  const links = descendantsOf(node).filter((part) => part.type === "link");
  return links.flatMap((link) => {
    const page = linkedPage(manual, link.url);
    if (page === undefined) return [];
    if (page.kind !== "directory") return [itemOf(page)];
    const files = linksOf(page.tree).flatMap(({ url }) => linkedPage(manual, url) ?? []);
    return [group(textOf(link), files.map(itemOf))];
  });
}

function linkedPage(manual: Manual, url: string): Page | undefined {
  const target = targetOf({ from: indexPath, url });
  return target && manual.pages.get(idOf(target.path));
}

const itemOf = ({ title, path }: Page): Item => ({ label: title, slug: idOf(path) });
