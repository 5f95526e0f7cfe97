// Sorts into exactly the same order as Go's sort.Sort (The Go Authors, BSD-3-Clause). That is a pattern-defeating
// quicksort (Peters, arXiv:2106.05123), which is deterministic but not stable. Where items of a sorted range compare
// equal, their order in etcd's response depends on this algorithm, so the same steps are taken here, but interruptibly.

/** Insertion sort is used up to this many items. */
const insertionSortMax = 12;
/** From this length on, the pivot is a median of medians, and nearly sorted ranges get a partial insertion sort. */
const nintherLengthMin = 50;
/** The partial insertion sort gives up after fixing this many out-of-order pairs. */
const partialSortStepsMax = 5;
/** The number of swaps in `#choosePivot` when all items are in descending order. */
const pivotSwapsMax = 12;

type OrderHint = "ascending" | "descending" | "unknown";

interface Pivot {
  readonly at: number;
  readonly hint: OrderHint;
}

export class GoSort<T> {
  readonly #items: T[];
  readonly #compare: (a: T, b: T) => number;
  readonly #sortSteps: Generator<void, void>;
  #comparisonsLeft = 0;
  #isDone = false;

  /** Sorts `items` in place while `step` is called. The caller must not touch them before the sort is done. */
  constructor(items: T[], compare: (a: T, b: T) => number) {
    this.#items = items;
    this.#compare = compare;
    const { length } = items;
    this.#sortSteps = this.#sort(0, length, bitLength(length));
  }

  /** Works for about this many comparisons, and returns true when everything is in order. */
  step(comparisons: number): boolean {
    this.#comparisonsLeft = comparisons;
    if (!this.#isDone) this.#isDone = this.#sortSteps.next().done === true;
    return this.#isDone;
  }

  #less(i: number, j: number): boolean {
    this.#comparisonsLeft--;
    return this.#compare(this.#items[i] as T, this.#items[j] as T) < 0;
  }

  #swap(i: number, j: number): void {
    const item = this.#items[i] as T;
    this.#items[i] = this.#items[j] as T;
    this.#items[j] = item;
  }

  /** Sorts [start, end). After `badChoicesMax` unbalanced partitions it falls back to heap sort. */
  *#sort(start: number, end: number, badChoicesMax: number): Generator<void, void> {
    let from = start;
    let to = end;
    let badChoicesLeft = badChoicesMax;
    let wasBalanced = true;
    let wasInOrder = true;
    while (to - from > insertionSortMax) {
      if (this.#comparisonsLeft <= 0) yield;
      if (badChoicesLeft === 0) {
        yield* this.#heapSort(from, to);
        return;
      }
      if (!wasBalanced) {
        this.#breakPatterns(from, to);
        badChoicesLeft--;
      }
      let pivot = this.#choosePivot(from, to);
      if (pivot.hint === "descending") {
        this.#reverse(from, to);
        pivot = { at: to - 1 - (pivot.at - from), hint: "ascending" };
      }
      if (wasBalanced && wasInOrder && pivot.hint === "ascending" && this.#partialInsertion(from, to)) return;
      // The item before `from` is a lower bound of the range. If the pivot equals it, the pivot is the minimum.
      if (from > 0 && !this.#less(from - 1, pivot.at)) {
        from = yield* this.#partitionEqual(from, to, pivot.at);
        continue;
      }
      const { middle, isInOrder } = yield* this.#partition(from, to, pivot.at);
      wasInOrder = isInOrder;
      const lower = middle - from;
      const upper = to - middle;
      const balanced = Math.floor((to - from) / 8);
      wasBalanced = Math.min(lower, upper) >= balanced;
      if (lower < upper) {
        yield* this.#sort(from, middle, badChoicesLeft);
        from = middle + 1;
      } else {
        yield* this.#sort(middle + 1, to, badChoicesLeft);
        to = middle;
      }
    }
    this.#insertionSort(from, to);
  }

  #insertionSort(from: number, to: number): void {
    for (let i = from + 1; i < to; i++) {
      for (let j = i; j > from && this.#less(j, j - 1); j--) this.#swap(j, j - 1);
    }
  }

  *#heapSort(from: number, to: number): Generator<void, void> {
    const length = to - from;
    for (let i = Math.floor((length - 1) / 2); i >= 0; i--) {
      this.#siftDown(from, i, length);
      if (this.#comparisonsLeft <= 0) yield;
    }
    for (let i = length - 1; i >= 0; i--) {
      this.#swap(from, from + i);
      this.#siftDown(from, 0, i);
      if (this.#comparisonsLeft <= 0) yield;
    }
  }

  /** Sifts node `at` down to restore the heap of `length` items that starts at `from`. */
  #siftDown(from: number, at: number, length: number): void {
    let node = at;
    for (let child = 2 * node + 1; child < length; child = 2 * node + 1) {
      if (child + 1 < length && this.#less(from + child, from + child + 1)) child++;
      if (!this.#less(from + node, from + child)) return;
      this.#swap(from + node, from + child);
      node = child;
    }
  }

  /** Moves the items that are less than the pivot to its left, and all other items to its right. */
  *#partition(
    from: number,
    to: number,
    pivot: number,
  ): Generator<void, { readonly middle: number; readonly isInOrder: boolean }> {
    this.#swap(from, pivot);
    let i = from + 1;
    let j = to - 1;
    let swaps = 0;
    while (true) {
      while (i <= j && this.#less(i, from)) {
        i++;
        if (this.#comparisonsLeft <= 0) yield;
      }
      while (i <= j && !this.#less(j, from)) {
        j--;
        if (this.#comparisonsLeft <= 0) yield;
      }
      if (i > j) break;
      this.#swap(i++, j--);
      swaps++;
    }
    this.#swap(j, from);
    return { middle: j, isInOrder: swaps === 0 };
  }

  /** Moves the items equal to the pivot, which must be the minimum, to the front. Returns the index of the next item. */
  *#partitionEqual(from: number, to: number, pivot: number): Generator<void, number> {
    this.#swap(from, pivot);
    let i = from + 1;
    let j = to - 1;
    while (true) {
      while (i <= j && !this.#less(from, i)) {
        i++;
        if (this.#comparisonsLeft <= 0) yield;
      }
      while (i <= j && this.#less(from, j)) {
        j--;
        if (this.#comparisonsLeft <= 0) yield;
      }
      if (i > j) return i;
      this.#swap(i++, j--);
    }
  }

  /** Sorts a range in which only a few neighbours are out of order, or returns false when there are too many. */
  #partialInsertion(from: number, to: number): boolean {
    let i = from + 1;
    for (let steps = 0; steps < partialSortStepsMax; steps++) {
      while (i < to && !this.#less(i, i - 1)) i++;
      if (i === to) return true;
      if (to - from < nintherLengthMin) return false;
      this.#swap(i, i - 1);
      // Shift the smaller item of the pair left to its place, even past `from`, and shift the greater item right.
      if (i - from >= 2) {
        for (let j = i - 1; j >= 1 && this.#less(j, j - 1); j--) this.#swap(j, j - 1);
      }
      if (to - i >= 2) {
        for (let j = i + 1; j < to && this.#less(j, j - 1); j++) this.#swap(j, j - 1);
      }
    }
    return false;
  }

  /** Swaps three items with others, chosen by the length alone. This breaks patterns that lead to bad pivots. */
  #breakPatterns(from: number, to: number): void {
    const length = to - from;
    if (length < 8) return;
    let state = BigInt(length);
    const mask = (1n << BigInt(bitLength(length))) - 1n;
    const first = from + Math.floor(length / 4) * 2 - 1;
    for (let at = first; at <= first + 2; at++) {
      // xorshift (Marsaglia 2003) with shifts 13, 7, 17.
      state = BigInt.asUintN(64, state ^ (state << 13n));
      state ^= state >> 7n;
      state = BigInt.asUintN(64, state ^ (state << 17n));
      let other = Number(state & mask);
      if (other >= length) other -= length;
      this.#swap(at, from + other);
    }
  }

  /** Chooses the median of three items, or in long ranges of three such medians. The number of swaps hints at the order. */
  #choosePivot(from: number, to: number): Pivot {
    const length = to - from;
    const quarter = Math.floor(length / 4);
    let swaps = 0;
    const median = (a: number, b: number, c: number): number => {
      let low = a;
      let middle = b;
      let high = c;
      if (this.#less(middle, low)) {
        swaps++;
        [low, middle] = [middle, low];
      }
      if (this.#less(high, middle)) {
        swaps++;
        [middle, high] = [high, middle];
      }
      if (this.#less(middle, low)) {
        swaps++;
        middle = low;
      }
      return middle;
    };
    let i = from + quarter;
    let j = from + quarter * 2;
    let k = from + quarter * 3;
    if (length >= nintherLengthMin) {
      i = median(i - 1, i, i + 1);
      j = median(j - 1, j, j + 1);
      k = median(k - 1, k, k + 1);
    }
    const at = median(i, j, k);
    return { at, hint: swaps === 0 ? "ascending" : swaps === pivotSwapsMax ? "descending" : "unknown" };
  }

  #reverse(from: number, to: number): void {
    for (let i = from, j = to - 1; i < j; i++, j--) this.#swap(i, j);
  }
}

/** Returns how many bits the number has: 0 for 0, 3 for 4 to 7. */
function bitLength(value: number): number {
  return 32 - Math.clz32(value);
}
