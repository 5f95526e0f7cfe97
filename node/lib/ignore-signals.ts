/**
 * Ignores the signals that etcd ignores, like every Go program. Log rotation scripts send some of them to many servers.
 * Node would exit, or on SIGUSR1 open its inspector, which asks for no password. SIGPROF is left to V8's profiler.
 */
export function ignoreSignals(): void {
  for (const signal of ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGXCPU", "SIGIO", "SIGPWR"]) {
    process.on(signal, () => {});
  }
}
