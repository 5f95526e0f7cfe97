// Writes our SETTINGS, and applies those of a client.

import {
  ConnectionError,
  ErrorCode,
  frameBytesMax,
  Setting,
  uint32At,
  windowBytesMax,
  writeUint32,
} from "./protocol.ts";
import { streamWindowBytes } from "./receive-windows.ts";

/** The size of the HPACK dynamic table with which we decode a client's headers. */
export const tableBytes = 4096;

export function ourSettings(streamsMax: number, headerListBytesMax: number): Uint8Array {
  return payloadOf([
    [Setting.maxConcurrentStreams, streamsMax],
    [Setting.initialWindowSize, streamWindowBytes],
    [Setting.maxHeaderListSize, headerListBytesMax],
  ]);
}

/** Returns a SETTINGS payload that changes the initial stream window. */
export function initialWindowSetting(bytes: number): Uint8Array {
  return payloadOf([[Setting.initialWindowSize, bytes]]);
}

function payloadOf(settings: readonly (readonly [id: number, value: number])[]): Uint8Array {
  const payload = new Uint8Array(settings.length * 6);
  settings.forEach(([id, value], i) => {
    payload[i * 6 + 1] = id;
    writeUint32(payload, i * 6 + 2, value);
  });
  return payload;
}

export interface SettingsSink {
  headerTableSize(value: number): void;
  initialWindowSize(value: number): void;
}

/** Applies a client's settings in their order. Throws ConnectionError. */
export function applySettings(bytes: Uint8Array, start: number, end: number, sink: SettingsSink): void {
  if ((end - start) % 6 !== 0) {
    throw new ConnectionError(ErrorCode.frameSizeError, `SETTINGS of ${end - start} bytes`);
  }
  for (let at = start; at < end; at += 6) {
    const id = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
    const value = uint32At(bytes, at + 2);
    switch (id) {
      case Setting.headerTableSize:
        sink.headerTableSize(value);
        break;
      case Setting.enablePush:
        if (value > 1) throw invalid(ErrorCode.protocolError, "ENABLE_PUSH", value);
        break;
      case Setting.initialWindowSize:
        if (value > windowBytesMax) throw invalid(ErrorCode.flowControlError, "INITIAL_WINDOW_SIZE", value);
        sink.initialWindowSize(value);
        break;
      case Setting.maxFrameSize:
        if (value < frameBytesMax || value > 0xff_ffff)
          throw invalid(ErrorCode.protocolError, "MAX_FRAME_SIZE", value);
        break;
      default:
        // MAX_CONCURRENT_STREAMS limits pushes, and MAX_HEADER_LIST_SIZE limits long header lists; we send neither.
        // Settings that we do not know must be ignored.
        break;
    }
  }
}

function invalid(code: number, name: string, value: number): ConnectionError {
  return new ConnectionError(code, `SETTINGS_${name} of ${value}`);
}
