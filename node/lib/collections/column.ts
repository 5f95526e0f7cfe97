// An array of numbers outside the JavaScript heap. It consists of pages, so it grows and shrinks without being copied, and a
// column that holds only zeros takes no memory.

const pageBits = 11;
const pageLength = 1 << pageBits;
const offsetMask = pageLength - 1;

export class Column {
  readonly #Page: Float64ArrayConstructor | Int32ArrayConstructor;
  readonly #pages: (Float64Array | Int32Array | undefined)[] = [];

  constructor(Page: Float64ArrayConstructor | Int32ArrayConstructor) {
    this.#Page = Page;
  }

  /** Returns zero for an element that was never set. */
  get(index: number): number {
    return this.#pages[index >> pageBits]?.[index & offsetMask] ?? 0;
  }

  set(index: number, value: number): void {
    let page = this.#pages[index >> pageBits];
    if (page === undefined) {
      if (value === 0) return;
      page = this.#pages[index >> pageBits] = new this.#Page(pageLength);
    }
    page[index & offsetMask] = value;
  }

  /** Moves the element at `last`, after which there is none, to `index`, and frees the pages that are no longer needed. */
  replaceWithLast(index: number, last: number): void {
    this.set(index, this.get(last));
    this.set(last, 0);
    // One spare page avoids an allocation for each element that comes and goes at the end of a page.
    const pageCount = (last >> pageBits) + 2;
    if (this.#pages.length > pageCount) this.#pages.length = pageCount;
  }

  clear(): void {
    this.#pages.length = 0;
  }
}
