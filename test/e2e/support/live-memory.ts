// Measures a member's live JavaScript heap through Node's inspector. A full GC runs first, so that garbage does not
// count. The member only needs NODE_OPTIONS for this.
import type { HeapSpaceInfo } from "node:v8";

/** Returns the environment that opens a member's inspector. */
export function inspectorEnvironment(port: number, host = "127.0.0.1"): Readonly<Record<string, string>> {
  return { NODE_OPTIONS: `--inspect=${host}:${port}` };
}

export interface LiveMemory {
  readonly heapBytes: number;
  /** The part of the heap that holds compiled code and bytecode. */
  readonly codeBytes: number;
  readonly arrayBufferBytes: number;
}

export async function liveMemory(port: number, host = "127.0.0.1"): Promise<LiveMemory> {
  const targets = (await (await fetch(`http://${host}:${port}/json/list`)).json()) as readonly {
    readonly webSocketDebuggerUrl: string;
  }[];
  const session = new Session(targets[0]?.webSocketDebuggerUrl ?? "");
  try {
    // The second GC waits for the sweeping that the first one started.
    for (let i = 0; i < 2; i++) await session.call("HeapProfiler.collectGarbage", {});
    const { result } = (await session.call("Runtime.evaluate", {
      expression: `JSON.stringify([process.memoryUsage(), process.getBuiltinModule("v8").getHeapSpaceStatistics()])`,
    })) as { readonly result: { readonly value: string } };
    const [{ heapUsed, arrayBuffers }, spaces]: [NodeJS.MemoryUsage, HeapSpaceInfo[]] = JSON.parse(
      result.value,
    );
    const codeBytes = spaces
      .filter((space) => /code|trusted/.test(space.space_name))
      .reduce((sum, space) => sum + space.space_used_size, 0);
    return { heapBytes: heapUsed, codeBytes, arrayBufferBytes: arrayBuffers };
  } finally {
    session.close();
  }
}

class Session {
  readonly #socket: WebSocket;
  readonly #opened: Promise<void>;
  readonly #waiting = new Map<number, (result: unknown) => void>();
  #lastId = 0;

  constructor(url: string) {
    this.#socket = new WebSocket(url);
    this.#opened = new Promise((resolve, reject) => {
      this.#socket.addEventListener("open", () => resolve());
      this.#socket.addEventListener("error", () => reject(new Error(`no inspector at ${url}`)));
    });
    this.#socket.addEventListener("message", ({ data }) => {
      const { id, result } = JSON.parse(String(data)) as { readonly id: number; readonly result: unknown };
      this.#waiting.get(id)?.(result);
    });
  }

  async call(method: string, params: object): Promise<unknown> {
    await this.#opened;
    const id = ++this.#lastId;
    const response = new Promise((resolve) => this.#waiting.set(id, resolve));
    this.#socket.send(JSON.stringify({ id, method, params }));
    return response;
  }

  close(): void {
    this.#socket.close();
  }
}
