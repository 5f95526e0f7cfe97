// Chooses one of a peer's URLs: the same one until it fails, then the next.

import { must } from "../../lib/assert.ts";
import { peerUrlOf } from "../../lib/net/peer-url.ts";

export class UrlPicker {
  #urls: readonly URL[];
  #index = 0;

  constructor(urls: readonly string[]) {
    this.#urls = parse(urls);
  }

  get(): URL {
    return must(this.#urls[this.#index], "a peer has a URL");
  }

  /** Switches to the next URL after `url` has failed, unless an earlier failure has already switched away from it. */
  failed(url: URL): void {
    if (this.get() === url) this.#index = (this.#index + 1) % this.#urls.length;
  }

  update(urls: readonly string[]): void {
    this.#urls = parse(urls);
    this.#index = 0;
  }
}

function parse(urls: readonly string[]): readonly URL[] {
  return (urls.length === 0 ? [""] : urls).map(peerUrlOf);
}
