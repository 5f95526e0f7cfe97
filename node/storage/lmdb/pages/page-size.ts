/**
 * The size of LMDB's pages in bytes. Values of a few KiB fill such pages well, and keys can have up to 4,026 bytes.
 * This constant is in a separate file, so that a thread that only reads pages does not load the `lmdb` package.
 */
export const pageBytes = 8192;
