// Formats messages, entries and Ready as text for transcripts, which compare the texts exactly.

import { hexId, type NodeId, noNode } from "../../../lib/ids.ts";
import type { ConfChangeSingle, ConfState, Entry, HardState, Message, Snapshot } from "../../../wire/raft.ts";
import { confChangeOf } from "../conf-change.ts";
import { quote } from "../describe.ts";
import { appendThread, applyThread } from "../message.ts";
import type { Ready } from "../ready.ts";

export function describeReady(ready: Ready): string {
  let text = "";
  if (ready.softState !== undefined) {
    text += `Lead:${ready.softState.lead} State:${ready.softState.state}\n`;
  }
  if (ready.hardState !== undefined) text += `HardState ${describeHardState(ready.hardState)}\n`;
  if (ready.readStates.length > 0) {
    const states = ready.readStates.map((state) => `{${state.index} [${state.context.join(" ")}]}`);
    text += `ReadStates [${states.join(" ")}]\n`;
  }
  if (ready.entries.length > 0) text += `Entries:\n${describeEntries(ready.entries)}`;
  if (ready.snapshot !== undefined) text += `Snapshot ${describeSnapshot(ready.snapshot)}\n`;
  if (ready.committedEntries.length > 0) {
    text += `CommittedEntries:\n${describeEntries(ready.committedEntries)}`;
  }
  const messages = [...ready.messages, ...ready.messagesAfterAppend, ...ready.storageMessages];
  if (messages.length > 0) {
    text += "Messages:\n";
    for (const message of messages) text += `${describeMessage(message)}\n`;
  }
  return text === "" ? "<empty Ready>" : `Ready MustSync=${ready.mustSync}:\n${text}`;
}

function describeHardState(state: HardState): string {
  const vote = state.vote === noNode ? "" : ` Vote:${state.vote}`;
  return `Term:${state.term}${vote} Commit:${state.commit}`;
}

function describeSnapshot(snapshot: Snapshot): string {
  const { index, term, confState } = snapshot.metadata;
  return `Index:${index} Term:${term} ConfState:${describeConfState(confState)}`;
}

function describeConfState(state: ConfState): string {
  const list = (ids: readonly NodeId[]): string => `[${ids.join(" ")}]`;
  return (
    `Voters:${list(state.voters)} VotersOutgoing:${list(state.votersOutgoing)} Learners:${list(state.learners)} ` +
    `LearnersNext:${list(state.learnersNext)} AutoLeave:${state.autoLeave}`
  );
}

export function describeMessage(message: Message, indent = ""): string {
  let text =
    `${indent}${describeTarget(message.from)}->${describeTarget(message.to)} ${message.type} ` +
    `Term:${message.term} Log:${message.logTerm}/${message.index}`;
  if (message.reject) text += ` Rejected (Hint: ${message.rejectHint})`;
  if (message.commit !== 0) text += ` Commit:${message.commit}`;
  if (message.vote !== noNode) text += ` Vote:${message.vote}`;
  const { entries } = message;
  if (entries.length === 1) {
    text += ` Entries:[${describeEntry(entries[0] as Entry)}]`;
  } else if (entries.length > 1) {
    text += " Entries:[";
    for (const entry of entries) text += `\n${indent}  ${describeEntry(entry)}`;
    text += `\n${indent}]`;
  }
  if (message.snapshot !== undefined && message.snapshot.metadata.index !== 0) {
    text += `\n${indent}  Snapshot: ${describeSnapshot(message.snapshot)}`;
  }
  if (message.responses.length > 0) {
    text += " Responses:[";
    for (const response of message.responses) text += `\n${describeMessage(response, `${indent}  `)}`;
    text += `\n${indent}]`;
  }
  return text;
}

function describeTarget(id: NodeId): string {
  switch (id) {
    case noNode:
      return "None";
    case appendThread:
      return "AppendThread";
    case applyThread:
      return "ApplyThread";
    default:
      return hexId(id);
  }
}

/** Returns one line per entry. */
export function describeEntries(entries: readonly Entry[]): string {
  let text = "";
  for (const entry of entries) text += `${describeEntry(entry)}\n`;
  return text;
}

function describeEntry(entry: Entry): string {
  const what = entry.type === "EntryNormal" ? quote(entry.data) : describeEntryChange(entry);
  return `${entry.term}/${entry.index} ${entry.type}${what === "" ? "" : ` ${what}`}`;
}

function describeEntryChange(entry: Entry): string {
  const change = confChangeOf(entry);
  return change === undefined ? "malformed conf change" : describeChanges(change.changes);
}

/** Returns a text such as "v1 l2 r3 u4". The letters mean voter, learner, removed and updated. */
function describeChanges(changes: readonly ConfChangeSingle[]): string {
  return changes.map((change) => `${changeLetters[change.type]}${change.nodeId}`).join(" ");
}

const changeLetters = {
  ConfChangeAddNode: "v",
  ConfChangeAddLearnerNode: "l",
  ConfChangeRemoveNode: "r",
  ConfChangeUpdateNode: "u",
} as const;
