// Constructs trees with a page that LMDB cannot split: one half of its nodes is tiny, the other half is large, and it is
// full. Random keys almost never give such a page, so these trees are written node by node.

import type { Bucket, EngineOperation } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import type { Random } from "../../../lib/random.ts";
import { nodeDisk } from "../../disk.ts";
import { seedOf, trailerBytes, writeTrailer } from "../envelope.ts";
import { branchNode, leafNode, OpenPage, paddedBytes, writeUint64s } from "../page-writing/new-pages.ts";
import { PageAppender } from "../page-writing/tree-writer.ts";
import { readDataFile, writeLastPage } from "../pages/data-file.ts";
import { branchFlag, headerBytes, leafFlag, nodeHeadBytes } from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";
import { databaseBytes, depthOffset, pageCountsOffset, TreeFile } from "../pages/tree.ts";

/** A record, or a page with its children. Its key is that of its first record. */
interface Tree {
  readonly key: Uint8Array;
  readonly children: readonly Tree[];
}

export interface HardTree {
  readonly bucket: Bucket;
  /** The keys in ascending order. Every value is empty. */
  readonly keys: readonly Uint8Array[];
  /** Each of these makes LMDB split the hard page. A deletion does so only in a branch page, by changing a separator. */
  readonly triggers: Readonly<Record<"insertion" | "overwrite" | "deletion", EngineOperation>>;
  /** Writes the tree into a closed store in which the bucket is empty. */
  writeTo(path: string): void;
}

const capacityBytes = pageBytes - headerBytes;
const tinyBytes = 3;

/** Returns a tree whose root is the hard page. At the height 1, it is a leaf. */
export function hardTree(random: Random, bucket: Bucket, height: number): HardTree {
  const keys: Uint8Array[] = [];
  const largeBytes = 440 + 2 * random.below(25);
  const overheadAt = (level: number) => paddedBytes(nodeHeadBytes + (level === 1 ? trailerBytes : 0));
  const record = (length: number): Tree => {
    const key = Buffer.alloc(length, "x");
    key.writeUInt16BE(keys.length + 1);
    keys.push(key);
    return { key, children: [] };
  };
  const page = (children: readonly Tree[]): Tree => ({ key: (children[0] as Tree).key, children });
  /** The smallest tree of a height, which loses a page at every level with any of its records. */
  const smallest = (level: number, keyBytes: number): Tree => {
    if (level === 0) return record(keyBytes);
    const first = smallest(level - 1, keyBytes);
    return page(level === 1 ? [first] : [first, smallest(level - 1, largeBytes)]);
  };
  let crowded = emptyBytes;
  /** A tree with a full page at every level above the record `crowded`. */
  const full = (level: number): Tree => {
    if (level === 0) {
      const tree = record(largeBytes);
      crowded = tree.key;
      return tree;
    }
    const nodeBytes = overheadAt(level) + largeBytes;
    const count = Math.floor((capacityBytes + (level > 1 ? largeBytes : 0)) / nodeBytes);
    return page(
      Array.from({ length: count }, (_, i) => (i === 3 ? full(level - 1) : smallest(level - 1, largeBytes))),
    );
  };

  const isTinyFirst = random.below(2) === 0;
  const tinyCount = 21 + random.below(2);
  const [tinyNode, largeNode] = [overheadAt(height) + tinyBytes + 1, overheadAt(height) + largeBytes];
  const unstoredBytes = height === 1 ? 0 : isTinyFirst ? tinyBytes + 1 : largeBytes;
  const spaceBytes = capacityBytes + unstoredBytes - (tinyCount + 1) * tinyNode;
  const children: Tree[] = [];
  const addTiny = () => {
    for (let i = 0; i < tinyCount; i++) children.push(smallest(height - 1, tinyBytes));
  };
  if (isTinyFirst) addTiny();
  let amongLarge = emptyBytes;
  for (let i = 0; i < Math.floor(spaceBytes / largeNode); i++) {
    // One key takes the rest of the page.
    children.push(
      i === 5 ? full(height - 1) : smallest(height - 1, largeBytes + (i === 1 ? spaceBytes % largeNode : 0)),
    );
    if (i !== 5) continue;
    children.push(smallest(height - 1, tinyBytes));
    amongLarge = (children.at(-1) as Tree).key;
  }
  if (!isTinyFirst) addTiny();

  const grown = {
    bucket,
    key: height === 1 ? amongLarge : crowded,
    value: new Uint8Array(height === 1 ? largeBytes : 600),
  };
  return {
    bucket,
    keys,
    triggers: {
      insertion: { bucket, key: Buffer.from(crowded).fill("y", 2), value: emptyBytes },
      overwrite: grown,
      deletion: { bucket, key: amongLarge, value: undefined },
    },
    writeTo: (path) => writeTree(path, bucket, page(children), height),
  };
}

function writeTree(path: string, bucket: Bucket, root: Tree, height: number): void {
  const { newest } = readDataFile(nodeDisk, path);
  const file = nodeDisk.open(path, "readWrite");
  const pages = new PageAppender(nodeDisk, file, newest);
  const counts = { branches: 0, leaves: 0, overflows: 0, records: 0 };
  const recordNode = (key: Uint8Array): Buffer => {
    const stored = Buffer.concat([key, new Uint8Array(trailerBytes)]);
    writeTrailer(stored, 0, key.length, seedOf(bucket));
    counts.records++;
    return leafNode(pages, key, stored.subarray(key.length));
  };
  const write = ({ children }: Tree, level: number): number => {
    const page = new OpenPage();
    for (const [i, child] of children.entries())
      page.add(
        level === 1
          ? recordNode(child.key)
          : branchNode(i === 0 ? emptyBytes : child.key, write(child, level - 1)),
      );
    counts[level === 1 ? "leaves" : "branches"]++;
    return page.writeTo(pages, level === 1 ? leafFlag : branchFlag);
  };
  const rootPage = write(root, height);
  const database = Buffer.alloc(databaseBytes);
  database.writeUInt16LE(height, depthOffset);
  writeUint64s(database, pageCountsOffset, [...Object.values(counts), rootPage]);
  const { page, start } = new TreeFile(nodeDisk, file, newest).findDatabase(bucket);
  nodeDisk.pwrite(file, database, page.number * pageBytes + start);
  pages.flush();
  writeLastPage(nodeDisk, file, newest, pages.lastPage);
  nodeDisk.close(file);
}
