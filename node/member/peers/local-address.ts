// Chooses the local address of connections to peers.

import { isIP } from "node:net";
import type { MemberConfig } from "../../config/member-config.ts";

/**
 * With the feature gate SetMemberLocalAddr, returns the first IP address in the advertised peer URLs that is neither
 * loopback nor unspecified. The address matters because peers check certificates against a connection's source address.
 * Returns undefined when the OS should choose.
 */
export function localAddressOf(
  config: Pick<MemberConfig, "initialAdvertisePeerUrls" | "featureGates">,
): string | undefined {
  if (!config.featureGates.SetMemberLocalAddr) return undefined;
  return config.initialAdvertisePeerUrls
    .map((url) => new URL(url).hostname.replace(/^\[|\]$/g, ""))
    .find((host) => isIP(host) !== 0 && !/^(127\.|0\.0\.0\.0$|::1?$)/.test(host));
}
