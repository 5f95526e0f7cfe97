import assert from "node:assert/strict";
import { test } from "node:test";
import { addressBytes, hostNameError, isValidFor } from "./host-name.ts";
import type { GeneralName } from "./names.ts";

function named(...values: readonly string[]): {
  readonly names: readonly GeneralName[];
  readonly commonName: string;
} {
  const names = values.map((value): GeneralName => {
    const address = addressBytes(value);
    return address === undefined ? { kind: "host", value } : { kind: "address", value: address };
  });
  return { names, commonName: "a.example" };
}

test("IP addresses are compared by value, regardless of their notation", () => {
  const same = ["::1", "0:0:0:0:0:0:0:1", "0000::0001", "::0.0.0.1", "[::1]"];
  for (const host of same) assert.ok(isValidFor(named("::1"), host), host);
  for (const host of ["127.0.0.1", "::ffff:127.0.0.1", "::ffff:7f00:1"])
    assert.ok(isValidFor(named("127.0.0.1"), host), host);
  for (const host of ["::2", "::1%lo", "127.0.0.1", "1", "", "[::1"])
    assert.ok(!isValidFor(named("::1"), host), host);
  assert.ok(isValidFor(named("2001:db8::a:0:1"), "2001:DB8:0:0:0:a:0:1"));
});

test("a wildcard must be the whole first label, and matches exactly one label", () => {
  const cases: readonly (readonly [pattern: string, host: string, isGood: boolean])[] = [
    ["a.example", "A.example.", true],
    ["*.example", "a.example", true],
    ["*.example", "a.b.example", false],
    ["*.example", "example", false],
    ["a*.x.example", "ab.x.example", false],
    ["a*.x.example", "a*.x.example", true],
    ["b.*.example", "b.a.example", false],
    ["*", "a", false],
    ["-a.example", "-a.example", true],
    ["a.example", "", false],
    ["a_b.example", "a_b.example", true],
  ];
  for (const [pattern, host, isGood] of cases) {
    assert.equal(isValidFor(named(pattern), host), isGood, `${pattern} for ${host}`);
  }
});

test("the common name is not used as a host name, and the error lists the certificate's SANs", () => {
  assert.equal(hostNameError(named("a.example"), "a.example"), undefined);
  assert.match(hostNameError(named(), "a.example") ?? "", /relies on legacy Common Name field/);
  const of =
    (...names: readonly string[]) =>
    (host: string) =>
      hostNameError(named(...names), host);
  assert.equal(
    of("a.example", "b.example")("c"),
    "x509: certificate is valid for a.example, b.example, not c",
  );
  assert.equal(of("10.0.0.1", "::1")("::2"), "x509: certificate is valid for 10.0.0.1, ::1, not ::2");
  assert.match(of("a.example")("10.0.0.1") ?? "", /doesn't contain any IP SANs/);
});
