// Makes text from members, object storage and users safe for terminals, which would interpret escape sequences, line breaks and
// bidirectional control characters.

const controlCharacters = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Returns the text as one line, with control characters replaced by JSON-compatible escapes. */
export function plainLine(text: string): string {
  return text.replace(
    controlCharacters,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
