// Chooses the local address of connections to peers.

import { isIP } from "node:net";
import type { MemberConfig } from "../../config/member-config.ts";

/**
 * Returns the first IP address among the advertised peer URLs that others can reach, if the feature gate
 * SetMemberLocalAddr is on. It matters because peers check certificates against the address that a connection comes
 * from. Returns undefined when the system should choose.
 */
export function localAddressOf(
  config: Pick<MemberConfig, "initialAdvertisePeerUrls" | "featureGates">,
): string | undefined {
  if (!config.featureGates.SetMemberLocalAddr) return undefined;
  return config.initialAdvertisePeerUrls
    .map((url) => new URL(url).hostname.replace(/^\[|\]$/g, ""))
    .find((host) => isIP(host) !== 0 && !/^(127\.|0\.0\.0\.0$|::1?$)/.test(host));
}
