// Converts a stored value into the text that the web UI displays. Kubernetes Secrets are masked here, so their data
// does not reach the browser until the user reveals it.

import { hexId } from "../../lib/ids.ts";
import { withBytesEscaped } from "../../lib/text/key-text.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { contentOf, maskedJson, yamlCharactersMax } from "../kubernetes/content.ts";
import { yamlOfJson } from "../kubernetes/exact-json.ts";
import type { Format, Value } from "./calls.ts";
import { editFormatOf } from "./editable.ts";

const shownCharactersMax = 2 << 20;
const hexBytesMax = 256 << 10;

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
