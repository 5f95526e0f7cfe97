// Maps links to paths in the repository, and those paths to the site's URLs.

import { posix } from "node:path";

export interface Target {
  /** Relative to the repository's root. */
  readonly path: string;
  /** Empty if the link has none. */
  readonly anchor: string;
}

export const isMarkdown = (path: string): boolean => path.endsWith(".md");
export const isImage = (path: string): boolean => /\.(png|jpe?g|gif|webp|svg)$/.test(path);

/** Resolves a link of the file `from` as GitHub does. Returns undefined for a link to another site. */
export function targetOf({ from, url }: { readonly from: string; readonly url: string }): Target | undefined {
  if (URL.canParse(url)) return undefined;
  const [file = "", anchor = ""] = url.split("#").map(decodeURIComponent);
  if (file === "") return { path: from, anchor };
  const directory = file.startsWith("/") ? "." : posix.dirname(from);
  return { path: posix.join(directory, file).replace(/\/$/, ""), anchor };
}

/**
 * Returns the ID of the page that shows a file or directory. A README stands for its directory. Dots are replaced,
 * because web servers take a name with a dot for a file.
 */
export function idOf(path: string): string {
  const name = posix.basename(path) === "README.md" ? posix.dirname(path) : path.replace(/\.md$/, "");
  return name === "." ? "index" : name.toLowerCase().replaceAll(".", "-");
}

/** Returns a target's URL, relative to the site's root. */
export function urlOf({ path, anchor }: Target): string {
  if (isImage(path)) return path;
  const id = idOf(path);
  return `${id === "index" ? "" : `${id}/`}${anchor === "" ? "" : `#${anchor}`}`;
}
