// Converts a stored value into the text that the web UI displays. Kubernetes Secrets are masked here, so their data
// does not reach the browser until the user reveals it.

import { hexId } from "../../lib/ids.ts";
import { stringOfBytes } from "../../lib/text/go-string.ts";
import { withBytesEscaped } from "../../lib/text/key-text.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { readCompressionFrame } from "../kubernetes/compression.ts";
import type { Format, Value } from "./calls.ts";
import { editFormatOf } from "./editable.ts";
import { jsonOfYaml, parseExact, yamlOfJson } from "./exact-json.ts";
import { decodeKubernetes } from "./kubernetes/decode.ts";

const shownCharactersMax = 2 << 20;
const hexBytesMax = 256 << 10;
/** The largest value to parse or show as YAML. The YAML library takes up to a second at this size. */
const yamlCharactersMax = 256 << 10;
/** The maximum nesting depth of JSON to indent, because the indented size grows quadratically with the depth. */
const depthMax = 100;
const mask = "(masked)";

interface Content {
  readonly text: string;
  /** The value as indented JSON, if it is JSON, YAML or a Kubernetes object. */
  readonly json: string | undefined;
  readonly origin: "kubernetes" | "json" | "yaml" | "other";
  readonly description: string;
  readonly isSecret: boolean;
}

/** Renders the value in the requested format or, if that format does not apply, in the most readable format. */
export function renderValue(
  kv: KeyValue,
  wanted: { readonly format: Format | "auto"; readonly reveal: boolean },
): Omit<Value, "readableAt"> {
  const content = contentOf(kv);
  const isMasked = content.isSecret && !wanted.reveal;
  const json = isMasked ? maskedJson(content.json) : content.json;
  const editFormat = editFormatOf(content.text);
  const formats: Format[] = [
    ...(isMasked ? [] : ["text" as const]),
    ...(json === undefined ? [] : ["json" as const]),
    ...(json === undefined || json.length > yamlCharactersMax ? [] : ["yaml" as const]),
    ...(isMasked ? [] : ["hex" as const]),
  ];
  const best = {
    kubernetes: "yaml",
    json: "json",
    yaml: "yaml",
    other: editFormat === "hex" ? "hex" : "text",
  }[content.origin];
  const format =
    [wanted.format, best, "json"].map((one) => formats.find((f) => f === one)).find(Boolean) ?? "text";
  const stored = editFormat === "crlf" ? content.text.replaceAll("\r\n", "\n") : content.text;
  const isKubernetes = content.origin === "kubernetes";
  const texts: Record<Format, () => string> = {
    text: () => stored,
    json: () => json ?? "",
    yaml: () => (content.origin === "yaml" && !isMasked ? stored : yamlOfJson(json ?? "", { isKubernetes })),
    hex: () => hexDump(kv.value.subarray(0, hexBytesMax)),
  };
  const text = withBytesEscaped(plainText(texts[format]().slice(0, shownCharactersMax + 1)));
  return {
    revision: kv.modRevision,
    version: kv.version,
    bytes: kv.value.length,
    createRevision: kv.createRevision,
    lease: kv.lease === 0n ? "" : hexId(kv.lease),
    format,
    formats,
    text: text.slice(0, shownCharactersMax),
    isTruncated: format === "hex" ? kv.value.length > hexBytesMax : text.length > shownCharactersMax,
    description: withBytesEscaped(plainText(content.description)),
    secret: content.isSecret ? (isMasked ? "masked" : "revealed") : "none",
    editFormat,
  };
}

export function isSecret(kv: KeyValue): boolean {
  return contentOf(kv).isSecret;
}

function contentOf({ key, value }: KeyValue): Content {
  const frame = readCompressionFrame(value);
  if (frame === undefined) return plainContentOf(key, value);
  // The text is what the editor saves, so it stays the stored value.
  const text = stringOfBytes(value);
  if (!frame.ok) {
    const description = `Compressed by kube-apiserver, but ${frame.problem}`;
    return { text, json: undefined, origin: "other", description, isSecret: isKeyOfSecret(key) };
  }
  const content = plainContentOf(key, frame.content);
  return {
    ...content,
    text,
    origin: content.origin === "yaml" ? "json" : content.origin,
    description: content.description === "" ? "Compressed" : `${content.description}, compressed`,
  };
}

function plainContentOf(key: Uint8Array, value: Uint8Array): Content {
  const text = stringOfBytes(value);
  const object = decodeKubernetes(value);
  const asJson = indentJson(object?.json ?? text);
  const asYaml = asJson === undefined && looksLikeYaml(text) ? indentJson(jsonOfYaml(text) ?? "") : undefined;
  const json = asJson ?? asYaml;
  const { apiVersion, kind } = object ?? JSON.parse(json ?? "{}");
  const hasKind = typeof apiVersion === "string" && typeof kind === "string";
  const isEncrypted = text.startsWith("k8s:enc:");
  return {
    text,
    json,
    origin: asYaml !== undefined ? "yaml" : json === undefined ? "other" : hasKind ? "kubernetes" : "json",
    description: isEncrypted
      ? "Encrypted by kube-apiserver"
      : hasKind
        ? `${apiVersion} ${kind}`.slice(0, 200)
        : "",
    // The key decides too, because a damaged Secret may have lost its kind, and a large one in YAML is not parsed.
    isSecret: (apiVersion === "v1" && kind === "Secret") || (isKeyOfSecret(key) && !isEncrypted),
  };
}

function isKeyOfSecret(key: Uint8Array): boolean {
  return stringOfBytes(key).includes("/secrets/");
}

/** Indents a JSON object or array, and keeps its numbers and the order of its members. Returns undefined for other text. */
function indentJson(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  let [result, depth] = ["", 0];
  const newLine = () => `\n${"  ".repeat(depth)}`;
  for (let i = 0; i < text.length; i++) {
    const character = text[i] as string;
    if (character === '"') {
      const start = i++;
      while (text[i] !== '"') i += text[i] === "\\" ? 2 : 1;
      result += text.slice(start, i + 1);
    } else if ("{[".includes(character) && "}]".includes(text[i + 1] as string))
      result += character + text[++i];
    else if ("{[".includes(character)) {
      depth++;
      result += character + newLine();
    } else if ("}]".includes(character)) {
      depth--;
      result += newLine() + character;
    } else if (character === ",") result += character + newLine();
    else if (character === ":") result += ": ";
    else if (character > " ") result += character;
    if (depth > depthMax || result.length > 8 * shownCharactersMax) return undefined;
  }
  return result;
}

/** Detects only a multi-line YAML mapping, because nearly every text is valid YAML. */
function looksLikeYaml(text: string): boolean {
  return text.length <= yamlCharactersMax && /^[\w"'.-]+:\s[\s\S]*\n./m.test(text.slice(0, 4096));
}

/** Masks a Secret's data, and also its annotations, where `kubectl apply` keeps a copy of the data. */
function maskedJson(json: string | undefined): string {
  const { apiVersion, kind, metadata, type, data, stringData } = parseExact(json ?? "{}");
  if (typeof apiVersion !== "string") return JSON.stringify(mask);
  const masked = (fields: unknown) =>
    typeof fields === "object" && fields !== null
      ? Object.fromEntries(Object.keys(fields).map((name) => [name, mask]))
      : undefined;
  const shown = { ...metadata, annotations: masked(metadata?.annotations) };
  const secret = {
    apiVersion,
    kind,
    metadata: shown,
    type,
    data: masked(data),
    stringData: masked(stringData),
  };
  return JSON.stringify(secret, undefined, 2);
}

function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = Buffer.from(bytes.subarray(at, at + 16));
    const hex = row.toString("hex").replace(/../g, "$& ").padEnd(48);
    const ascii = row.toString("latin1").replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex} ${ascii}`);
  }
  return lines.join("\n");
}
