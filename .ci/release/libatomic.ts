// Node 26 needs libatomic.so.1, which minimal hosts lack, and the single executable must start wherever etcd does. Node
// imports one function from that library, and always calls it for 8 bytes:
//
//   bool __atomic_compare_exchange(size_t size, void *value, void *expected, void *desired, int, int)
//
// This build step adds that function to Node's own code, and removes the dependency. It checks both facts first, so the
// build fails if another Node differs. test/packages runs the result for both architectures without the library.
import { entriesOf, programHeadersOf, readWord, sectionOf, stringAt, writeWord } from "./elf.ts";
import { ReleaseError } from "./run.ts";

const library = "libatomic.so.1";
const functionName = "__atomic_compare_exchange";

const machines = {
  x64: {
    code: [
      "4883ff08", //   cmp rdi, 8
      "7512", //       jne trap
      "488b02", //     mov rax, [rdx]
      "488b09", //     mov rcx, [rcx]
      "f0480fb10e", // lock cmpxchg [rsi], rcx
      "488902", //     mov [rdx], rax
      "0f94c0", //     sete al
      "c3", //         ret
      "0f0b", //       trap: ud2
    ],
    sizeArgument: "bf08000000", // mov edi, 8
    pltHeaderBytes: 16,
    /** A call or a jump, with a distance of 32 bits from the next instruction. */
    branchesTo: (file: Buffer, at: number, target: number) =>
      (file[at] === 0xe8 || file[at] === 0xe9) && at + 5 + file.readInt32LE(at + 1) === target,
  },
  arm64: {
    code: [
      "1f2000f1", // cmp x0, #8
      "61010054", // b.ne trap
      "440040f9", // ldr x4, [x2]
      "630040f9", // ldr x3, [x3]
      "25fc5fc8", // retry: ldaxr x5, [x1]
      "bf0004eb", // cmp x5, x4
      "61000054", // b.ne done
      "23fc06c8", // stlxr w6, x3, [x1]
      "86ffff35", // cbnz w6, retry
      "450000f9", // done: str x5, [x2]
      "e0179f1a", // cset w0, eq
      "c0035fd6", // ret
      "000020d4", // trap: brk #0
    ],
    sizeArgument: "00018052", // mov w0, #8
    pltHeaderBytes: 32,
    /** `bl` or `b`, with a distance of 26 bits in instructions. */
    branchesTo: (file: Buffer, at: number, target: number) =>
      at % 4 === 0 &&
      (file.readInt32LE(at) & 0x7fff_ffff) === (0x1400_0000 | (((target - at) / 4) & 0x3ff_ffff)),
  },
};
type Machine = (typeof machines)[keyof typeof machines];

/** Changes Node's binary in place, and returns it. Throws a ReleaseError if Node uses the library in another way. */
export function withoutLibatomic(file: Buffer, arch: keyof typeof machines): Buffer {
  const symbolIndex = onlyImportOf(file, removeDependency(file));
  checkCalls(file, symbolIndex, machines[arch]);
  defineSymbol(file, symbolIndex, Buffer.from(machines[arch].code.join(""), "hex"));
  return file;
}

function expect(isTrue: boolean, fact: string): asserts isTrue {
  if (!isTrue) throw new ReleaseError(`Node has changed: .ci/release/libatomic.ts expects that ${fact}`);
}

/** Removes the library from the dynamic section and from the list of needed versions. Returns the index of its version. */
function removeDependency(file: Buffer): number {
  const [neededTag, versionCountTag] = [1, 0x6fff_ffff];
  const strings = sectionOf(file, ".dynstr").bytes;
  const dynamic = sectionOf(file, ".dynamic").bytes;
  const entries = entriesOf(dynamic, 16);
  const needed = entries.findIndex(
    (entry) => readWord(entry, 0) === neededTag && stringAt(strings, readWord(entry, 8)) === library,
  );
  expect(needed >= 0, `it needs ${library}; if not, delete that file`);
  dynamic.copyWithin(16 * needed, 16 * (needed + 1));

  // The needed versions are a linked list with an entry for each library. The next entry takes this one's place.
  const { header, bytes: versions } = sectionOf(file, ".gnu.version_r");
  let entry = versions;
  while (entry.readUInt32LE(12) > 0 && stringAt(strings, entry.readUInt32LE(4)) !== library)
    entry = entry.subarray(entry.readUInt32LE(12));
  const distance = entry.readUInt32LE(12);
  expect(distance > 0 && entry.readUInt16LE(2) === 1, `it needs one version of ${library}`);
  const versionIndex = entry.readUInt16LE(entry.readUInt32LE(8) + 6);
  entry.copyWithin(0, distance, distance + 16);
  expect(entry.readUInt32LE(12) > 0, `two libraries follow ${library}`);
  for (const link of [8, 12]) entry.writeUInt32LE(entry.readUInt32LE(link) + distance, link);
  const count = header.readUInt32LE(44) - 1;
  header.writeUInt32LE(count, 44);
  for (const one of entries) if (readWord(one, 0) === versionCountTag) writeWord(one, 8, count);
  return versionIndex;
}

/** Returns the index of the one dynamic symbol with this version. */
function onlyImportOf(file: Buffer, versionIndex: number): number {
  const [strings, versions] = [sectionOf(file, ".dynstr").bytes, sectionOf(file, ".gnu.version").bytes];
  const imports = entriesOf(sectionOf(file, ".dynsym").bytes, 24)
    .map((symbol, index) => ({ index, name: stringAt(strings, symbol.readUInt32LE(0)) }))
    .filter(({ index }) => versions.readUInt16LE(2 * index) === versionIndex);
  const [first] = imports;
  const names = imports.map(({ name }) => name).join(", ");
  expect(
    first !== undefined && names === functionName,
    `it imports only ${functionName}, but it imports ${names}`,
  );
  return first.index;
}

/** Checks that the size is set to 8 shortly before each call. In Node's code, addresses equal file offsets. */
function checkCalls(file: Buffer, symbolIndex: number, machine: Machine): void {
  const relocations = entriesOf(sectionOf(file, ".rela.plt").bytes, 24);
  const slot = relocations.findIndex((entry) => entry.readUInt32LE(12) === symbolIndex);
  const target = sectionOf(file, ".plt").offset + machine.pltHeaderBytes + 16 * slot;
  const { offset, bytes } = sectionOf(file, ".text");
  let callCount = 0;
  for (let at = offset; at < offset + bytes.length; at++) {
    if (!machine.branchesTo(file, at, target)) continue;
    const hasSize = file.subarray(at - 64, at).includes(machine.sizeArgument, 0, "hex");
    expect(hasSize, `the call of ${functionName} at 0x${at.toString(16)} is for 8 bytes`);
    callCount++;
  }
  expect(slot >= 0 && callCount > 0, `it calls ${functionName} through the procedure linkage table`);
}

/** Appends the code to the last section of the code segment, and makes the symbol a hidden definition there. */
function defineSymbol(file: Buffer, symbolIndex: number, code: Buffer): void {
  const last = sectionOf(file, ".fini");
  const end = last.offset + last.bytes.length;
  const start = Math.ceil(end / 16) * 16;
  const addedBytes = start + code.length - end;
  const segment = programHeadersOf(file).find((one) => readWord(one, 8) + readWord(one, 32) === end);
  const hasSpace = end + addedBytes <= sectionOf(file, ".rodata").offset;
  expect(segment !== undefined && hasSpace, "padding follows its code");
  code.copy(file, start);
  for (const size of [32, 40]) writeWord(segment, size, readWord(segment, size) + addedBytes);
  writeWord(last.header, 32, last.bytes.length + addedBytes);

  const [hidden, unversioned] = [2, 1];
  const symbol = sectionOf(file, ".dynsym").bytes.subarray(24 * symbolIndex);
  symbol.writeUInt8(hidden, 5);
  symbol.writeUInt16LE(last.index, 6);
  writeWord(symbol, 8, last.address + start - last.offset);
  sectionOf(file, ".gnu.version").bytes.writeUInt16LE(unversioned, 2 * symbolIndex);
}
