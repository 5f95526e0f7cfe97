// Markdown plugins for links and for Mermaid diagrams.

import { hash } from "node:crypto";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { Definition, Image, Link } from "mdast";
import mermaid from "mermaid";
import { defineMdastPlugin, type MdastPluginDefinition, type MdastVisitorContext } from "satteri";
import { targetOf, urlOf } from "./paths.ts";

/** The width of the text column on a desktop. Mermaid tries to fit a diagram into it. */
const columnPixels = 740;
/** Below this scale a diagram's text is hard to read, so the diagram scrolls instead of shrinking further. */
const diagramScaleMin = 0.6;

/** Turns links between the repository's files into links between the site's pages. `base` ends with a slash. */
export function siteLinks({ root, base }: { root: string; base: string }): MdastPluginDefinition {
  const rewrite = (node: Readonly<Link | Image | Definition>, context: MdastVisitorContext) => {
    if (context.fileURL === undefined) throw new Error(`the link ${node.url} is not in a file`);
    const target = targetOf({ from: relative(root, fileURLToPath(context.fileURL)), url: node.url });
    if (target !== undefined) context.setProperty(node, "url", base + urlOf(target));
  };
  return defineMdastPlugin({ name: "site-links", link: rewrite, image: rewrite, definition: rewrite });
}

/** Draws each diagram during the build, so that a syntax error fails it. site.css has the colours for both themes. */
export const diagrams = defineMdastPlugin({
  name: "diagrams",
  async code({ lang, value }, { fileURL }) {
    if (lang !== "mermaid") return undefined;
    const id = `diagram-${hash("sha256", value).slice(0, 8)}`;
    const { svg, width } = await mermaid
      .render(id, value, { availableWidth: columnPixels })
      .catch((cause: unknown) => {
        throw new Error(`${fileURL} has an invalid diagram: ${cause}`, { cause });
      });
    const style = `--width-min: ${Math.round(width * diagramScaleMin)}px`;
    return {
      type: "html",
      value: `<figure class="diagram not-content" style="${style}" tabindex="0">${svg}</figure>`,
    };
  },
});
