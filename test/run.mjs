// `npm test`. This file is plain JavaScript, so that an older Node gets as far as the message. runner/main.ts lists the
// arguments.
import "../node/required-node.mjs";

import("./runner/main.ts");
