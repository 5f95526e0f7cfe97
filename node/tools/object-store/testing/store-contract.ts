// Runs the storage contract as subtests. Failures that only one back end has are tested with that back end.

import type { TestContext } from "node:test";
import { contractCases } from "../contract.ts";
import type { ArtifactStore } from "../store.ts";

/** `empty` is a directory without files. */
export async function checkStoreContract(t: TestContext, empty: ArtifactStore): Promise<void> {
  for (const [i, [name, check]] of Object.entries(contractCases).entries())
    await t.test(name, () => check(empty.extendedBy(`${i}/`)));
}
