// Compares the KV hashes of old and new members before a migration pauses, and before the first old member is removed.
import type { MigrationCheck } from "../../../api/migration-status.ts";
import { displayNameOf, type View } from "../../base/view.ts";
import { checkOf } from "./migration-checks.ts";

/** Returns the result of the KV hash check, or undefined until the hashes are read. Members that are down are skipped. */
export function hashCheckOf({
  observation: { comparison },
  members,
  sources,
}: View): MigrationCheck | undefined {
  if (comparison === undefined) return undefined;
  const fail = (message: string) => checkOf("Hashes", { passed: false, message });
  const groups = new Map<string, string[]>();
  const skipped: string[] = [];
  for (const one of [...sources, ...members].filter(({ entry }) => entry !== undefined)) {
    const [name, result] = [displayNameOf(one), comparison.get(one.name)];
    if (result === undefined) skipped.push(name);
    else if (result.hash === undefined) return fail(`cannot read the KV hash of ${name}: ${result.error}`);
    else groups.getOrInsert(result.hash, []).push(name);
  }
  if (sources.length > 0 && !sources.some(({ name }) => comparison.has(name)))
    return fail("no member of the source responds");
  const lists = [...groups.values()].map((names) => names.join(", "));
  if (lists.length > 1) {
    return fail(
      `the KV hashes differ between [${lists.join("] and [")}]: set the goal Abort, replace any old member that ` +
        "differs from the other old ones, and start again",
    );
  }
  const rest = skipped.length === 0 ? "" : `; not compared: ${skipped.join(", ")}`;
  return checkOf("Hashes", { passed: true, message: `${lists.join()} have the same KV hash${rest}` });
}
