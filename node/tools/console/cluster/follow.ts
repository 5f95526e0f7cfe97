// Notifies the web UI when keys change. It watches only until the first event and then pauses, so that a busy prefix
// sends the console a few events per second instead of all its values.

import { setTimeout as sleep } from "node:timers/promises";
import { rangeOf, type Span } from "../../../common/etcd-client/key-pages.ts";
import { codecs } from "../../../wire/codecs.ts";
import type { WatchRequest } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { currentRevision, type Task } from "../source.ts";

const notifyIntervalMs = 1_000;
/** The watch is recreated this often, so that it does not stay on a member that has fallen behind. */
const watchLifetimeMs = 30_000;
const watchesMax = 100;

/** Calls `report` with the current revision, initially and after changes. Returns only if no key can be watched. */
export async function follow(
  span: Span,
  { source, stop }: Task,
  report: (revision: number) => void,
): Promise<number> {
  for (;;) {
    const ranges = (await source.readable(span)).slice(0, watchesMax).map(rangeOf);
    const [range] = ranges;
    if (source.cluster === undefined || range === undefined) return 0;
    const revision = await currentRevision(range.key, { source, stop });
    report(revision);
    await sleep(notifyIntervalMs, undefined, { signal: stop });
    const [first, ...more] = ranges.map((one): WatchRequest => {
      const value = codecs.WatchCreateRequest.create({ ...one, startRevision: revision + 1, fragment: true });
      return { requestUnion: { case: "createRequest", value } };
    });
    const renew = AbortSignal.timeout(watchLifetimeMs);
    const responses = source.cluster.current.stream(
      services.watch.watch,
      first as WatchRequest,
      AbortSignal.any([stop, renew]),
      more,
    );
    try {
      for await (const { events, canceled } of responses) if (canceled || events.length > 0) break;
    } catch (error) {
      if (!renew.aborted) throw error;
    }
  }
}
