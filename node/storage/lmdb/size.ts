// Computes the sizes that a store reports.

import type { EngineSize } from "../../lib/backend.ts";
import type { PageUsage } from "./environment.ts";
import { pageBytes } from "./pages/page-size.ts";

/**
 * The number of pages in a store's file before its first record. The reported sizes leave out these pages and the first
 * page of each bucket. The reason is that quotas are meant for data, and that users compare with a bbolt file, which
 * starts with a few small pages. A test compares this number with empty stores.
 */
export const emptyStorePages = 8;

export interface FileUsage {
  readonly fileBytes: number;
  readonly use: PageUsage;
  /** The fraction of the file that is unused space in overflow pages; see overflow-waste.ts. */
  readonly paddingShare: number;
}

export function reportedSize(
  { fileBytes, use, paddingShare }: FileUsage,
  countsPadding: boolean,
): EngineSize {
  const packed = (bytes: number): number =>
    atLeastOnePage(Math.round(bytes * (countsPadding ? 1 : 1 - paddingShare)));
  const sizeBytes = packed(fileBytes - (emptyStorePages + use.bucketsWithPages) * pageBytes);
  const sizeInUseBytes = packed((use.pages - use.bucketsWithPages) * pageBytes);
  return { sizeBytes, sizeInUseBytes: Math.min(sizeInUseBytes, sizeBytes) };
}

/** Returns at least the size of one page, because a size of zero would look like a broken store. */
function atLeastOnePage(bytes: number): number {
  return Math.max(bytes, pageBytes);
}
