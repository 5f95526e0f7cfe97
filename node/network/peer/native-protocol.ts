// The native snapshot transfer between two etcdlike members. etcd returns 404 for its path, and gets a
// bbolt file on /raft/snapshot instead.
//
// A GET request returns the largest piece that the receiver accepts, in bytes. The sender then posts numbered pieces, one
// request at a time, each with the transfer's random id and a CRC-32 of its body:
//
//   piece 0          the Raft message; a header has the approximate size of the store
//   pieces 1 to n    the pages of the store (storage/snapshots/received-pages.ts)
//   piece n + 1      marked by a header: the Raft message again, with the state that the pages have reached meanwhile.
//                    The response is sent once Raft has the store.
//
// A piece that gets no response or arrives corrupted is posted again, so a transfer resumes after a broken connection. The
// receiver processes each piece only once, and gives a repeated piece the same response.

/** The URL path, which ends in the newest store format that may be sent. A protocol or page change needs a new path. */
export const nativePath = "/etcdlike/pages/2";
export const transferHeader = "x-etcdlike-transfer";
export const pieceHeader = "x-etcdlike-piece";
export const lastPieceHeader = "x-etcdlike-last-piece";
export const checksumHeader = "x-etcdlike-crc32";
/** The header with the store's size, so that a peer without enough disk space can reject a snapshot of either format. */
export const sizeHeader = "X-Etcdlike-Snapshot-Bytes";
/** The response status for a piece whose checksum is wrong. */
export const badChecksumStatus = 422;
