// Turns a member's stored peer URL into one to connect to. Membership changes are applied with whatever URLs they
// hold, and Go accepts some that `URL` does not. So this never throws: such a member is only unreachable.

/** The scheme of a URL that could not be parsed. Connections to it fail. */
export const invalidScheme = "invalid:";

/** Parses a peer URL without throwing. As in Go, a URL without a host means localhost. */
export function peerUrlOf(text: string): URL {
  const withHost = text.replace(/^(https?:\/\/)(?=:)/, "$1localhost");
  return new URL(URL.canParse(withHost) ? withHost : `${invalidScheme}(${text})`);
}
