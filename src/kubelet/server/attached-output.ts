// Reconstructs an output stream from a container's log. The log does not record whether the last
// line had a newline, so that newline is held until the attach stream confirms it.
import type { LogLine } from "../cri/log-format.ts";

/** The number of trailing bytes to compare. */
const TAIL_BYTES = 256;

const nothing: Buffer = Buffer.alloc(0);
const newline: Buffer = Buffer.from("\n");

const tailOf = (a: Buffer, b: Uint8Array): Buffer => {
  if (b.length >= TAIL_BYTES) return Buffer.from(b.subarray(-TAIL_BYTES));
  return Buffer.concat([a.subarray(-(TAIL_BYTES - b.length)), b]);
};

const endsWith = (a: Buffer, b: Buffer): boolean =>
  a.length >= b.length && a.subarray(a.length - b.length).equals(b);

export class AttachedOutput {
  /** The tail of the log, without the pending newline. */
  #logTail: Buffer = nothing;
  /** The tail of the attach stream. */
  #attachTail: Buffer = nothing;
  #hasPendingNewline = false;

  /** Returns the output for a log line, holding back its newline. */
  appendLogLine({ content, partial }: LogLine): Buffer {
    const out = this.#hasPendingNewline ? Buffer.concat([newline, content]) : content;
    this.#hasPendingNewline = !partial;
    this.#logTail = tailOf(this.#logTail, out);
    return out;
  }

  /** Records output from the attach stream. */
  recordAttachOutput(data: Uint8Array): void {
    if (data.length > 0) this.#attachTail = tailOf(this.#attachTail, data);
  }

  /** Whether a newline is pending. */
  get hasPendingNewline(): boolean {
    return this.#hasPendingNewline;
  }

  /** Whether the last line ended with a newline; undefined if unknown. */
  get endsWithNewline(): boolean | undefined {
    if (this.#attachTail.length === 0) return undefined;
    if (endsWith(tailOf(this.#logTail, newline), this.#attachTail)) return true;
    return endsWith(this.#logTail, this.#attachTail) ? false : undefined;
  }

  /** Whether the log lags behind the attach stream. */
  get isLogBehind(): boolean {
    return (
      this.#attachTail.length > 0 &&
      !endsWith(this.#logTail, this.#attachTail) &&
      !(this.#hasPendingNewline && this.endsWithNewline === true)
    );
  }

  /** Returns and clears the pending newline. */
  takePendingNewline(): Buffer {
    if (!this.#hasPendingNewline) return nothing;
    this.#hasPendingNewline = false;
    this.#logTail = tailOf(this.#logTail, newline);
    return newline;
  }
}
