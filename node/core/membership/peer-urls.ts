// Parses the peer URLs that clients send, by the rules of Go's net/url that etcd applies.

/**
 * Returns the URLs sorted, in the form in which members are stored. As in etcd, returns undefined if one of them is
 * invalid.
 */
export function parsePeerUrls(texts: readonly string[]): readonly string[] | undefined {
  if (texts.length === 0) return undefined;
  const urls = texts.map((text) =>
    text
      .trim()
      .replace(/^[a-z]+:/i, (scheme) => scheme.toLowerCase())
      .replace(/^(unixs?:)\/\/$/, "$1"),
  );
  return urls.every((url) => tcpUrl.test(url) || unixUrl.test(url)) ? urls.sort() : undefined;
}

/** Matches the user info and host of a URL. The host may be empty, or an IPv6 address with a zone. */
const authority = String.raw`(?:[\w.~!$&'()*+,;=:%-]*@)?(?:\[[\da-fA-F:.]+(?:%25[\w.-]+)?\]|[\w.~!$&'()*+,;=-]*)`;
/** An http or https URL needs a port and must not have a path. */
const tcpUrl = new RegExp(String.raw`^https?://${authority}:\d*(?:[?#][!-~]*)?$`);
/** Matches a unix or unixs URL, in which everything after the scheme is the path of a socket file. */
const unixUrl = new RegExp(
  String.raw`^unixs?:(?://${authority}(?::\d*)?(?:[/?#]\P{Cc}*)?|(?!//)\P{Cc}*)$`,
  "u",
);
