// Creates the data directory of a new cluster's first member from a stored snapshot.

import { join } from "node:path";
import type { ArtifactStore } from "../object-store/store.ts";
import { type Bootstrapped, bootstrapMember, type FirstMemberOptions } from "./first-member.ts";
import { digestFault, fetchTo, hashCheckOf } from "./verify.ts";

export interface BootstrapOptions extends FirstMemberOptions {
  /**
   * Chooses the snapshot, with its SHA-256 in lower-case hexadecimal if that is known. It is called only if a restore
   * is needed, so a member can restart while the storage is unreachable.
   */
  readonly choose: () => Promise<{ readonly store: ArtifactStore; readonly sha256: string | undefined }>;
}

/** Rejects with an Error when the restore fails; the data directory is then empty. */
export function bootstrap(options: BootstrapOptions): Promise<Bootstrapped> {
  return bootstrapMember(options, async (dir) => {
    const path = join(dir, "artifact.db");
    const { store, sha256 } = await options.choose();
    const digest = await fetchTo(store, path);
    const fault = digestFault(digest, sha256);
    if (fault !== undefined) throw new Error(`the artifact is refused: ${fault.message}`);
    return { path, digest, hashCheck: hashCheckOf(sha256 !== undefined) };
  });
}
