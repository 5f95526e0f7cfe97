// Text from members, object stores and users on its way to a terminal, which would obey some characters instead of
// showing them: escape sequences, line ends, and marks that turn the direction of what follows.

const controlCharacters = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** One line, in which each of them is an escape that JSON reads, too. */
export function plainLine(text: string): string {
  return text.replace(
    controlCharacters,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
