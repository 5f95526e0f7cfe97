// etcd's pprof endpoints. Only those Go profiles that a Node process can provide are served.

import { bufferedResponse, type HttpRequest, type HttpResponse } from "../../lib/net/http-exchange.ts";
import type { ProfilePort } from "./status-port.ts";
import { goError, queryOf } from "./text-responses.ts";

type Route = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>;

const prefix = "/debug/pprof/";
const secondsDefault = 30;
/** The maximum duration of a CPU profile, because V8 keeps every sample in memory until the profile ends. */
const secondsMax = 600;
const nosniff = ["x-content-type-options", "nosniff"];

const index = `<html>
<head><title>${prefix}</title></head>
<body>
<p>Profiles of the member's main thread, for <code>go tool pprof URL</code>:</p>
<ul>
<li><a href="profile">profile</a>: CPU profile of the next <code>seconds</code> (${secondsDefault})</li>
<li><a href="heap">heap</a>: what holds memory; with <code>gc=1</code>, after a collection of garbage</li>
<li><a href="cmdline">cmdline</a>: the command line of the process, without secrets</li>
</ul>
</body>
</html>
`;

export function profileRoutes(
  profiles: ProfilePort,
  commandLine: readonly string[],
): readonly (readonly [path: string, route: Route])[] {
  return [
    [prefix.slice(0, -1), () => bufferedResponse(307, ["location", prefix], "")],
    [prefix, () => bufferedResponse(200, [...nosniff, "content-type", "text/html; charset=utf-8"], index)],
    [`${prefix}cmdline`, () => text(commandLine.join("\0"))],
    // pprof queries this path to symbolize addresses, but the profiles have no unsymbolized addresses.
    [`${prefix}symbol`, () => text("num_symbols: 1\n")],
    [
      `${prefix}profile`,
      async ({ path, signal }) => {
        const requested = Number(queryOf(path).get("seconds"));
        const seconds = requested > 0 ? requested : secondsDefault;
        if (seconds > secondsMax) {
          return goError({ status: 400, body: `seconds is ${seconds}, at most ${secondsMax} are allowed\n` });
        }
        const profile = await profiles.cpu(seconds, signal);
        if (profile !== undefined) return file("profile", profile);
        const body = "Could not enable CPU profiling: cpu profiling already in use\n";
        return goError({ status: 500, body }, ["x-go-pprof", "1"]);
      },
    ],
    [
      `${prefix}heap`,
      async ({ path }) => {
        const collectsFirst = Number(queryOf(path).get("gc")) > 0;
        return file("heap", await profiles.heap({ collectsFirst }));
      },
    ],
    ...["allocs", "block", "goroutine", "mutex", "threadcreate", "trace"].map((name): [string, Route] => [
      `${prefix}${name}`,
      () =>
        goError({ status: 404, body: `Unknown profile: a Node process has no ${name}\n` }, [
          "x-go-pprof",
          "1",
        ]),
    ]),
  ];
}

function text(body: string): HttpResponse {
  return bufferedResponse(200, [...nosniff, "content-type", "text/plain; charset=utf-8"], body);
}

function file(name: string, profile: Uint8Array): HttpResponse {
  const disposition = ["content-disposition", `attachment; filename="${name}"`];
  return bufferedResponse(
    200,
    [...nosniff, "content-type", "application/octet-stream", ...disposition],
    profile,
  );
}
