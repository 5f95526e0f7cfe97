// What the soak tests have in common.
import type { Panel, Period, Recording } from "./series.ts";

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  /** For logs and results. Its subfolder `data` is removed after a run that passed. */
  readonly folder: string;
  /** The run's minutes count from this call. */
  readonly startRecording: () => Recording;
  /** Ends the run from outside of its promise. */
  readonly fail: (error: unknown) => void;
  /** Registers cleanup, which runs in reverse order, also after a failure. */
  readonly onEnd: (cleanUp: () => unknown) => void;
}

export interface Soak {
  /** For the picture. */
  readonly heading: string;
  readonly minutes: { readonly short: number; readonly full: number };
  /** Drift is judged after this time, and only in a run that is at least five times as long. */
  readonly warmUpMinutes: number;
  /** Built before the run enters its network namespace. */
  readonly tools: readonly string[];
  /** Rejects if a guarantee was broken. */
  run(options: SoakOptions): Promise<void>;
  /** The lines that must not drift. */
  judged(fromMinute: number, toMinute: number): readonly (readonly [Panel, line: string, Period])[];
}
