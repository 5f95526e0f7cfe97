// Reads the serial numbers in a file of CRLs (RFC 5280, section 5.1). As in etcd, the file is trusted as it is: the
// issuers, signatures and dates of its lists are not checked.

import { setImmediate as nextIteration } from "node:timers/promises";
import { blockError, type FlagFile, readPemFile, revocationListsOf } from "../../lib/pem-files.ts";
import { childrenOf, contentOf, type Element, elementAt, hex, optionalFields, tags } from "./go/der.ts";

/** This many entries take a few milliseconds to parse. Then heartbeats and requests get their turn. */
const entriesPerSlice = 1_000;
/** A time is a UTCTime or a GeneralizedTime. */
const timeTags = [0x17, 0x18];
/** The version, algorithm, issuer, time of this and the next update, entries and extensions. */
const listTags = [tags.integer, tags.sequence, tags.sequence, ...timeTags, ...timeTags, tags.sequence, 0xa0];
const entryTags = [tags.integer, ...timeTags, tags.sequence];
/** Whitespace and zeros may follow a list in DER. */
const padding = new Set(Buffer.from("\0\t\n\r "));

/** Returns the serial numbers of all lists, in hex without leading zeros. Rejects if any list cannot be read. */
export async function readRevoked(file: FlagFile): Promise<ReadonlySet<string>> {
  const source = readPemFile(file);
  const serials = new Set<string>();
  let [position, count] = [0, 0];
  for (const block of revocationListsOf(source)) {
    let at = 0;
    do {
      const what = `a CRL${++position === 1 ? "" : ` in position ${position}`}`;
      if (block.isTruncated) throw blockError(source, block, what);
      try {
        const list = elementAt(block.der, at);
        for (const entry of entriesOf(list)) {
          addSerial(serials, entry);
          if (++count % entriesPerSlice === 0) await nextIteration();
        }
        at += list.whole.length;
      } catch (cause) {
        throw new Error(`${blockError(source, block, what).message}: ${(cause as Error).message}`, { cause });
      }
      while (padding.has(block.der[at] ?? -1)) at++;
    } while (at < block.der.length);
  }
  return serials;
}

function* entriesOf(list: Element): Generator<Element> {
  const [body, , signature, ...more] = childrenOf(list);
  const [, , issuer, utcTime, generalizedTime, , , entries] = optionalFields(childrenOf(body), listTags);
  if (signature?.tag !== tags.bitString || more.length > 0 || !issuer || !(utcTime ?? generalizedTime))
    throw new Error("expected an issuer, a time and a signature");
  for (let at = 0; entries !== undefined && at < entries.content.length;) {
    const entry = elementAt(entries.content, at);
    at += entry.whole.length;
    yield entry;
  }
}

function addSerial(serials: Set<string>, entry: Element): void {
  const [serial, , , extensions] = optionalFields(childrenOf(entry), entryTags);
  // With a damaged length, the next entry could pass for this one's extensions.
  if (extensions?.content.length) contentOf(elementAt(extensions.content, 0), tags.sequence);
  const content = contentOf(serial, tags.integer);
  const unsigned = BigInt(`0x${hex(content)}`);
  const signed = BigInt.asIntN(8 * content.length, unsigned);
  // Some CAs omit the leading zero of a positive number. etcd reads it as negative, and revokes its absolute value.
  serials.add(unsigned.toString(16));
  if (signed < 0n) serials.add((-signed).toString(16));
}
