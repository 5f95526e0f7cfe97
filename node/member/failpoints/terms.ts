// Parses the setting of a failpoint, in the language of gofail:
//
//   terms   = term *("->" term)               the first term whose modifiers allow it runs
//   term    = *modifier action [value]
//   modifier = percent "%" | count "*"        with this probability; this many times
//   action  = "off" | "return" | "sleep" | "panic" | "print"
//   value   = "()" | "(" integer | quoted text | "true" | "false" ")"

import { parseGoDurationMs } from "../../config/values.ts";
import { returnValueLengthMax } from "../../lib/failpoints.ts";

export type TermValue = string | number | boolean | undefined;

export type FailpointAction =
  | { readonly kind: "none" }
  | { readonly kind: "return"; readonly value: TermValue }
  | { readonly kind: "sleep"; readonly ms: number }
  | { readonly kind: "panic"; readonly value: TermValue }
  | { readonly kind: "print" };

interface Term {
  readonly modifiers: readonly Modifier[];
  readonly action: FailpointAction;
}

type Modifier = { readonly percent: number } | { timesLeft: number };

const modifierPattern = /^(?:(\d+(?:\.\d*)?)%|(\d+)\*)/;
const actionPattern = /^(off|return|sleep|panic|print)/;
const valuePattern = /^\(\s*(-?\d+|true|false|"(?:[^"\\]|\\.)*"|)\s*\)/;

export class Terms {
  readonly text: string;
  readonly #terms: readonly Term[];
  #count = 0;

  /** Throws an error that names the invalid part. */
  constructor(text: string) {
    this.text = text;
    this.#terms = parse(text);
  }

  /** The number of times that a term was executed. */
  get count(): number {
    return this.#count;
  }

  /** Returns the action for one hit of the failpoint. `random` returns a number in [0, 1). */
  next(random: () => number): FailpointAction {
    for (const { modifiers, action } of this.#terms) {
      if (!modifiers.every((modifier) => isAllowed(modifier, random))) continue;
      this.#count++;
      return action;
    }
    return { kind: "none" };
  }
}

function isAllowed(modifier: Modifier, random: () => number): boolean {
  if ("percent" in modifier) return random() * 100 < modifier.percent;
  if (modifier.timesLeft === 0) return false;
  modifier.timesLeft--;
  return true;
}

function parse(text: string): readonly Term[] {
  const terms: Term[] = [];
  let rest = text;
  for (;;) {
    const modifiers: Modifier[] = [];
    for (let match = modifierPattern.exec(rest); match !== null; match = modifierPattern.exec(rest)) {
      const [whole, percent, times] = match;
      modifiers.push(percent === undefined ? { timesLeft: Number(times) } : { percent: Number(percent) });
      rest = rest.slice(whole.length);
    }
    const name = actionPattern.exec(rest)?.[0];
    if (name === undefined) throw new Error(`expected off, return, sleep, panic or print at "${rest}"`);
    rest = rest.slice(name.length);
    const value = valuePattern.exec(rest);
    if (value !== null) rest = rest.slice(value[0].length);
    terms.push({ modifiers, action: actionOf(name, termValueOf(value?.[1])) });
    if (rest === "") return terms;
    if (!rest.startsWith("->")) throw new Error(`expected "->" at "${rest}"`);
    rest = rest.slice(2);
  }
}

function termValueOf(text: string | undefined): TermValue {
  if (text === undefined || text === "") return undefined;
  try {
    return JSON.parse(text) as TermValue;
  } catch (cause) {
    throw new Error(`cannot read the value ${text}`, { cause });
  }
}

function actionOf(name: string, value: TermValue): FailpointAction {
  switch (name) {
    case "return":
      if (typeof value === "string" && value.length > returnValueLengthMax) {
        throw new Error(`a returned text may have ${returnValueLengthMax} characters, got ${value.length}`);
      }
      return { kind: "return", value };
    case "sleep":
      return { kind: "sleep", ms: sleepMsOf(value) };
    case "panic":
      return { kind: "panic", value };
    case "print":
      return { kind: "print" };
    default:
      return { kind: "none" };
  }
}

function sleepMsOf(value: TermValue): number {
  const duration = typeof value === "string" ? parseGoDurationMs(value) : undefined;
  const ms = duration?.ok === true ? duration.value : value;
  if (typeof ms === "number" && ms >= 0) return ms;
  throw new Error(`sleep needs milliseconds or a duration such as "100ms", got ${JSON.stringify(value)}`);
}
