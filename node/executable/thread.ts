// Starts a worker thread of the single executable. lib/program-files.ts evaluates the built text of this module.

import { importAsset, serveAssets } from "./loader.ts";

/** The name of the thread's entry module, which the evaluated text gets as a parameter. */
declare const entryName: string;

serveAssets();
void importAsset(entryName);
