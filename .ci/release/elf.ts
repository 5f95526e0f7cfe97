// Finds the tables of a 64-bit little-endian ELF file. Every field is a view of the file, so writing it changes the file.
import { ReleaseError } from "./run.ts";

/** The header of a section, with its position in the file. */
export interface Section {
  readonly index: number;
  readonly header: Buffer;
  readonly address: number;
  readonly offset: number;
  readonly bytes: Buffer;
}

export function readWord(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

export function writeWord(bytes: Buffer, at: number, value: number): void {
  bytes.writeBigUInt64LE(BigInt(value), at);
}

/** Splits a table into its entries. */
export function entriesOf(table: Buffer, entryBytes: number): Buffer[] {
  const length = table.length / entryBytes;
  return Array.from({ length }, (_, i) => table.subarray(i * entryBytes, (i + 1) * entryBytes));
}

/** Returns the zero-terminated string at an offset of a string table. */
export function stringAt(strings: Buffer, offset: number): string {
  return strings.toString("latin1", offset, strings.indexOf(0, offset));
}

export function programHeadersOf(file: Buffer): Buffer[] {
  const start = readWord(file, 32);
  return entriesOf(file.subarray(start, start + 56 * file.readUInt16LE(56)), 56);
}

export function sectionOf(file: Buffer, name: string): Section {
  const start = readWord(file, 40);
  const headers = entriesOf(file.subarray(start, start + 64 * file.readUInt16LE(60)), 64);
  const sections = headers.map((header, index) => {
    const [address, offset, size] = [readWord(header, 16), readWord(header, 24), readWord(header, 32)];
    return { index, header, address, offset, bytes: file.subarray(offset, offset + size) };
  });
  const names = sections[file.readUInt16LE(62)]?.bytes;
  const section = names && sections.find(({ header }) => stringAt(names, header.readUInt32LE(0)) === name);
  if (section === undefined) throw new ReleaseError(`Node's binary has no section ${name}`);
  return section;
}
