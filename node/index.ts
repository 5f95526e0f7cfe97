// A program that imports the package gets these exports.

import { main } from "./main.ts";

/**
 * Runs the `etcdlike` command in this process; `argv` is its arguments. The process exits when the member does, with
 * the member's exit code.
 */
export async function run(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>> = process.env,
): Promise<void> {
  await main(argv, environment);
}
