// Turns the responses of a stream into lines of JSON, piece by piece.

import { MessagePiece } from "../../../api/call.ts";
import type { LocalStream } from "../../../api/local-calls.ts";
import type { JsonMessage } from "../../../wire/json-fields.ts";
import { JsonText } from "../../../wire/json-response.ts";
import { asApiError, errorChunk } from "./responses.ts";

const lineFormat = { prefix: `{"result":`, suffix: "}\n", isHtmlSafe: true };

export class ResponseLines {
  readonly #stream: LocalStream;
  readonly #type: JsonMessage;
  /** The JSON line of the current response, or undefined after the last response. */
  #text: JsonText | undefined;
  /** The next chunk of the current protobuf response, not yet converted to JSON. */
  #bytes: Uint8Array | undefined;

  constructor(stream: LocalStream, type: JsonMessage) {
    this.#stream = stream;
    this.#type = type;
  }

  /** Waits for the first response, and returns false if there is none. Rejects with an ApiError. */
  async begin(): Promise<boolean> {
    await this.#receive();
    return this.#text !== undefined;
  }

  /**
   * Returns the next piece of text, or undefined at the end. An error between two responses becomes the last line. An
   * error in the middle of a response rejects, so that the client does not mistake half a line for a whole one.
   */
  async next(): Promise<Uint8Array | undefined> {
    while (this.#text !== undefined) {
      const piece = this.#text.next();
      if (piece !== undefined) return piece;
      try {
        await this.#receive();
      } catch (error) {
        if (this.#text.isIncomplete) throw error;
        this.#text = undefined;
        return errorChunk(asApiError(error));
      }
    }
    return undefined;
  }

  async #receive(): Promise<void> {
    const received = await this.#stream.next();
    if (received === undefined) {
      this.#text = undefined;
      return;
    }
    const piece =
      received instanceof MessagePiece
        ? received
        : new MessagePiece(received, { offset: 0, messageBytes: received.length });
    this.#bytes = piece.bytes;
    if (piece.offset > 0) return;
    this.#text = new JsonText(this.#type, { size: piece.messageBytes, next: () => this.#take() }, lineFormat);
  }

  #take(): Uint8Array | undefined {
    const bytes = this.#bytes;
    this.#bytes = undefined;
    return bytes;
  }
}
