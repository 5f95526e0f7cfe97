import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text as textOfStream } from "node:stream/consumers";
import { test } from "node:test";
import { scratchDir } from "../testing/scratch.ts";
import { decodeText, decodeTextStream, readTextFile } from "./text-file.ts";

const text = "a: größer 🙂\nb: 1\n";
const utf16 = (from: string) => Buffer.from(from, "utf16le");

test("every encoding, byte-order mark and line ending gives the same text", () => {
  for (const mark of ["", "\ufeff"]) {
    for (const ending of ["\n", "\r\n", "\r"]) {
      const saved = mark + text.replaceAll("\n", ending);
      for (const bytes of [Buffer.from(saved), ...(mark ? [utf16(saved), utf16(saved).swap16()] : [])]) {
        assert.equal(decodeText(bytes), text, bytes.toString("hex"));
        assert.equal(decodeText(Buffer.concat([bytes, bytes])), text + text, bytes.toString("hex"));
      }
    }
  }
  assert.equal(decodeText(new Uint8Array()), "");
});

test("Latin-1, UTF-32, UTF-16 without a mark, a cut-off character and mixed encodings are rejected with the file and the line", (t) => {
  const path = join(scratchDir(t), "file");
  for (const [bytes, reason] of [
    [Buffer.from("a\r\ncafé", "latin1"), "line 2: the bytes are not valid UTF-8 or UTF-16"],
    [utf16("\ufeffab").subarray(0, 5), "line 1: the bytes are not valid UTF-8 or UTF-16"],
    [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), "line 1: control characters are not allowed"],
    [utf16("ab"), "line 1: control characters are not allowed"],
    [Buffer.concat([Buffer.from("ab\n"), utf16("cd")]), "line 2: control characters are not allowed"],
  ] as const) {
    writeFileSync(path, bytes);
    assert.throws(
      () => readTextFile(path),
      ({ message }: Error) => message.startsWith(`${path}: ${reason}`),
    );
  }
});

test("the comments of an ASCII format may have any bytes", () => {
  assert.equal(decodeText(Buffer.from("# café\r\nKEY", "latin1"), { isAscii: true }), "# caf\ufffd\nKEY");
});

test("valid UTF-8 may contain the replacement character itself", () => {
  assert.equal(decodeText(Buffer.from("# caf\ufffd\n")), "# caf\ufffd\n");
});

test("a stream gives the same text wherever its chunks end", async () => {
  const marked = `\ufeff${text}`;
  for (const bytes of [Buffer.from(text), Buffer.from(marked), utf16(marked), utf16(marked).swap16()]) {
    const chunks = Readable.from([...bytes].map((byte) => Uint8Array.of(byte)));
    assert.equal(await textOfStream(decodeTextStream(chunks)), text, bytes.toString("hex"));
  }
  for (const short of ["", "a"])
    assert.equal(await textOfStream(decodeTextStream(Readable.from([Buffer.from(short)]))), short);
});
