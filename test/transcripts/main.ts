// Replays the golden transcripts of etcd-io/raft (Apache-2.0) against our Raft core.
// They come from the Go module that the pinned etcd 3.7 depends on.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const checkout = join(import.meta.dirname, "..", "..");
const downloaded = execFileSync("go", ["mod", "download", "-json", "go.etcd.io/raft/v3"], {
  cwd: join(checkout, "test", "tools", "go", "etcd-3.7"),
  encoding: "utf8",
});
const { Dir: raft } = JSON.parse(downloaded) as { Dir: string };

// The directory name tells the replay which format its transcripts have.
const dir = mkdtempSync(join(tmpdir(), "etcdlike-transcripts-"));
symlinkSync(join(raft, "testdata"), join(dir, "interaction"));
for (const form of ["quorum", "confchange"]) symlinkSync(join(raft, form, "testdata"), join(dir, form));

const replay = join(checkout, "node", "core", "raft", "testing", "main.ts");
const { status } = spawnSync(process.execPath, [replay, dir], { stdio: "inherit" });
rmSync(dir, { recursive: true });
process.exitCode = status ?? 1;
