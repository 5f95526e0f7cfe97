// Creates the files that hold data, and their directories, so that only the user can read them, whatever the umask is.
// Scratch space (scratch.ts) builds on this, and the member's store and WAL follow the same rule in storage/disk.ts.
// test/file-creation.test.ts rejects other ways to create a file.

import {
  chmodSync,
  closeSync,
  existsSync,
  fchmodSync,
  mkdirSync,
  openSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";

export interface Sharing {
  /** Lets the file's group read it. */
  readonly isGroupReadable?: boolean | undefined;
}

/** An exclusive create neither follows a symbolic link nor keeps the mode and the readers of an existing file. */
const exclusive = "wx+";
const setGroupId = 0o2000;

/** Returns the descriptor of a new file. Throws the system's error, which is EEXIST if the name is taken. */
export function createPrivateFile(path: string): number {
  const descriptor = openSync(path, exclusive, fileModeOf({}));
  whereSupported(() => fchmodSync(descriptor, fileModeOf({})));
  return descriptor;
}

/** Like `createPrivateFile`, for a disk that may stall. */
export async function openPrivateFile(path: string, sharing: Sharing = {}): Promise<FileHandle> {
  const handle = await open(path, exclusive, fileModeOf(sharing));
  await handle.chmod(fileModeOf(sharing)).catch(() => {});
  return handle;
}

/** Creates a file with this content. Throws as `createPrivateFile` does. */
export function writePrivateFile(path: string, content: string | Uint8Array): void {
  const descriptor = createPrivateFile(path);
  try {
    writeFileSync(descriptor, content);
  } finally {
    closeSync(descriptor);
  }
}

/** Creates a directory and its missing parents. Existing directories keep their modes. */
export function ensurePrivateDir(path: string, { isGroupReadable }: Sharing = {}): void {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory()) return;
  // If the parent is a file, mkdir reports that better than an attempt to create the parent.
  if (!existsSync(dirname(path)) && dirname(path) !== path)
    ensurePrivateDir(dirname(path), { isGroupReadable });
  const mode = isGroupReadable ? 0o750 : 0o700;
  // Another process may have created it meanwhile.
  if (mkdirSync(path, { mode, recursive: true }) === undefined) return;
  // The inherited set-group-ID bit passes a volume's group on to new files, as with fsGroup in Kubernetes.
  whereSupported(() => {
    const created = statSync(path).mode;
    if ((created & 0o777) !== mode) chmodSync(path, mode | (created & setGroupId));
  });
}

function fileModeOf({ isGroupReadable }: Sharing): number {
  return isGroupReadable ? 0o640 : 0o600;
}

/** The mode is set again only because the umask may have narrowed it. Some file systems, such as SMB shares, have no modes. */
function whereSupported(setMode: () => void): void {
  try {
    setMode();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
  }
}
