// Rotates container logs (upstream's pkg/kubelet/logs): 0.log becomes
// 0.log.<time>, older ones are compressed, the oldest deleted.
import { createReadStream, createWriteStream } from "node:fs";
import { readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import type { Logger } from "../platform/log.ts";
import { type Clock, every, type Timer, UNREF } from "../platform/time/clock.ts";
import type { Cri } from "./cri/client.ts";
import type { Pleg } from "./cri/pleg.ts";

export interface LogRotationOptions {
  cri: Cri;
  pleg: Pleg;
  log: Logger;
  /** The size in bytes at which a log is rotated. With a negative one, none is. */
  maxSize: number;
  maxFiles: number;
  /** Milliseconds between checks. */
  period: number;
  clock: Clock;
}

const stamp = (now: Date) =>
  now.toISOString().replace(/[-:]/g, "").replace("T", "-").replace(/\..*$/, "");

/** Returns a stamp that sorts after those of the rotated files, even if the clock was set back. */
export function nextStamp(rotated: readonly string[], now: number): string {
  const times = rotated.map((name) => {
    const [, year, month, day, hour, minute, second] =
      /\.(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)/.exec(name) ?? [];
    return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`) || 0;
  });
  return stamp(new Date(Math.max(now, ...times.map((time) => time + 1000))));
}

/**
 * Chooses which rotated files to remove and which to compress. `rotated` is sorted oldest first.
 */
export function planRotation(
  rotated: readonly string[],
  maxFiles: number,
): { remove: string[]; compress: string[] } {
  // `maxFiles` also includes two files that are not in `rotated`: the log that is about to be
  // rotated, and its replacement.
  const keep = Math.max(0, maxFiles - 2);
  // A kubelet that was killed right after a compression has left both forms.
  const { copy = [], file = [] } = Object.groupBy(rotated, (name) =>
    rotated.includes(`${name}.gz`) ? "copy" : "file",
  );
  const excess = file.splice(0, Math.max(0, file.length - keep));
  return { remove: [...copy, ...excess], compress: file.filter((f) => !f.endsWith(".gz")) };
}

async function compress(path: string): Promise<void> {
  const temporary = `${path}.tmp`;
  // "wx" fails if the temporary path exists, which prevents writing through a symbolic link planted
  // there.
  await pipeline(
    createReadStream(path),
    createGzip(),
    createWriteStream(temporary, { flags: "wx", mode: 0o640 }),
  );
  await rename(temporary, `${path}.gz`);
  await rm(path);
}

export class LogRotation {
  readonly #o: LogRotationOptions;
  #timer: Timer | undefined;

  constructor(options: LogRotationOptions) {
    this.#o = options;
  }

  start(): void {
    if (this.#o.maxSize < 0) return;
    this.#timer = every(this.#o.clock, this.#o.period, () => this.rotateAll(), UNREF);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async rotateAll(): Promise<void> {
    for (const rt of this.#o.pleg.pods.values()) {
      for (const c of rt.containers) {
        if (c.state !== "running" || !c.logPath) continue;
        try {
          const size = await stat(c.logPath).then(
            (s) => s.size,
            (error: NodeJS.ErrnoException) => {
              if (error.code === "ENOENT") return undefined;
              throw error;
            },
          );
          // The log is missing if a kubelet was killed during a rotation. The runtime then still
          // writes to the renamed file.
          if (size === undefined)
            await this.#o.cri.runtime.reopenContainerLog({ containerId: c.id });
          else if (size >= this.#o.maxSize) await this.#rotate(c.id, c.logPath);
        } catch (error) {
          this.#o.log.error("Failed to rotate log for container", error, { path: c.logPath });
        }
      }
    }
  }

  async #rotate(containerId: string, path: string): Promise<void> {
    const dir = dirname(path);
    const prefix = `${basename(path)}.`;
    const all = (await readdir(dir)).filter((f) => f.startsWith(prefix)).sort();
    await Promise.all(
      all.filter((f) => f.endsWith(".tmp")).map((f) => rm(join(dir, f), { force: true })),
    );
    const steps = planRotation(
      all.filter((f) => !f.endsWith(".tmp")),
      this.#o.maxFiles,
    );
    await Promise.all(steps.remove.map((f) => rm(join(dir, f), { force: true })));
    for (const f of steps.compress) await compress(join(dir, f));
    const rotated = `${path}.${nextStamp(all, this.#o.clock.now())}`;
    await rename(path, rotated);
    try {
      await this.#o.cri.runtime.reopenContainerLog({ containerId });
    } catch (error) {
      // The runtime still writes to the renamed file, so restore its name.
      await rename(rotated, path);
      throw error;
    }
  }
}
