/**
 * Ignores the signals that etcd ignores, like every Go program; log rotation scripts send some of them. Otherwise Node
 * would exit, or on SIGUSR1 open its unauthenticated inspector. SIGPROF is left to V8's profiler.
 */
export function ignoreSignals(): void {
  for (const signal of ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGXCPU", "SIGIO", "SIGPWR"]) {
    process.on(signal, () => {});
  }
}
