// Reads a file of credentials whose path is in an environment variable.

import { readFile } from "node:fs/promises";
import { CredentialsError } from "./bucket.ts";

/** Returns the trimmed text. The error leaves out the path, because people put the credential itself into the variable. */
export async function readCredentialsFile(path: string, variable: string): Promise<string> {
  const text = await readFile(path, "utf8").catch(({ code }: NodeJS.ErrnoException) => {
    throw new CredentialsError(
      `${variable} must be the path of a readable file, but opening it gave ${code}`,
    );
  });
  return text.trim();
}
