// Parses /proc/self/mountinfo.

export interface Mount {
  /** The directory of the file system that is mounted. */
  readonly root: string;
  readonly point: string;
  readonly isReadOnly: boolean;
  readonly type: string;
  /** The options of the file system itself. */
  readonly options: readonly string[];
}

export const mountsFile = "/proc/self/mountinfo";

export function parseMounts(text: string): readonly Mount[] {
  return text.split("\n").flatMap((line) => {
    const [mount = "", fileSystem] = line.split(" - ");
    if (fileSystem === undefined) return [];
    const [, , , root = "", point = "", flags = ""] = mount.split(" ").map(unescaped);
    const [type = "", , options = ""] = fileSystem.split(" ");
    return [{ root, point, isReadOnly: flags.split(",").includes("ro"), type, options: options.split(",") }];
  });
}

/** Spaces and backslashes are written as octal escapes. */
function unescaped(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}
