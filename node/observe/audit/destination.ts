// The interface between the audit log's output and the place where its lines go.

export interface Destination {
  /** The size at which a batch is handed over without waiting any longer. */
  readonly batchBytes: number;
  /** The bytes that were accepted and are not written yet. */
  readonly queuedBytes: number;
  /** Copies whole lines into the queue. Returns false if they do not fit. It never blocks. */
  write(lines: Uint8Array): boolean;
  /** Makes progress without the event loop, which no longer runs when the process exits. */
  poll(): void;
  /** Stops writing, and reports the queued lines as lost. */
  close(reason: string): void;
}

export interface DestinationOptions {
  readonly queueBytesMax: number;
  /** Called with the bytes that will never be written. They may begin in the middle of a line. */
  readonly onLost: (bytes: Uint8Array, reason: string) => void;
}
