// The OS's descriptions (strerror) of failed system calls. Node's own messages add the error code and the system call.

import { getSystemErrorMap, getSystemErrorMessage } from "node:util";

/** Returns, for example, "no such file or directory" for ENOENT. For other errors it returns their message. */
export function describeSystemError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code } = error as NodeJS.ErrnoException;
  const [number] = [...getSystemErrorMap()].find(([, [name]]) => name === code) ?? [];
  return (number === undefined ? undefined : getSystemErrorMessage(number)) ?? error.message;
}
