// Reads a file of credentials whose path is in an environment variable, or in another such file.

import { EncodingError, readTextFile } from "../../../lib/text/text-file.ts";
import { CredentialsError } from "./bucket.ts";

/**
 * Returns the trimmed text. `setting` says where the path comes from. The error for a file that cannot be opened leaves
 * out the path, because people put the credential itself into a variable.
 */
export function readCredentialsFile(path: string, setting: string): string {
  try {
    return readTextFile(path).trim();
  } catch (error) {
    if (error instanceof EncodingError) throw new CredentialsError(error.message);
    const { code } = error as NodeJS.ErrnoException;
    throw new CredentialsError(`${setting} must be the path of a readable file, but opening it gave ${code}`);
  }
}
