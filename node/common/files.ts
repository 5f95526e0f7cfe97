// The parts of node/lib/files that the kubectl plugin uses too.

export { openPrivateFile, writePrivateFile } from "../lib/files/private-files.ts";
export { createScratchDir, type ScratchDir } from "../lib/files/scratch.ts";
export { onExit } from "../lib/interruption.ts";
