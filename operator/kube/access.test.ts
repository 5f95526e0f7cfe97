import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { defaultAccess } from "./access.ts";

const clusters = "clusters: [{name: one, cluster: {server: 'https://api.example'}}]\n";
const contexts = "contexts: [{name: one, context: {cluster: one}}]\ncurrent-context: one\n";

test("merges the files of KUBECONFIG, also those in UTF-16, and names one that is not text", (t) => {
  const directory = scratchDir(t);
  const write = (name: string, bytes: Uint8Array) => {
    writeFileSync(join(directory, name), bytes);
    return join(directory, name);
  };
  const paths = [
    write("clusters", Buffer.from(clusters)),
    write("contexts", Buffer.from(`\ufeff${contexts}`, "utf16le")),
  ];
  assert.equal(defaultAccess(paths.join(delimiter)).getCurrentCluster()?.server, "https://api.example");
  assert.throws(() => defaultAccess(write("binary", Buffer.from([0xff, 0xfe, 0x00]))), /binary/);
});
