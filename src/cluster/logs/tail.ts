// Follows log files, like `tail -f`.
import { closeSync, existsSync, fstatSync, openSync, readSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

/** Milliseconds. */
const POLL_INTERVAL = 200;

/** Yields complete lines appended after the given offsets, until the signal aborts. */
export async function* followAppendedLines(
  offsets: Map<string, number>,
  signal: AbortSignal,
): AsyncGenerator<{ file: string; lines: string[] }> {
  while (!signal.aborted) {
    for (const [file, offset] of offsets) {
      if (!existsSync(file)) continue;
      const fd = openSync(file, "r");
      try {
        const { size } = fstatSync(fd);
        // A truncated file is read from the start.
        const from = size < offset ? 0 : offset;
        if (size === from) continue;
        const bytes = Buffer.alloc(size - from);
        readSync(fd, bytes, 0, bytes.length, from);
        const end = bytes.lastIndexOf(0x0a) + 1;
        offsets.set(file, from + end);
        if (end > 0) yield { file, lines: bytes.toString("utf8", 0, end - 1).split("\n") };
      } finally {
        closeSync(fd);
      }
    }
    await delay(POLL_INTERVAL, undefined, { signal }).catch(() => {});
  }
}
