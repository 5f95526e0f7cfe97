// Background tasks of a member ask its peers, and a peer that hangs may take a minute to answer. A member that stops
// does not wait for that.

/** Resolves or rejects as the work does, and resolves at once when the signal comes first. */
export function untilStopped(work: Promise<void>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const onStop = (): void => resolve();
    if (signal.aborted) onStop();
    signal.addEventListener("abort", onStop);
    void work.then(resolve, reject).finally(() => signal.removeEventListener("abort", onStop));
  });
}
