// Reads a YAML file as etcd does. The `yaml` package parses the structure. This file interprets it as YAML 1.1 with the
// quirks of etcd's parser: the last value of a repeated key wins, the keys of a merged mapping ("<<") count as if they
// were written at that position, and `readYaml` reads only the first document. It knows nothing of etcd's keys.

import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseAllDocuments,
  type Scalar,
  type YAMLError,
  type YAMLMap,
} from "yaml";
import { YamlError, yamlTextOf } from "./encoding.ts";
import { resolvePlain, type ScalarValue } from "./scalar.ts";

interface Located {
  readonly line: number;
  /** True when the value has an anchor, so that other places of the file can refer to it. */
  readonly isAnchored: boolean;
}

export interface YamlScalar extends Located {
  readonly kind: "scalar";
  readonly value: ScalarValue;
  /** The text in the file, without quotes. */
  readonly text: string;
}

export interface YamlList extends Located {
  readonly kind: "list";
  readonly items: readonly YamlValue[];
}

export interface YamlMapping extends Located {
  readonly kind: "mapping";
  readonly entries: ReadonlyMap<string, YamlValue>;
  /** The keys whose written value a later one has replaced, with the line of the later one. */
  readonly repeated: ReadonlyMap<string, number>;
}

export type YamlValue = YamlScalar | YamlList | YamlMapping;

/** Returns the value of the first document; an empty file is null. Throws YamlError. */
export function readYaml(bytes: Uint8Array): YamlValue {
  const [first = nullScalar] = readYamlDocuments(bytes, 1);
  if (first instanceof YamlError) throw first;
  return first;
}

/** Returns the value or the error of each document. Throws YamlError if the file's encoding is invalid. */
export function readYamlDocuments(bytes: Uint8Array, countMax = Infinity): (YamlValue | YamlError)[] {
  let text = yamlTextOf(bytes);
  for (let indented = 0; ; indented++) {
    const { documents, lines } = parse(text, countMax);
    const error = documents.map(errorOf).find((one) => one !== undefined);
    const at = error !== undefined && indented < reindentLinesMax ? findUnderIndent(error, text) : undefined;
    const reader = new Reader(lines);
    if (at === undefined) return documents.map((document) => reader.readDocument(document));
    text = text.slice(0, at) + deepIndent + text.slice(at);
  }
}

function parse(text: string, countMax: number): { documents: Document.Parsed[]; lines: LineCounter } {
  const lines = new LineCounter();
  const documents = parseAllDocuments(text, {
    version: "1.1",
    schema: "failsafe",
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: "error",
    lineCounter: lines,
  });
  return { documents: documents.slice(0, countMax), lines };
}

function errorOf({ errors }: Document.Parsed): YAMLError | undefined {
  return errors.find(({ message }) => !message.startsWith(commentSpacingError));
}

/**
 * Returns the offset of a line that the `yaml` package rejects as insufficiently indented. Such a line continues a
 * quoted string or a flow collection, where etcd allows any indentation. The caller indents the line and parses again.
 */
function findUnderIndent({ code, message, pos }: YAMLError, text: string): number | undefined {
  if (code === "BAD_INDENT" && message.startsWith("Flow ")) return pos[0];
  const isOpenQuote = code === "MISSING_CHAR" && message.startsWith("Missing closing ");
  return isOpenQuote && text[pos[0]] === "\n" ? pos[0] + 1 : undefined;
}

/** The indentation added to an under-indented line. It is deeper than any key in a realistic file. */
const deepIndent = " ".repeat(100);
/** The maximum number of under-indented lines that are repaired, since each costs another parse of the file. */
const reindentLinesMax = 200;

/**
 * The maximum number of values in a file after alias expansion. A few lines with aliases can expand to more than fits
 * into memory.
 */
const valuesMax = 1_000_000;

/** The start of the `yaml` package's error for `'text'#comment`. It is ignored, because etcd accepts that syntax. */
const commentSpacingError = "Comments must be separated";

const nullScalar: YamlScalar = { kind: "scalar", value: null, text: "", isAnchored: false, line: 1 };

/** Reads nodes in the order of the file, so that an alias refers to the last anchor of that name before it. */
class Reader {
  readonly #lines: LineCounter;
  /** The values by anchor; undefined while the value is still being read. */
  readonly #anchors = new Map<string, { readonly value: YamlValue; readonly size: number } | undefined>();
  /** The number of values read so far, with aliases expanded. */
  #count = 0;

  constructor(lines: LineCounter) {
    this.#lines = lines;
  }

  readDocument(document: Document.Parsed): YamlValue | YamlError {
    const error = errorOf(document);
    if (error !== undefined) {
      // After a colon, the message quotes the file. No error here does that, because a value may be a password.
      const reason = error.message.replace(/: .*/s, "");
      return new YamlError(`line ${this.#lines.linePos(error.pos[0]).line}: ${reason}`);
    }
    try {
      return this.read(document.contents);
    } catch (thrown) {
      if (thrown instanceof YamlError) return thrown;
      throw thrown;
    }
  }

  /** A missing value is null, at `line`. */
  read(node: Node | null, line = 1): YamlValue {
    if (node === null) return { ...nullScalar, line };
    if (isAlias(node)) return this.#resolveAlias(node.source, node);
    const { anchor } = node as { readonly anchor?: string };
    const before = this.#count++;
    if (anchor !== undefined) this.#anchors.set(anchor, undefined);
    const value = this.#readContent(node, anchor !== undefined);
    if (anchor !== undefined) this.#anchors.set(anchor, { value, size: this.#count - before });
    return value;
  }

  #readContent(node: Node, isAnchored: boolean): YamlValue {
    const line = this.#lineOf(node);
    if (isScalar(node)) {
      const text = String(node.value);
      return { kind: "scalar", text, value: this.#valueOf(node, text), isAnchored, line };
    }
    if (isSeq(node)) {
      const items = node.items.map((item) => this.read(item as Node | null));
      return { kind: "list", items, isAnchored, line };
    }
    if (isMap(node)) return { kind: "mapping", ...this.#entries(node), isAnchored, line };
    throw this.#error(node, "expected a scalar, a list or a mapping");
  }

  #resolveAlias(anchor: string, node: Node): YamlValue {
    const found = this.#anchors.get(anchor);
    if (found !== undefined) {
      this.#count += found.size;
      if (this.#count > valuesMax) throw this.#error(node, "document contains excessive aliasing");
      return { ...found.value, isAnchored: false };
    }
    throw this.#error(
      node,
      this.#anchors.has(anchor)
        ? "anchor value contains itself"
        : "unknown anchor referenced; put a value that begins with * in quotes",
    );
  }

  #entries(node: YAMLMap): Pick<YamlMapping, "entries" | "repeated"> {
    const entries = new Map<string, YamlValue>();
    const written = new Set<string>();
    const repeated = new Map<string, number>();
    for (const pair of node.items as readonly Pair<Node | null, Node | null>[]) {
      const line = this.#lineOf(pair.key);
      const added = isMerge(pair.key)
        ? this.#mergedMappings(pair).flatMap((merged) => [...merged.entries])
        : [[this.#key(pair.key, node), this.read(pair.value, line)] as const];
      for (const [key, value] of added) {
        if (written.has(key)) repeated.set(key, line);
        if (!isMerge(pair.key)) written.add(key);
        entries.set(key, value);
      }
    }
    return { entries, repeated };
  }

  /** Returns the mappings that "<<" merges, in reverse order, so that the first mapping wins for a duplicate key. */
  #mergedMappings({ key, value }: Pair<Node | null, Node | null>): readonly YamlMapping[] {
    const read = this.read(value);
    const mappings = read.kind === "list" && !isAlias(value) ? read.items.toReversed() : [read];
    return mappings.map((mapping) => {
      if (mapping.kind === "mapping") return mapping;
      throw this.#error(key, "map merge requires map or sequence of maps as the value");
    });
  }

  #key(node: Node | null, parent: Node): string {
    const key = this.read(node);
    if (key.kind !== "scalar") throw this.#error(node ?? parent, "a key must not be a list or a mapping");
    if (key.value === null) throw this.#error(node ?? parent, "a key is missing");
    return String(key.value);
  }

  #valueOf(node: Scalar, text: string): ScalarValue {
    const tag = node.tag?.replace("tag:yaml.org,2002:", "!!");
    if (tag === undefined) return node.type === "PLAIN" ? resolvePlain(text) : text;
    if (tag === "!!binary") return Buffer.from(text, "base64").toString();
    const kind = kindsByTag.get(tag);
    if (kind === undefined) return text;
    const value = resolvePlain(text);
    if (kind === "number" && typeof value === "bigint") return Number(value);
    if (value === null ? kind === "null" : typeof value === kind) return value;
    throw this.#error(node, `cannot decode the value as a ${tag}`);
  }

  #error(node: Node | null, message: string): YamlError {
    return new YamlError(`line ${this.#lineOf(node)}: ${message}`);
  }

  #lineOf(node: Node | null): number {
    return this.#lines.linePos(node?.range?.[0] ?? 0).line;
  }
}

const kindsByTag = new Map([
  ["!!null", "null"],
  ["!!bool", "boolean"],
  ["!!int", "bigint"],
  ["!!float", "number"],
]);

function isMerge(key: Node | null): boolean {
  return (
    isScalar(key) && key.value === "<<" && (key.type === "PLAIN" || key.tag === "tag:yaml.org,2002:merge")
  );
}
