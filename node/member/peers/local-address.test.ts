import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveGates } from "../../config/feature-gates.ts";
import { localAddressOf } from "./local-address.ts";

const on = resolveGates(new Map([["SetMemberLocalAddr", true]]));

for (const [urls, address] of [
  [["https://10.0.0.1:2380", "https://10.0.0.2:2380"], "10.0.0.1"],
  [["https://member.example:2380", "https://127.0.0.1:2380", "https://10.0.0.2:2380"], "10.0.0.2"],
  [["https://[::1]:2380", "https://[2001:db8::1]:2380"], "2001:db8::1"],
  [["https://member.example:2380"], undefined],
] as const) {
  test(`peers are dialed from ${address ?? "any address"} when the advertised peer URLs are ${urls.join(" ")}`, () => {
    assert.equal(localAddressOf({ initialAdvertisePeerUrls: urls, featureGates: on }), address);
  });
}

test("without SetMemberLocalAddr, the OS chooses the source address", () => {
  const featureGates = resolveGates(new Map());
  assert.equal(
    localAddressOf({ initialAdvertisePeerUrls: ["http://10.0.0.1:2380"], featureGates }),
    undefined,
  );
});
