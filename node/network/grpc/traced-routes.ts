// Wraps route handlers with a tracer. Routes are wrapped only when tracing is enabled, so it costs nothing otherwise.

import type { Call, Reply } from "../../api/call.ts";
import type { CallTracer, EndSpan } from "../../api/call-tracer.ts";
import { ApiError } from "../../api/errors.ts";
import { never } from "../../lib/assert.ts";
import type { Route } from "./routes.ts";
import { statusNumber } from "./status.ts";

const ok = 0;
const cancelled = 1;

export function traced(routes: readonly Route[], tracer: CallTracer): readonly Route[] {
  return routes.map((route) => tracedRoute(route, tracer));
}

function tracedRoute(route: Route, tracer: CallTracer): Route {
  const name = route.path.slice(1);
  const begin = (call: Call): EndSpan | undefined => {
    const end = tracer.begin(name, call);
    if (end !== undefined) call.onCancel(() => end(cancelled, ""));
    return end;
  };
  switch (route.kind) {
    case "unary": {
      const { handler } = route;
      const wrapped: typeof handler = async (request, call) => {
        const end = begin(call);
        return end === undefined ? handler(request, call) : withSpan(end, async () => handler(request, call));
      };
      return { ...route, handler: wrapped };
    }
    case "direct": {
      const { handler } = route;
      const wrapped: typeof handler = (request, call, responder) => {
        const end = begin(call);
        if (end === undefined) {
          handler(request, call, responder);
          return;
        }
        const tracing: Reply<unknown> = {
          succeed(response, release) {
            end(ok, "");
            responder.succeed(response, release);
          },
          fail(error) {
            failed(end, error);
            responder.fail(error);
          },
        };
        try {
          handler(request, call, tracing);
        } catch (error) {
          failed(end, error);
          throw error;
        }
      };
      return { ...route, handler: wrapped };
    }
    case "serverStream": {
      const { handler } = route;
      const wrapped: typeof handler = (request, call) => traceStream(begin(call), handler(request, call));
      return { ...route, handler: wrapped };
    }
    case "bidi": {
      const { handler } = route;
      const wrapped: typeof handler = (requests, call) => traceStream(begin(call), handler(requests, call));
      return { ...route, handler: wrapped };
    }
    default:
      return never(route);
  }
}

async function withSpan<T>(end: EndSpan, handle: () => Promise<T>): Promise<T> {
  try {
    const response = await handle();
    end(ok, "");
    return response;
  } catch (error) {
    failed(end, error);
    throw error;
  }
}

async function* traceStream(
  end: EndSpan | undefined,
  responses: AsyncIterable<unknown>,
): AsyncIterable<unknown> {
  try {
    yield* responses;
    end?.(ok, "");
  } catch (error) {
    if (end !== undefined) failed(end, error);
    throw error;
  }
}

/** An error that is not an ApiError is a bug, and makes the process exit. */
function failed(end: EndSpan, error: unknown): void {
  if (error instanceof ApiError) end(statusNumber(error.code), error.message);
}
