// A client that refuses changes once leadership is not certain any more, and aborts those that are under way then. Some
// seconds pass between this and the first action of another operator.
import type { ApiRequest, KubeClient } from "../kube/client.ts";
import type { Clock } from "../lib/clock.ts";

/** The API server waits for admission webhooks one after the other, and each may take up to 30 s. This is longer. */
const changeTimeoutMs = 45_000;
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
        return await client.request({ ...request, timeoutMs: changeTimeoutMs, signal: ended.signal });
      } finally {
        cancel();
      }
    },
    watch: (request) => client.watch(request),
  };
}
