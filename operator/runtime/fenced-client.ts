// A client that rejects writes, and aborts those in flight, once leadership is no longer certain. That happens several seconds
// before another operator can act.
import type { ApiRequest, KubeClient } from "../kube/client.ts";
import type { Clock } from "../lib/clock.ts";

/** The timeout of a write. It allows for admission webhooks, which run in sequence and may take 30 s each. */
const writeTimeoutMs = 45_000;
const pollIntervalMs = 1_000;

export function fencedClient(
  client: KubeClient,
  fence: { readonly mayAct: boolean },
  clock: Clock,
): KubeClient {
  return {
    async request(request: ApiRequest) {
      if (request.method === "GET") return client.request(request);
      if (!fence.mayAct) {
        throw new Error(`${request.method} ${request.path} was not sent: this operator is not the leader`);
      }
      const ended = new AbortController();
      let cancel = () => {};
      const poll = () => {
        cancel = clock.after(pollIntervalMs, () => {
          if (fence.mayAct) poll();
          else ended.abort(new Error("the request was canceled: this operator may no longer be the leader"));
        });
      };
      poll();
      try {
        return await client.request({ ...request, timeoutMs: writeTimeoutMs, signal: ended.signal });
      } finally {
        cancel();
      }
    },
    watch: (request) => client.watch(request),
  };
}
