// Wraps route handlers in tracing spans. When tracing is disabled the routes are not wrapped, so there is no overhead.

import type { Call, Reply } from "../../api/call.ts";
import type { CallTracer, EndSpan } from "../../api/call-tracer.ts";
import { ApiError } from "../../api/errors.ts";
import { never } from "../../lib/assert.ts";
import type { Route, StreamHandler } from "./routes.ts";
import { statusNumber } from "./status.ts";

const statusOk = 0;
const statusCancelled = 1;

export function traced(routes: readonly Route[], tracer: CallTracer): readonly Route[] {
  return routes.map((route) => tracedRoute(route, tracer));
}

function tracedRoute(route: Route, tracer: CallTracer): Route {
  const name = route.path.slice(1);
  const begin = (call: Call): EndSpan | undefined => {
    const end = tracer.begin(name, call);
    if (end !== undefined) call.onCancel(() => end(statusCancelled, ""));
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
            end(statusOk, "");
            responder.succeed(response, release);
          },
          fail(error) {
            failSpan(end, error);
            responder.fail(error);
          },
        };
        try {
          handler(request, call, tracing);
        } catch (error) {
          failSpan(end, error);
          throw error;
        }
      };
      return { ...route, handler: wrapped };
    }
    case "serverStream":
    case "bidi": {
      const handler = route.handler as StreamHandler;
      const wrapped: typeof handler = (request, call) => traceStream(begin(call), handler(request, call));
      return { ...route, handler: wrapped };
    }
    default:
      return never(route);
  }
}

async function withSpan<T>(end: EndSpan, handle: () => Promise<T>): Promise<T> {
  try {
    const response = await handle();
    end(statusOk, "");
    return response;
  } catch (error) {
    failSpan(end, error);
    throw error;
  }
}

async function* traceStream(
  end: EndSpan | undefined,
  responses: AsyncIterable<unknown>,
): AsyncIterable<unknown> {
  try {
    yield* responses;
    end?.(statusOk, "");
  } catch (error) {
    if (end !== undefined) failSpan(end, error);
    throw error;
  }
}

/** Ends a span with the status of an ApiError. Any other error is a bug and makes the process exit. */
function failSpan(end: EndSpan, error: unknown): void {
  if (error instanceof ApiError) end(statusNumber(error.code), error.message);
}
