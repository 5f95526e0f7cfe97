// A program that imports the package gets these exports.

import { main } from "./main.ts";

/**
 * Does what the command `etcdlike` does, in this process: `argv` is what would follow its name. The process ends when the
 * member does, with its exit code.
 */
export async function run(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>> = process.env,
): Promise<void> {
  await main(argv, environment);
}
