// Reconstructs an output stream from a container's log. The log does not record whether the last line had a newline, so
// that newline is held until the attach stream confirms it.
import type { LogLine } from "../cri/log-format.ts";

/** The number of trailing bytes to compare. */
const COMPARED = 256;

const nothing: Buffer = Buffer.alloc(0);
const newline: Buffer = Buffer.from("\n");

const endOf = (a: Buffer, b: Uint8Array): Buffer => {
  if (b.length >= COMPARED) return Buffer.from(b.subarray(-COMPARED));
  return Buffer.concat([a.subarray(-(COMPARED - b.length)), b]);
};

const endsWith = (a: Buffer, b: Buffer): boolean => a.length >= b.length && a.subarray(a.length - b.length).equals(b);

export class AttachedOutput {
  /** The tail of the log, without the pending newline. */
  #logged: Buffer = nothing;
  /** The tail of the attach stream. */
  #seen: Buffer = nothing;
  #waits = false;

  /** Returns the output for a log line, holding back its newline. */
  line({ content, partial }: LogLine): Buffer {
    const out = this.#waits ? Buffer.concat([newline, content]) : content;
    this.#waits = !partial;
    this.#logged = endOf(this.#logged, out);
    return out;
  }

  /** Records output from the attach stream. */
  seen(data: Uint8Array): void {
    if (data.length > 0) this.#seen = endOf(this.#seen, data);
  }

  /** Whether a newline is pending. */
  get waits(): boolean {
    return this.#waits;
  }

  /** Whether the last line ended with a newline; undefined if unknown. */
  get ended(): boolean | undefined {
    if (this.#seen.length === 0) return undefined;
    if (endsWith(endOf(this.#logged, newline), this.#seen)) return true;
    return endsWith(this.#logged, this.#seen) ? false : undefined;
  }

  /** Whether the log lags behind the attach stream. */
  get behind(): boolean {
    return this.#seen.length > 0 && !endsWith(this.#logged, this.#seen) && !(this.#waits && this.ended === true);
  }

  /** Returns and clears the pending newline. */
  release(): Buffer {
    if (!this.#waits) return nothing;
    this.#waits = false;
    this.#logged = endOf(this.#logged, newline);
    return newline;
  }
}
