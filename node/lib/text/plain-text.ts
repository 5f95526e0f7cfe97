// Makes text from files, users and peers safe to print. A terminal interprets some characters instead of showing them:
// escape sequences, and bidirectional control characters.

const controlChars = /(?![\n\t])[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Replaces each control character by an escape that is also valid in JSON. Line breaks and tabs are kept. */
export function plainText(text: string): string {
  return text.replace(controlChars, escaped);
}

/** Like `plainText`, but also escapes line breaks and tabs, for text that must stay on one line, as in a table. */
export function plainLine(text: string): string {
  return plainText(text).replace(/[\n\t]/g, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
