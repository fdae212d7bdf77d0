// SETTINGS frames (RFC 9113, section 6.5.2) and the connection preface.
import { getUint32 } from "../../platform/big-endian.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { Output } from "../model/output.ts";
import {
  clientPreface,
  DEFAULT_FRAME_SIZE,
  DEFAULT_WINDOW,
  FrameType,
  MAX_WINDOW,
  Setting,
  settingsFrame,
  wordFrame,
} from "./frame.ts";

export const OUR_FRAME_SIZE = 65536;

export interface OurSettings {
  /** Streams that a client may have open; a server opens none. */
  maxStreams: number;
  /** The initial window of each stream, in bytes. */
  streamWindow: number;
  connectionWindow: number;
  maxHeaderListSize: number;
}

/** Writes the connection preface (section 3.4) and the initial window update. */
export function writePreface(
  output: Output,
  client: boolean,
  { maxStreams, streamWindow, connectionWindow, maxHeaderListSize }: OurSettings,
): void {
  if (client) output.append(clientPreface);
  settingsFrame(output, [
    client ? [Setting.ENABLE_PUSH, 0] : [Setting.MAX_CONCURRENT_STREAMS, maxStreams],
    [Setting.INITIAL_WINDOW_SIZE, streamWindow],
    [Setting.MAX_FRAME_SIZE, OUR_FRAME_SIZE],
    [Setting.MAX_HEADER_LIST_SIZE, maxHeaderListSize],
  ]);
  const increment = connectionWindow - DEFAULT_WINDOW;
  if (increment > 0) wordFrame(output, FrameType.WINDOW_UPDATE, 0, increment);
}

/** The values in one SETTINGS frame. */
export interface PeerSettings {
  headerTableSize?: number;
  maxConcurrentStreams?: number;
  initialWindowSize?: number;
  maxFrameSize?: number;
  maxHeaderListSize?: number;
  /**
   * The smallest of several table sizes in the frame, which the encoder must also signal (RFC 7541,
   * section 4.2).
   */
  smallestHeaderTableSize?: number;
}

/** Parses [start, end) of `b`. The last value of a setting wins. Throws Http2Error. */
export function readSettings(
  b: Uint8Array,
  start: number,
  end: number,
  fromServer: boolean,
): PeerSettings {
  const settings: PeerSettings = {};
  for (let at = start; at < end; at += 6) {
    const value = getUint32(b, at + 2);
    switch ((b[at]! << 8) | b[at + 1]!) {
      case Setting.HEADER_TABLE_SIZE:
        settings.headerTableSize = value;
        settings.smallestHeaderTableSize = Math.min(
          value,
          settings.smallestHeaderTableSize ?? value,
        );
        break;
      case Setting.ENABLE_PUSH:
        if (value > (fromServer ? 0 : 1))
          throw new Http2Error(ErrorCode.PROTOCOL_ERROR, `ENABLE_PUSH of ${value}`);
        break;
      case Setting.MAX_CONCURRENT_STREAMS:
        settings.maxConcurrentStreams = value;
        break;
      case Setting.INITIAL_WINDOW_SIZE:
        if (value > MAX_WINDOW)
          throw new Http2Error(ErrorCode.FLOW_CONTROL_ERROR, "initial window too large");
        settings.initialWindowSize = value;
        break;
      case Setting.MAX_FRAME_SIZE:
        if (value < DEFAULT_FRAME_SIZE || value > 0xffffff)
          throw new Http2Error(ErrorCode.PROTOCOL_ERROR, "wrong MAX_FRAME_SIZE");
        settings.maxFrameSize = value;
        break;
      case Setting.MAX_HEADER_LIST_SIZE:
        settings.maxHeaderListSize = value;
        break;
    }
  }
  return settings;
}
