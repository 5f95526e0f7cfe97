// An immutable linked list of the events in one watch response. Appending the same event to the same chain again
// returns the same object. So 1,000 watchers of one range share one chain, its array, and everything derived from it.
//
//   first = new EventChain(a)      chains grow at their end and never change
//   first.with(b) === first.with(b)

/** An encoded mvccpb.Event. Several watchers and responses share these bytes. */
export type EventBytes = Uint8Array;

export class EventChain {
  readonly event: EventBytes;
  readonly length: number;
  /** The size of the events in bytes, as counted against a watch stream's queue limit. */
  readonly cost: number;
  readonly #previous: EventChain | undefined;
  /** The most recent chain that was created by appending one event to this chain. */
  #next: EventChain | undefined;
  #list: readonly EventBytes[] | undefined;

  constructor(event: EventBytes, before?: EventChain) {
    this.event = event;
    this.length = (before?.length ?? 0) + 1;
    this.cost = (before?.cost ?? 0) + eventCost(event);
    this.#previous = before;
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
    for (let i = this.length - 1; chain !== undefined; i--, chain = chain.#previous) list[i] = chain.event;
    this.#list = list;
    return list;
  }
}

/** The overhead in bytes that each event adds to its cost. */
const eventOverheadBytes = 8;

export function eventCost(event: EventBytes): number {
  return event.length + eventOverheadBytes;
}
