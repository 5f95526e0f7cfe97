// Evaluates five-field cron schedules in a time zone. The library handles daylight saving: a skipped time fires after the clock
// change, and a repeated time fires once.
import { Cron } from "croner";

export interface CronSchedule {
  /** Returns the last scheduled time at or before `wallMs`, or undefined if the library finds none. */
  lastAt(wallMs: number): number | undefined;
  /** Returns the first scheduled time after `wallMs`, or undefined if there is none. */
  nextAfter(wallMs: number): number | undefined;
}

/** The result has an error message if the schedule or the time zone is invalid. */
export type ParsedCron =
  { readonly ok: true; readonly schedule: CronSchedule } | { readonly ok: false; readonly message: string };

export function parseCron(text: string, timeZone: string): ParsedCron {
  try {
    const cron = new Cron(text, { mode: "5-part", timezone: timeZone, paused: true });
    // The library looks up time zones lazily, so this call validates the zone.
    cron.nextRun("2026-01-01T00:00:00");
    return { ok: true, schedule: scheduleOf(cron) };
  } catch (error) {
    return { ok: false, message: error instanceof Error ? error.message : String(error) };
  }
}

function scheduleOf(cron: Cron): CronSchedule {
  return {
    // previousRuns excludes its bound and works in whole seconds, so the bound is moved to the next second.
    lastAt: (wallMs) => cron.previousRuns(1, new Date(Math.floor(wallMs / 1000) * 1000 + 1000))[0]?.getTime(),
    nextAfter: (wallMs) => cron.nextRun(new Date(wallMs))?.getTime(),
  };
}
