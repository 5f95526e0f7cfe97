// Parses the findings that `snapshot salvage` prints for a script.

export interface Report {
  /** True if the command has reported any loss or doubt. */
  readonly hasLoss: boolean;
  /** The keys that are listed by name. Each character is one byte of the key. */
  readonly listed: ReadonlySet<string>;
  /** The keys whose value is only noted as unverifiable, which an undamaged store has too. */
  readonly unverified: ReadonlySet<string>;
  /** The revisions in which unknown keys may be lost. */
  readonly ranges: readonly RevisionRange[];
}

export interface RevisionRange {
  readonly first: number;
  /** Infinity if the range is open-ended. */
  readonly last: number;
}

interface Finding {
  readonly kind?: string;
  readonly key?: string;
  readonly revision?: number;
  readonly lastRevision?: number;
}

const kindsWithKey = ["key", "outdated", "value"];

/** `lostCount` is `lost.count` of the standard output, and `stderr` has one line of JSON for each finding. */
export function parseReport(lostCount: number, stderr: string): Report {
  const findings = stderr
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Finding);
  const keysOf = (kinds: readonly string[]) =>
    new Set(
      findings.flatMap(({ kind = "", key }) =>
        kinds.includes(kind) && key !== undefined ? [unescapeKey(key)] : [],
      ),
    );
  const listed = keysOf(kindsWithKey);
  const ranges = findings.flatMap(({ kind, revision, lastRevision = Infinity }) =>
    kind === "revisions" && revision !== undefined ? [{ first: revision, last: lastRevision }] : [],
  );
  return {
    hasLoss: lostCount > 0 || listed.size > 0 || ranges.length > 0,
    listed,
    unverified: keysOf(["unverified"]),
    ranges,
  };
}

/** The command doubles a backslash, and writes \xNN for a byte and \uNNNN for a character. */
function unescapeKey(text: string): string {
  const utf8Of = (characters: string) => Buffer.from(characters).toString("latin1");
  const characterOf = (hex: string) => String.fromCharCode(Number.parseInt(hex, 16));
  return utf8Of(text).replace(
    /\\(?:\\|x([0-9a-f]{2})|u([0-9a-f]{4}))/gi,
    (_, byte?: string, unit?: string) => {
      if (byte !== undefined) return characterOf(byte);
      return unit === undefined ? "\\" : utf8Of(characterOf(unit));
    },
  );
}
