// Chooses one of a peer's URLs: the same one until it fails, then the next.

import { must } from "../../lib/assert.ts";
import { peerUrlOf } from "../../lib/net/peer-url.ts";

export class UrlPicker {
  #urls: readonly URL[];
  #at = 0;

  constructor(urls: readonly string[]) {
    this.#urls = parse(urls);
  }

  get(): URL {
    return must(this.#urls[this.#at], "a peer has a URL");
  }

  /** Moves on to the next URL, unless another failure has done so already. */
  failed(url: URL): void {
    if (this.get() === url) this.#at = (this.#at + 1) % this.#urls.length;
  }

  update(urls: readonly string[]): void {
    this.#urls = parse(urls);
    this.#at = 0;
  }
}

function parse(urls: readonly string[]): readonly URL[] {
  return (urls.length === 0 ? [""] : urls).map(peerUrlOf);
}
