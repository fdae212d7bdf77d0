// A fake wall clock (libfaketime) for processes started from now on. It does not affect Go programs
// or containers.
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fakeClocks } from "../../scripts/tests/debian.ts";

const library = fakeClocks.find(existsSync);

export class Clock implements Disposable {
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-clock-"));
  readonly #file = join(this.#dir, "offset");
  /** Whether libfaketime is installed. */
  readonly isAvailable = library !== undefined;

  constructor() {
    this.jump(0);
    // The monotonic clock stays real.
    if (this.isAvailable)
      Object.assign(process.env, {
        LD_PRELOAD: library,
        FAKETIME_TIMESTAMP_FILE: this.#file,
        // With its cache a clock that was ahead stays so until the real one has caught up.
        FAKETIME_NO_CACHE: "1",
        DONT_FAKE_MONOTONIC: "1",
        NO_FAKE_STAT: "1",
      });
  }

  /** Sets the offset from the real time. */
  jump(seconds: number): void {
    writeFileSync(this.#file, `${seconds < 0 ? "" : "+"}${seconds}`);
  }

  [Symbol.dispose](): void {
    delete process.env.LD_PRELOAD;
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
