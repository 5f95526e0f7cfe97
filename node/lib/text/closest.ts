// Finds the name that a user probably meant.

/** Returns the nearest name that differs in at most two letters; two swapped letters count as one difference. */
export function closest(name: string, names: readonly string[]): string | undefined {
  const within = (most: number) =>
    names.find((other) => Math.abs(other.length - name.length) <= most && distance(name, other) <= most);
  return within(0) ?? within(1) ?? within(2);
}

function distance(a: string, b: string): number {
  let before: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      const [above, left, diagonal] = [last[j], row[j - 1], last[j - 1]] as [number, number, number];
      let least = Math.min(above + 1, left + 1, diagonal + (isSame ? 0 : 1));
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (isSwap) least = Math.min(least, (before[j - 2] as number) + 1);
      row.push(least);
    }
    before = last;
    last = row;
  }
  return last[b.length] as number;
}
