// Collects the events of one response. When the same event is added to the same chain again, the result is the same
// object. So 1,000 watchers of one range share one chain, its list, and everything that is computed from that list.
//
//   first = new EventChain(a)      chains grow at their end and never change
//   first.with(b) === first.with(b)

/** The bytes of an event. Several watchers and responses share them. */
export type EventBytes = Uint8Array;

export class EventChain {
  readonly event: EventBytes;
  readonly length: number;
  /** The bytes that the events count against a stream's budget. */
  readonly cost: number;
  readonly #before: EventChain | undefined;
  /** The most recent chain that was created by appending one event to this chain. */
  #next: EventChain | undefined;
  #list: readonly EventBytes[] | undefined;

  constructor(event: EventBytes, before?: EventChain) {
    this.event = event;
    this.length = (before?.length ?? 0) + 1;
    this.cost = (before?.cost ?? 0) + eventCost(event);
    this.#before = before;
  }

  /** Returns the chain with one more event. This runs for each watcher and event. */
  with(event: EventBytes): EventChain {
    if (this.#next?.event !== event) this.#next = new EventChain(event, this);
    return this.#next;
  }

  /** All events in order. It is the same list on every call. */
  get list(): readonly EventBytes[] {
    if (this.#list !== undefined) return this.#list;
    const list = new Array<EventBytes>(this.length);
    let chain: EventChain | undefined = this;
    for (let i = this.length - 1; chain !== undefined; i--, chain = chain.#before) list[i] = chain.event;
    this.#list = list;
    return list;
  }
}

/** The overhead in bytes that each event adds to its cost. */
const eventOverheadBytes = 8;

export function eventCost(event: EventBytes): number {
  return event.length + eventOverheadBytes;
}
