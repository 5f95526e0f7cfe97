// `npm test`. This file is plain JavaScript, so that an older Node gets as far as the message. runner/main.ts lists the
// arguments.
if (Number.parseInt(process.versions.node, 10) < 26) {
  console.error(`The tests need Node 26 or newer, but this is Node ${process.versions.node}.`);
  process.exit(1);
}
import("./runner/main.ts");
