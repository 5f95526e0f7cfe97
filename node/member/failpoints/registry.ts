// Holds the gofail terms (such as `sleep(100)`) of every enabled failpoint, and handles gofail's HTTP API.

import { type FailpointMemory, type FailpointName, failpointNames } from "../../lib/failpoints.ts";
import { type FailpointAction, Terms } from "./terms.ts";

export interface Reply {
  readonly status: number;
  readonly body: string;
}

const notFound = "failpoint: failpoint does not exist";
const disabled = "failpoint: failpoint is disabled";
const noContent: Reply = { status: 204, body: "" };

export class FailpointRegistry {
  readonly #memory: FailpointMemory;
  readonly #enabled = new Map<FailpointName, Terms>();

  constructor(memory: FailpointMemory) {
    this.#memory = memory;
  }

  /** Throws if the failpoint does not exist or its terms are invalid. */
  enable(name: string, text: string): void {
    if (!isFailpoint(name)) throw new Error(notFound);
    this.#enabled.set(name, new Terms(text));
    this.#memory.flag(name, true);
  }

  /** Returns the action for a thread that has reached the failpoint. */
  next(name: FailpointName): FailpointAction {
    return this.#enabled.get(name)?.next(Math.random) ?? { kind: "none" };
  }

  /** Handles one request of gofail's HTTP API. `path` begins with a slash. */
  handle(method: string, path: string, body: string): Reply {
    const name = path.slice(1);
    switch (method) {
      case "GET":
        return this.#get(name);
      case "PUT":
        return this.#put(name, body);
      case "DELETE":
        return this.#delete(name);
      default:
        return { status: 405, body: "Method not allowed\n" };
    }
  }

  #get(name: string): Reply {
    if (name === "") {
      const lines = failpointNames.map((one) => `${one}=${this.#enabled.get(one)?.text ?? ""}\n`);
      return { status: 200, body: lines.join("") };
    }
    const isCount = name.endsWith("/count");
    const point = isCount ? name.slice(0, -"/count".length) : name;
    if (!isFailpoint(point)) return { status: 404, body: `failed to GET: ${notFound}\n` };
    const terms = this.#enabled.get(point);
    if (terms === undefined) return { status: isCount ? 500 : 404, body: `failed to GET: ${disabled}\n` };
    return { status: 200, body: isCount ? String(terms.count) : `${terms.text}\n` };
  }

  #put(name: string, body: string): Reply {
    try {
      if (name.toLowerCase() !== "failpoints") this.enable(name, body);
      else for (const [point, text] of parseFailpoints(body)) this.enable(point, text);
      return noContent;
    } catch (error) {
      return { status: 400, body: `fail to set failpoint: ${(error as Error).message}\n` };
    }
  }

  #delete(name: string): Reply {
    const problem = !isFailpoint(name) ? notFound : this.#enabled.delete(name) ? undefined : disabled;
    if (problem !== undefined) return { status: 400, body: `failed to delete failpoint ${problem}\n` };
    this.#memory.flag(name as FailpointName, false);
    return noContent;
  }
}

export function isFailpoint(name: string): name is FailpointName {
  return (failpointNames as readonly string[]).includes(name);
}

/** Parses `name=terms;name=terms`. Throws an error that names the invalid part. */
export function parseFailpoints(text: string): readonly (readonly [name: string, terms: string])[] {
  return text
    .split(";")
    .filter((part) => part !== "")
    .map((part) => {
      const [name, terms, ...more] = part.split("=");
      if (name === undefined || terms === undefined || more.length > 0) {
        throw new Error(`bad failpoint ${JSON.stringify(part)}: expected NAME=TERMS`);
      }
      return [name, terms] as const;
    });
}
