// Removes the user and the password from URLs in a text that is about to be logged.

export const redacted = "<redacted>";

export function withoutUrlLogins(text: string): string {
  return text.replace(/(?<=:\/\/)[^/\s]*@/g, `${redacted}@`);
}
