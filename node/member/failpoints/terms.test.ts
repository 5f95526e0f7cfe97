import assert from "node:assert/strict";
import { test } from "node:test";
import { type FailpointAction, Terms } from "./terms.ts";

const never = (): number => 0.999;
const always = (): number => 0;

function actions(text: string, times: number): readonly FailpointAction[] {
  const terms = new Terms(text);
  return Array.from({ length: times }, () => terms.next(never));
}

test("parses every gofail action and value", () => {
  const table: readonly (readonly [text: string, action: FailpointAction])[] = [
    ["off", { kind: "none" }],
    ["panic", { kind: "panic", value: undefined }],
    ['panic("why")', { kind: "panic", value: "why" }],
    ["print", { kind: "print" }],
    ["sleep(100)", { kind: "sleep", ms: 100 }],
    ['sleep("1ms")', { kind: "sleep", ms: 1 }],
    ['sleep("1m0.5s")', { kind: "sleep", ms: 60_500 }],
    ["return", { kind: "return", value: undefined }],
    ["return()", { kind: "return", value: undefined }],
    ["return(-7)", { kind: "return", value: -7 }],
    ["return(true)", { kind: "return", value: true }],
    ['return("no \\"space\\"")', { kind: "return", value: 'no "space"' }],
  ];
  for (const [text, action] of table) assert.deepEqual(actions(text, 1), [action], text);
});

test("failpoint terms such as 2*return run in order, each as many times as its count says", () => {
  const terms = new Terms('2*return("a")->1*sleep(5)');
  const kinds = Array.from({ length: 5 }, () => terms.next(never).kind);
  assert.deepEqual(kinds, ["return", "return", "sleep", "none", "none"]);
  assert.equal(terms.count, 3);
});

test("a term with a percentage runs with that probability, and otherwise the next term runs", () => {
  const terms = new Terms("50.0%panic->print");
  assert.equal(terms.next(always).kind, "panic");
  assert.equal(terms.next(never).kind, "print");
  assert.equal(new Terms("25%3*off").next(always).kind, "none");
});

test("a parse error names the invalid part", () => {
  const table: readonly (readonly [text: string, problem: RegExp])[] = [
    ["", /expected off, return, sleep, panic or print at ""/],
    ["crash", /at "crash"/],
    ["panic)", /expected "->" at "\)"/],
    ["panic->", /at ""/],
    ["sleep", /sleep needs milliseconds .* got undefined/],
    ['sleep("soon")', /got "soon"/],
    ["sleep(-1)", /got -1/],
    ["3panic", /at "3panic"/],
    [`return("${"x".repeat(501)}")`, /may have 500 characters, got 501/],
  ];
  for (const [text, problem] of table) assert.throws(() => new Terms(text), problem, text);
});
