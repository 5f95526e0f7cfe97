// Tells a damaged page from a failed disk. Both can raise SIGBUS in LMDB, and the operator acts differently on them.

import type { FatalError } from "../../lib/fatal.ts";
import { errorOfRunningLookup } from "../../storage/lmdb/reader.ts";

export function causeOfBusError(error: FatalError): FatalError {
  return errorOfRunningLookup() ?? error;
}
