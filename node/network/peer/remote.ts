// A sender that is not a known peer. This happens when this member is behind and has not yet seen that the sender was
// added. Replies go to the URLs that the sender provides, so that this member can catch up.

import type { NodeId } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import { PeerStatus } from "./peer-status.ts";
import { Pipeline } from "./pipeline.ts";
import type { PeerSettings } from "./settings.ts";
import { UrlPicker } from "./url-picker.ts";

export class Remote {
  readonly #status: PeerStatus;
  readonly #pipeline: Pipeline;

  constructor(settings: PeerSettings, peerId: NodeId, urls: readonly string[]) {
    const picker = new UrlPicker(urls);
    this.#status = new PeerStatus(settings, peerId);
    this.#pipeline = new Pipeline({ settings, peerId, picker, status: this.#status, onLost() {} });
  }

  send(message: Message): void {
    if (message.type !== "MsgSnap") this.#pipeline.send(message);
  }

  stop(): void {
    this.#pipeline.stop();
    this.#status.forget();
  }
}
