// The interface through which Raft logs. Transcript tests compare the lines exactly, so a logger may add a level, a
// timestamp and fields but must not change the text.

export interface RaftLogger {
  debug(line: string): void;
  info(line: string): void;
  warning(line: string): void;
  error(line: string): void;
}

export const silentLogger: RaftLogger = { debug() {}, info() {}, warning() {}, error() {} };
