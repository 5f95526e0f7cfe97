// Finds out what a stored value holds, for the tools that display values, and masks Kubernetes Secrets.

import { stringOfBytes } from "../../lib/text/go-string.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { readCompressionFrame } from "./compression.ts";
import { decodeKubernetes } from "./decode.ts";
import { jsonOfYaml, parseExact } from "./exact-json.ts";

/** The largest value to parse or show as YAML. The YAML library takes up to a second at this size. */
export const yamlCharactersMax = 256 << 10;
/** The maximum nesting depth of JSON to indent, because the indented size grows quadratically with the depth. */
const depthMax = 100;
const indentedCharactersMax = 16 << 20;
const mask = "(masked)";

interface Content {
  readonly text: string;
  /** The value as indented JSON, if it is JSON, YAML or a Kubernetes object. */
  readonly json: string | undefined;
  readonly origin: "kubernetes" | "json" | "yaml" | "other";
  readonly description: string;
  readonly isSecret: boolean;
}

export function contentOf({ key, value }: Pick<KeyValue, "key" | "value">): Content {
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
    if (depth > depthMax || result.length > indentedCharactersMax) return undefined;
  }
  return result;
}

/** Detects only a multi-line YAML mapping, because nearly every text is valid YAML. */
function looksLikeYaml(text: string): boolean {
  return text.length <= yamlCharactersMax && /^[\w"'.-]+:\s[\s\S]*\n./m.test(text.slice(0, 4096));
}

/** Masks a Secret's data, and also its annotations, where `kubectl apply` keeps a copy of the data. */
export function maskedJson(json: string | undefined): string {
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
