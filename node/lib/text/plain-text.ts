// Makes text from files, users and peers safe to print. A terminal interprets some characters instead of showing them:
// escape sequences, and bidirectional control characters.

const controlChars = /(?![\n\t])[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Replaces each such character by an escape that JSON can read as well. Line breaks and tabs stay. */
export function plainText(text: string): string {
  return text.replace(controlChars, escaped);
}

/** Does the same for text that must stay on one line, such as a table's cell: line breaks and tabs are escaped too. */
export function plainLine(text: string): string {
  return plainText(text).replace(/[\n\t]/g, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
