// Converts a value to editor text and back without changing a byte. A browser's text field would otherwise replace
// invalid UTF-8 and convert every line ending to LF.

import { utf8 } from "../../lib/bytes.ts";
import { escapedByte, stringOfBytes } from "../../lib/text/go-string.ts";
import { keyOfText } from "../../lib/text/key-text.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import type { EditableValue, EditFormat } from "./calls.ts";

/** Chooses the format in which a value can be edited losslessly. `text` is a result of `stringOfBytes`. */
export function editFormatOf(text: string): EditFormat {
  if (text.includes("\0") || escapedByte.test(text)) return "hex";
  if (plainText(text) === text) return "text";
  const withoutCr = text.replaceAll("\r\n", "\n");
  return !/(?<!\r)\n/.test(text) && plainText(withoutCr) === withoutCr ? "crlf" : "escaped";
}

export function editableOf({ value, modRevision }: KeyValue): EditableValue {
  const text = stringOfBytes(value);
  const format = editFormatOf(text);
  const texts: Record<EditFormat, () => string> = {
    text: () => text,
    crlf: () => text.replaceAll("\r\n", "\n"),
    escaped: () => plainText(text.replaceAll("\\", "\\\\")),
    hex: () =>
      Buffer.from(value)
        .toString("hex")
        .replace(/../g, "$& ")
        .replace(/(.{47}) /g, "$1\n"),
  };
  return { revision: modRevision, text: texts[format](), format };
}

/** Converts the editor's text back to bytes. Throws an Error for malformed hexadecimal text. */
export function bytesOfEdited(text: string, format: EditFormat): Uint8Array {
  if (format === "escaped") return keyOfText(text);
  if (format !== "hex") return utf8(format === "crlf" ? text.replaceAll("\n", "\r\n") : text);
  const digits = text.replace(/\s/g, "");
  const wrong = /[^0-9a-f]/i.exec(digits)?.[0];
  if (wrong !== undefined) throw new Error(`Expected hexadecimal digits, but found "${wrong}".`);
  if (digits.length % 2 !== 0)
    throw new Error(`Expected two hexadecimal digits for each byte, but found ${digits.length} digits.`);
  return Buffer.from(digits, "hex");
}
