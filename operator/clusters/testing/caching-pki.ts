// Issues real certificates and caches them. Thousands of test runs request the same ones, which would take most of their time.
import { createPki } from "../../../node/common/pki/issuer.ts";
import type { KeyPair, Pki } from "../../../node/common/pki/port.ts";

export function cachingPki(): Pki {
  const pki = createPki();
  const issued = new Map<string, Promise<KeyPair>>();
  const remember = (key: unknown, make: () => Promise<KeyPair>): Promise<KeyPair> => {
    return issued.getOrInsertComputed(JSON.stringify(key), make);
  };
  return {
    createCa: (...request) => remember(request, () => pki.createCa(...request)),
    issue: (...request) => remember(request, () => pki.issue(...request)),
  };
}
