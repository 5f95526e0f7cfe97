// Exits with one sentence if Node is too old. Every entry point imports this file before code that needs a newer Node.
// It and bin.mjs use only syntax that Node 12 parses, which Ubuntu 22.04 installs.

/** The first release with zlib.crc32c. It equals `engines` in package.json. */
const required = "26.14";

const [major, minor] = process.versions.node.split(".").map(Number);
const [majorMin, minorMin] = required.split(".").map(Number);

if (major < majorMin || (major === majorMin && minor < minorMin)) {
  console.error(`etcdlike needs Node ${required} or newer, but this is Node ${process.versions.node}.`);
  process.exit(1);
}
