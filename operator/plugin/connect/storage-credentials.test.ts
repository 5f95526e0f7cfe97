// A cluster's spec and Secrets cannot make the plugin send its user's own tokens or files anywhere.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { checkOwnCredentials, credentialVariablesOf } from "./storage-credentials.ts";

test("an Azure Secret replaces all of the user's Azure credentials, and passes on no other key", () => {
  const own = { AZURE_STORAGE_KEY: "own", AZURE_FEDERATED_TOKEN_FILE: "own", AZURE_CLIENT_SECRET: "own" };
  const entries = { AZURE_STORAGE_SAS_TOKEN: "sig=1", NODE_OPTIONS: "--require=other" };
  const merged = { ...own, ...credentialVariablesOf("azure", "keys", entries) };
  assert.deepEqual(JSON.parse(JSON.stringify(merged)), { AZURE_STORAGE_SAS_TOKEN: "sig=1" });
});

test("rejects an Azure Secret without complete credentials, with which the user's login would be used", () => {
  for (const entries of [{}, { AZURE_STORAGE_KEY: "\n" }, { AZURE_CLIENT_ID: "a", AZURE_TENANT_ID: "b" }])
    assert.throws(
      () => credentialVariablesOf("azure", "keys", entries),
      /Secret keys needs AZURE_STORAGE_KEY, or/,
    );
});

test("of Google's credential files, accepts only the key of a service account", () => {
  const variablesFor = (text: string) => credentialVariablesOf("gcs", "keys", { "credentials.json": text });
  const federation = { type: "external_account", credential_source: { file: "/home/me/.kube/config" } };
  for (const text of [JSON.stringify(federation), "{", ""])
    assert.throws(() => variablesFor(text), /needs the key of a service account/);
  const key = JSON.stringify({ type: "service_account" });
  assert.equal(readFileSync(variablesFor(key)["GOOGLE_APPLICATION_CREDENTIALS"] ?? "", "utf8"), key);
});

test("the user's own token goes to a custom endpoint only if the user has named it", () => {
  const endpoint = "https://storage.example";
  for (const service of ["azure", "gcs"] as const) {
    const storage = { service, uri: "", flags: [], variables: {} };
    checkOwnCredentials(storage, undefined);
    checkOwnCredentials({ ...storage, endpoint }, endpoint);
    assert.throws(
      () => checkOwnCredentials({ ...storage, endpoint }, undefined),
      new RegExp(`--${service}-endpoint`),
    );
  }
});
