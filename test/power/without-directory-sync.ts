// A mutant that never syncs a directory, imported into each thread before the member starts. Files are synced with
// fdatasync, so disabling fsync affects only directory entries.

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

fs.fsyncSync = () => {};
syncBuiltinESMExports();
