import type { RawExchange } from "../http1/raw.ts";
import { splice } from "../transport/raw-socket.ts";

/** A smaller rest of a body is not worth system calls of its own. */
const MIN_SPLICED = 32 * 1024;

export interface SplicedBody {
  /** The bytes of the body that were passed on. */
  readonly bytes: number;
  /** Those that wait in a buffer. Consume them when the destination drains. */
  readonly pending: number;
}

/** Lets the kernel move what has arrived of a large body, if both exchanges allow it. */
export function spliceBody(from: RawExchange, to: RawExchange): SplicedBody | undefined {
  const input = from.rawInput;
  const output = input && to.rawOutput;
  if (!input || !output) return undefined;
  const limit = Math.min(input.length, output.length);
  if (limit < MIN_SPLICED) return undefined;
  const { taken, unsent } = splice(input.fd, output.fd, limit);
  const pending = to.wroteRaw(taken - unsent.length, unsent) ? 0 : unsent.length;
  from.readRaw(taken, pending);
  return { bytes: taken, pending };
}
