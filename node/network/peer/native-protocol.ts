// The native snapshot transfer between two etcdlike members. etcd and etcdlike 0.1.0 answer 404 on its path, and get a
// bbolt file on /raft/snapshot instead.
//
// A GET request returns the largest piece that the receiver accepts, in bytes. The sender then posts numbered pieces, one
// request at a time, each with the transfer's random id and a CRC-32 of its body:
//
//   piece 0          the Raft message; a header has the approximate size of the store
//   pieces 1 to n    the pages of the store (storage/snapshots/received-pages.ts)
//   piece n + 1      marked by a header: the Raft message again, with the state that the pages have reached meanwhile.
//                    It is answered when Raft has the store.
//
// A piece that gets no answer or arrives damaged is posted again, so a transfer resumes after a broken connection. The
// receiver processes each piece only once, and gives a repeated piece the same answer.

/** The last part is the newest store format that may be sent. A change of the protocol or of LMDB's pages needs a new path. */
export const nativePath = "/etcdlike/pages/2";
export const transferHeader = "x-etcdlike-transfer";
export const pieceHeader = "x-etcdlike-piece";
export const lastPieceHeader = "x-etcdlike-last-piece";
export const checksumHeader = "x-etcdlike-crc32";
/** The size of the store, so that a peer without room for it can reject it at once. bbolt files are sent with it, too. */
export const sizeHeader = "X-Etcdlike-Snapshot-Bytes";
/** The answer to a piece whose checksum is wrong. */
export const damagedStatus = 422;
