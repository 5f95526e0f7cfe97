// Checks that a page fits into its tree. Pages have no checksum. But every record has one, so a search is right if the
// nodes of each page are complete (`Page.checkLayout`), their keys ascend within the bounds that the parent gives, and
// the records on both sides of the result are intact (tree-walk.ts).

import { headerBytes, type Page, PageError } from "./page.ts";
import { pageBytes } from "./page-size.ts";

/** Key `i` of a branch page. A view of its bytes would cost more than the comparison that it is for. */
interface Separator {
  readonly branch: Page;
  readonly i: number;
}

/** What a branch page says about a child: its keys are in [low, high), and it is not newer than the branch. */
export interface Bounds {
  readonly low: Separator | undefined;
  readonly high: Separator | undefined;
  readonly transactionId: number;
}

export const rootBounds: Bounds = { low: undefined, high: undefined, transactionId: Infinity };

export function boundsOfChild(branch: Page, i: number, { low, high }: Bounds): Bounds {
  return {
    low: i === 0 ? low : { branch, i },
    high: i + 1 === branch.count ? high : { branch, i: i + 1 },
    transactionId: branch.transactionId,
  };
}

export function checkBounds(page: Page, { low, high, transactionId }: Bounds): void {
  if (page.transactionId > transactionId) throw new PageError(page.number, "is newer than its parent");
  if (
    (low !== undefined && page.precedes(page.node(firstKeyOf(page)), low.branch, low.branch.node(low.i))) ||
    (high !== undefined && !page.precedes(page.node(page.count - 1), high.branch, high.branch.node(high.i)))
  )
    throw new PageError(page.number, "has keys outside the range that its parent gives it");
}

/** Checks that the keys of a bucket's page ascend, and that its large values are inside the file. */
export function checkNodes(page: Page, lastPage: number): void {
  // LMDB aborts the process on such a page.
  if (page.kind === "branch" && page.count < 2) throw new PageError(page.number, "has only one child");
  for (let i = firstKeyOf(page); i < page.count; i++) {
    const node = page.node(i);
    if (i + 1 < page.count && !page.precedes(node, page, page.node(i + 1)))
      throw new PageError(page.number, `has key ${i + 1} out of order`);
    const first = page.kind === "leaf" ? page.overflowPageOf(node) : undefined;
    if (first === undefined) continue;
    const count = page.overflowCountOf(node);
    if (first + count - 1 > lastPage || headerBytes + page.valueBytes(node) > count * pageBytes)
      throw new PageError(page.number, `has an impossible reference to a large value in node ${i}`);
  }
}

/** The first key of a branch page has no meaning. */
function firstKeyOf(page: Page): number {
  return page.kind === "branch" ? 1 : 0;
}

/** The pages of a file that have passed `checkNodes`, which costs too much for every read. It takes one bit per page. */
export class CheckedPages {
  /** Set after a check of the whole store. Every later page derives from checked ones. */
  hasAll = false;
  #bits = new Uint8Array(0);

  has(page: number): boolean {
    return this.hasAll || ((this.#bits[Math.floor(page / 8)] ?? 0) & (1 << (page % 8))) !== 0;
  }

  add(page: number): void {
    const at = Math.floor(page / 8);
    if (at >= this.#bits.length) {
      const bits = new Uint8Array(2 * at + 1);
      bits.set(this.#bits);
      this.#bits = bits;
    }
    this.#bits[at] = (this.#bits[at] as number) | (1 << (page % 8));
  }
}
