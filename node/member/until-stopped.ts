// Lets shutdown proceed without waiting for background tasks. Their requests to a hung peer may take a minute to time
// out.

/** Settles like `work`, but resolves immediately if the signal is aborted first. */
export function untilStopped(work: Promise<void>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const onStop = (): void => resolve();
    if (signal.aborted) onStop();
    signal.addEventListener("abort", onStop);
    void work.then(resolve, reject).finally(() => signal.removeEventListener("abort", onStop));
  });
}
