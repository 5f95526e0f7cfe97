// The parts of node/lib/files that the kubectl plugin uses too.

export { onExit } from "../lib/files/exit-cleanup.ts";
export { openPrivateFile, writePrivateFile } from "../lib/files/private-files.ts";
export { createScratchDir, type ScratchDir } from "../lib/files/scratch.ts";
