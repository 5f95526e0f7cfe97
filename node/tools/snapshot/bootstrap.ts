// Makes the data directory of a new cluster's first member from an artifact.

import { join } from "node:path";
import type { ArtifactStore } from "../object-store/store.ts";
import { type Bootstrapped, type FirstMemberOptions, formFirstMember } from "./first-member.ts";
import { digestFault, fetchTo, hashCheckOf } from "./verify.ts";

export interface BootstrapOptions extends FirstMemberOptions {
  /**
   * Chooses the artifact, with its SHA-256 in lower-case hexadecimal if that is known. It is called only when there is
   * something to restore, so a member restarts while the storage is out of reach.
   */
  readonly choose: () => Promise<{ readonly store: ArtifactStore; readonly sha256: string | undefined }>;
}

/** Rejects with an Error when the restore fails; the data directory is then empty. */
export function bootstrap(options: BootstrapOptions): Promise<Bootstrapped> {
  return formFirstMember(options, async (folder) => {
    const path = join(folder, "artifact.db");
    const { store, sha256 } = await options.choose();
    const digest = await fetchTo(store, path);
    const fault = digestFault(digest, sha256);
    if (fault !== undefined) throw new Error(`the artifact is refused: ${fault.message}`);
    return { path, digest, hashCheck: hashCheckOf(sha256 !== undefined) };
  });
}
