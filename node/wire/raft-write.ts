// Encodes Raft's messages and persistent state, byte for byte as raft 3.6 does. Scalars, snapshot metadata and conf
// state are always written, even when zero; bytes only when not empty; Message.snapshot only when present. This is a
// hot path for entries, so the size is computed first and everything is written once.

import {
  bytesFieldSizeUnlessEmpty,
  sizedFieldSize,
  writeBytesFieldUnlessEmpty,
  writeFieldStart,
  writeIdField,
  writeNumberField,
} from "./fields.ts";
import { bigintSize, numberSize } from "./int64.ts";
import type { Entry, EntryType, HardState, Message, MessageType } from "./raft.ts";
import { entryTypes, messageTypes } from "./raft.ts";
import * as rare from "./raft-rare.ts";

const entryTypeNumber = numbersOf<EntryType>(entryTypes);
const messageTypeNumber = numbersOf<MessageType>(messageTypes);

function numbersOf<T extends string>(names: readonly T[]): Readonly<Record<T, number>> {
  return Object.fromEntries(names.map((name, index) => [name, index])) as Record<T, number>;
}

/** Returns an entry's encoded size. The constant 4 is the tags of type, term and index, plus the 1-byte type value. */
export function entrySize(entry: Entry): number {
  return 4 + numberSize(entry.term) + numberSize(entry.index) + bytesFieldSizeUnlessEmpty(entry.data);
}

export function writeEntry(target: Uint8Array, offset: number, entry: Entry): number {
  let at = writeNumberField(target, offset, 1, entryTypeNumber[entry.type]);
  at = writeNumberField(target, at, 2, entry.term);
  at = writeNumberField(target, at, 3, entry.index);
  if (entry.data.length === 0) return at;
  at = writeFieldStart(target, at, 4, entry.data.length);
  target.set(entry.data, at);
  return at + entry.data.length;
}

export function hardStateSize(state: HardState): number {
  return 3 + numberSize(state.term) + bigintSize(state.vote) + numberSize(state.commit);
}

export function writeHardState(target: Uint8Array, offset: number, state: HardState): number {
  let at = writeNumberField(target, offset, 1, state.term);
  at = writeIdField(target, at, 2, state.vote);
  return writeNumberField(target, at, 3, state.commit);
}

/** Returns a message's encoded size. The constant 12 is 10 one-byte tags, plus the values of `type` and `reject`. */
export function messageSize(message: Message): number {
  let size =
    12 +
    bigintSize(message.to) +
    bigintSize(message.from) +
    numberSize(message.term) +
    numberSize(message.logTerm) +
    numberSize(message.index) +
    numberSize(message.commit) +
    numberSize(message.rejectHint) +
    bigintSize(message.vote) +
    bytesFieldSizeUnlessEmpty(message.context);
  for (const entry of message.entries) size += sizedFieldSize(entrySize(entry));
  for (const response of message.responses) size += sizedFieldSize(messageSize(response));
  if (message.snapshot !== undefined) size += sizedFieldSize(rare.snapshot.size(message.snapshot));
  return size;
}

export function writeMessage(target: Uint8Array, offset: number, message: Message): number {
  let at = writeNumberField(target, offset, 1, messageTypeNumber[message.type]);
  at = writeIdField(target, at, 2, message.to);
  at = writeIdField(target, at, 3, message.from);
  at = writeNumberField(target, at, 4, message.term);
  at = writeNumberField(target, at, 5, message.logTerm);
  at = writeNumberField(target, at, 6, message.index);
  for (const entry of message.entries) {
    at = writeFieldStart(target, at, 7, entrySize(entry));
    at = writeEntry(target, at, entry);
  }
  at = writeNumberField(target, at, 8, message.commit);
  if (message.snapshot !== undefined) {
    at = writeFieldStart(target, at, 9, rare.snapshot.size(message.snapshot));
    at = rare.snapshot.writeTo(target, at, message.snapshot);
  }
  at = writeNumberField(target, at, 10, message.reject ? 1 : 0);
  at = writeNumberField(target, at, 11, message.rejectHint);
  at = writeBytesFieldUnlessEmpty(target, at, 12, message.context);
  at = writeIdField(target, at, 13, message.vote);
  for (const response of message.responses) {
    at = writeFieldStart(target, at, 14, messageSize(response));
    at = writeMessage(target, at, response);
  }
  return at;
}
