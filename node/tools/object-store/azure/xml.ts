// Parses the XML in the responses of Azure Blob Storage.

import { XMLParser } from "fast-xml-parser";

export interface ListedBlob {
  readonly name: string;
  readonly sizeBytes: number;
  /** In Unix time. */
  readonly modifiedMs: number;
  readonly isDirectory: boolean;
  /** Set in a listing of versions. */
  readonly versionId: string | undefined;
}

export interface Listing {
  readonly blobs: readonly ListedBlob[];
  readonly nextMarker: string | undefined;
}

interface BlobElement {
  /** It has the attribute Encoded, and is percent-encoded, if XML cannot hold one of its characters. */
  readonly Name?: string | { readonly "#text": string; readonly "@_Encoded"?: string };
  readonly VersionId?: string;
  readonly Properties?: Readonly<Record<string, string>>;
  readonly Metadata?: Readonly<Record<string, string>>;
}

interface Document {
  readonly EnumerationResults?: {
    readonly Blobs?: { readonly Blob?: readonly BlobElement[] };
    readonly NextMarker?: string;
  };
  readonly Error?: { readonly Message?: unknown };
}

const parser = new XMLParser({
  parseTagValue: false,
  trimValues: false,
  ignoreAttributes: (name) => name !== "Encoded",
  // This option also decodes numeric character references.
  htmlEntities: true,
  isArray: (name) => name === "Blob",
});

/** Throws unless the text is a complete listing, so that a web page does not pass for an empty container. */
export function parseListing(text: string): Listing {
  const results = documentOf(text).EnumerationResults;
  if (results?.Blobs === undefined) throw new Error("the response is not a listing of Azure Blob Storage");
  return { blobs: (results.Blobs.Blob ?? []).map(blobOf), nextMarker: results.NextMarker || undefined };
}

/** Returns the first line of an error's message. The other lines have a request ID, and other elements a signature. */
export function errorTextOf(text: string): string | undefined {
  const message = documentOf(text).Error?.Message;
  return typeof message === "string" ? message.trim().split("\n")[0]?.trim() : undefined;
}

function documentOf(text: string): Document {
  try {
    return parser.parse(text, true);
  } catch {
    return {};
  }
}

function blobOf({ Name = "", VersionId, Properties = {}, Metadata = {} }: BlobElement): ListedBlob {
  return {
    name: nameOf(Name),
    sizeBytes: Number(Properties["Content-Length"] ?? 0),
    modifiedMs: Date.parse(Properties["Last-Modified"] ?? "") || 0,
    // Tools such as BlobFuse also put the marker hdi_isfolder into accounts without a hierarchical namespace.
    isDirectory: Properties["ResourceType"] === "directory" || Metadata["hdi_isfolder"] === "true",
    versionId: VersionId || undefined,
  };
}

function nameOf(name: NonNullable<BlobElement["Name"]>): string {
  if (typeof name === "string") return name;
  return name["@_Encoded"] === "true" ? decodeURIComponent(name["#text"]) : name["#text"];
}
