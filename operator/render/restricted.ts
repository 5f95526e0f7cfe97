// Every Pod that the operator makes meets the restricted Pod security standard, and has a read-only root file system.

import type { Settings } from "../model/observation.ts";

/** The user that the image runs as. */
const userId = 65_532;

const ids = { runAsUser: userId, runAsGroup: userId, fsGroup: userId } as const;

/** OpenShift gives every namespace ids of its own, and refuses Pods that name others. */
export function restrictedPodOf({ leavesIdsToPlatform }: Settings) {
  return {
    runAsNonRoot: true,
    ...(leavesIdsToPlatform === true ? {} : ids),
    fsGroupChangePolicy: "OnRootMismatch",
    seccompProfile: { type: "RuntimeDefault" },
  } as const;
}

export const restrictedContainer = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
} as const;
