/** Thrown when bytes cannot be decoded as the expected message. The text says what was expected, and at which byte. */
export class WireError extends Error {
  override readonly name = "WireError";
  /** Position in the bytes that were handed to the decoder. */
  readonly offset: number;
  readonly expectation: string;

  constructor(offset: number, expectation: string) {
    super(`malformed message: expected ${expectation} at byte ${offset}`);
    this.offset = offset;
    this.expectation = expectation;
  }
}
