// Formats the values that `etcdlike archive log --values` prints.

import { withBytesEscaped } from "../../../lib/text/key-text.ts";
import { plainText } from "../../../lib/text/plain-text.ts";
import type { KeyValue } from "../../../wire/rpc.ts";
import { contentOf, maskedJson, yamlCharactersMax } from "../../kubernetes/content.ts";
import { parseExact, yamlOfJson } from "../../kubernetes/exact-json.ts";
import { encryptionKeyOf } from "../../kubernetes/stored-object.ts";

type Stored = Pick<KeyValue, "key" | "value">;

export interface ValueOptions {
  readonly showsSecrets: boolean;
}

/** Returns a Kubernetes object as YAML, and any other value as text. Each line is indented, so none looks like a change. */
export function valueLines(stored: Stored, options: ValueOptions): string {
  const text = withBytesEscaped(plainText(textOf(stored, options))).replace(/\n$/, "");
  return `${text.replace(/^/gm, "    ")}\n`;
}

function textOf(stored: Stored, { showsSecrets }: ValueOptions): string {
  const encryptionKey = encryptionKeyOf(stored.value);
  if (encryptionKey !== undefined) return `(encrypted by kube-apiserver with ${encryptionKey})`;
  const content = contentOf(stored);
  const isMasked = content.isSecret && !showsSecrets;
  if (content.origin !== "kubernetes") return isMasked ? "(masked)" : content.text;
  const json = isMasked ? maskedJson(content.json) : (content.json ?? "");
  // The YAML library is too slow for a larger object, and JSON is YAML too.
  return json.length > yamlCharactersMax ? json : yamlOfJson(json, { isKubernetes: true });
}

/** Returns the fields for the JSON output: a decoded Kubernetes object, or else the stored value in base64. */
export function valueFields(stored: Stored, { showsSecrets }: ValueOptions): object {
  const content = contentOf(stored);
  const isObject = content.origin === "kubernetes";
  if (content.isSecret && !showsSecrets)
    return { masked: true, object: isObject ? parseExact(maskedJson(content.json)) : undefined };
  return isObject
    ? { object: parseExact(content.json ?? "") }
    : { value: Buffer.from(stored.value).toString("base64") };
}
