// Formats the store's size as log fields.

import type { EngineSize } from "../../lib/backend.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";

export function sizeFields({ sizeBytes, sizeInUseBytes }: EngineSize): Readonly<Record<string, unknown>> {
  return {
    "current-db-size-bytes": sizeBytes,
    "current-db-size": humanBytes(sizeBytes),
    "current-db-size-in-use-bytes": sizeInUseBytes,
    "current-db-size-in-use": humanBytes(sizeInUseBytes),
  };
}
