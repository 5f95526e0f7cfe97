// An emulated arm64 machine with one CPU, one ext4 disk, cgroup v2 and no network device. It runs one command as root.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { copyFile, mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../node/lib/assert.ts";
import { run } from "../nodes/shell.ts";
import { debianTool } from "../tools/debian.ts";
import { diesWithParent } from "../tools/network.ts";
import { kernelFiles, systemFiles } from "./packages.ts";

export interface VmOptions {
  /** The flavor of Debian's kernel. */
  readonly flavor: string;
  /** A directory with the files of the disk. The system's files are added to it. */
  readonly root: string;
  /** A shell command. */
  readonly command: string;
  /** A directory on the disk that is copied to `scratch` after the command has succeeded. */
  readonly outputDir: string;
  readonly scratch: string;
}

/** The modules that the disk needs. ext4 loads its checksum driver by an alias, so it does not list it as a dependency. */
const diskModules = ["virtio_pci", "virtio_blk", "crc32c_generic", "ext4"];
const exitLine = /^the command exited with (\d+)/;

/** Boots the VM and prints its console. Rejects unless the command succeeds. */
export async function runInVm({ flavor, root, command, outputDir, scratch }: VmOptions): Promise<void> {
  const kernel = await kernelFiles(flavor);
  const disk = join(scratch, "disk.ext4");
  await run("cp", "-a", `${await systemFiles()}/.`, root);
  for (const name of ["bin", "lib"]) await symlink(`usr/${name}`, join(root, name));
  await run(await debianTool("mke2fs"), "-q", "-t", "ext4", "-b", "4096", "-d", root, disk, "2G");
  const [program = "", ...args] = [
    ...diesWithParent,
    await debianTool("qemu-arm64"),
    ...["-machine", "virt", "-cpu", "neoverse-n1", "-smp", "1", "-m", "2G", "-nic", "none"],
    ...["-display", "none", "-monitor", "none", "-serial", "stdio", "-no-reboot"],
    ...["-drive", `file=${disk},format=raw,if=virtio,cache=unsafe`],
    ...["-kernel", must(globSync(join(kernel, "boot", "vmlinuz-*"))[0], "the package has a kernel")],
    ...["-initrd", await buildInitramfs(kernel, command, scratch)],
    ...["-append", "console=ttyAMA0 quiet panic=-1 transparent_hugepage=always"],
  ];
  const qemu = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
  let exitCode: string | undefined;
  createInterface({ input: qemu.stdout }).on("line", (line) => {
    exitCode ??= exitLine.exec(line)?.[1];
    console.log(`     ${line}`);
  });
  await once(qemu, "close");
  if (exitCode === undefined) throw new Error("the VM stopped before its command had exited");
  if (exitCode !== "0") throw new Error(`the command in the VM exited with ${exitCode}`);
  await run(await debianTool("debugfs"), "-R", `rdump "${outputDir}" "${scratch}"`, disk);
}

async function buildInitramfs(kernel: string, command: string, scratch: string): Promise<string> {
  const busybox = await debianTool("busybox");
  const directory = join(scratch, "initramfs");
  await mkdir(directory);
  await copyFile(join(await systemFiles(), "usr", "bin", "busybox"), join(directory, "busybox"));
  const modules: string[] = [];
  const addModule = async (name: string): Promise<void> => {
    const [packed] = globSync(join(kernel, "usr/lib/modules/**", `${name.replace(/[-_]/g, "[-_]")}.ko.xz`));
    // A driver without a file is built into the kernel.
    if (packed === undefined || modules.includes(name)) return;
    const file = join(directory, `${name}.ko`);
    await copyFile(packed, `${file}.xz`);
    await run(busybox, "unxz", `${file}.xz`);
    const dependencies = /\0depends=([^\0]+)/.exec(await readFile(file, "latin1"))?.[1]?.split(",") ?? [];
    for (const dependency of dependencies) await addModule(dependency);
    modules.push(name);
  };
  for (const name of diskModules) await addModule(name);
  await writeFile(join(directory, "init"), initScript(modules, command), { mode: 0o755 });
  const archive = `${directory}.cpio`;
  await run("sh", "-c", 'cd "$1" && find . | "$0" cpio -o -H newc >"$2"', busybox, directory, archive);
  return archive;
}

/** If a step fails, init exits and the kernel panics, which stops QEMU. */
function initScript(modules: readonly string[], command: string): string {
  return `#!/busybox sh
set -e
/busybox mkdir -p /bin /dev /disk
/busybox --install -s /bin
export PATH=/bin
${modules.map((name) => `insmod /${name}.ko`).join("\n")}
mount -t devtmpfs none /dev
mount -t ext4 /dev/vda /disk
mkdir -p /disk/dev /disk/proc /disk/sys /disk/tmp
mount -t devtmpfs none /disk/dev
mount -t proc none /disk/proc
mount -t sysfs none /disk/sys
mount -t cgroup2 none /disk/sys/fs/cgroup
ip link set lo up
chroot /disk /bin/busybox --install -s /bin
code=0
chroot /disk ${command} && mount -o remount,ro /dev/vda /disk || code=$?
echo "the command exited with $code"
poweroff -f
`;
}
