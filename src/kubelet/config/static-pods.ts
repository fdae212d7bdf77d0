// Static pods (staticPodPath). Each runs while its manifest file exists, and appears in the API as
// a mirror pod.

import type { Stats } from "node:fs";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import { decodeText } from "../../platform/text-file.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { type DirectoryWatcher, watchDirectory } from "../../platform/watch-directory.ts";
import { fullNameOf, MAX_MANIFEST_SIZE, PodSet, type PodSink } from "./pod-set.ts";
import { CHECK_FREQUENCY } from "./settings.ts";

/** Milliseconds to wait after a change, because editors write a file in several steps. */
const DEBOUNCE_DELAY = 20;
/** Milliseconds between attempts to watch a path that does not exist. */
const MISSING_PATH_PERIOD = 1000;

export interface StaticPodsOptions extends PodSink {
  path: string;
  /** Milliseconds between reads of the manifests, in case the file watcher misses a change. */
  period?: number;
  /**
   * Whether a manifest that becomes invalid keeps its pods until the periodic read, because it may
   * be half written.
   */
  outlastsWrites?: boolean;
  nodeName: string;
  gates: FeatureGates;
  log: Logger;
  clock: Clock;
}

interface ValidFile {
  text: string;
  pods: readonly coreV1.Pod[];
}

/** Throws for other errors than a missing file, which must not look like a removed manifest. */
const statIfPresent = (path: string): Promise<Stats | undefined> =>
  stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT" && error.code !== "ENOTDIR") throw error;
    return undefined;
  });

export class StaticPods {
  readonly #o: StaticPodsOptions;
  readonly #pods: PodSet;
  /** By path, so that the periodic read parses no file again. */
  #valid = new Map<string, ValidFile>();
  #errors = new Map<string, Error>();
  #watcher: DirectoryWatcher | undefined;
  /** The inode and creation time of what is watched. A replaced path needs another watcher. */
  #watched: string | undefined;
  #timer: Timer | undefined;
  #reading: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(options: StaticPodsOptions) {
    this.#o = options;
    this.#pods = new PodSet(options);
  }

  /** Resolves when the existing manifests have been read. */
  async start(): Promise<void> {
    this.#scheduleRead(this.#period, false);
    this.#reading = this.#read(false);
    await this.#reading;
  }

  /** Why a file gave no pod when it was last read. */
  errorOf(file: string): Error | undefined {
    return this.#errors.get(file);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#watcher?.close();
  }

  get #period(): number {
    return this.#o.period ?? CHECK_FREQUENCY;
  }

  #scheduleRead(ms: number, isAfterChange: boolean): void {
    if (this.#isStopped) return;
    const { clock, log, path } = this.#o;
    const read = (): void => {
      // Before the read, or it would cancel the timer of a change that comes meanwhile.
      this.#scheduleRead(this.#period, false);
      this.#reading = this.#reading
        .then(() => this.#read(isAfterChange))
        .catch((error: unknown) =>
          log.error("Failed to read the static pod path; will retry", error, { path }),
        );
    };
    this.#timer?.cancel();
    this.#timer = clock.after(ms, read, UNREF);
  }

  #watch(found: Stats | undefined): void {
    const { path, log } = this.#o;
    if (!found) this.#scheduleRead(Math.min(MISSING_PATH_PERIOD, this.#period), false);
    const identity = found && `${found.ino} ${found.birthtimeMs}`;
    if (identity === this.#watched || this.#isStopped) return;
    this.#watched = identity;
    this.#watcher?.close();
    if (!found) return;
    try {
      this.#watcher = watchDirectory(path, () => this.#scheduleRead(DEBOUNCE_DELAY, true));
    } catch (err) {
      log.warn("Failed to watch the static pod path; falling back to polling", { path, err });
    }
  }

  async #files(): Promise<string[]> {
    const { path } = this.#o;
    const found = await statIfPresent(path);
    this.#watch(found);
    if (!found) return [];
    if (!found.isDirectory()) return [path];
    const names = (await readdir(path)).filter((name) => !name.startsWith("."));
    return names.sort().map((name) => join(path, name));
  }

  /** Adds the file's pods to `pods`, also those before an invalid document, at which it throws. */
  async #load(file: string, pods: coreV1.Pod[]): Promise<string | undefined> {
    const found = await statIfPresent(file);
    // Reading a FIFO would wait for a writer.
    if (!found?.isFile()) return undefined;
    if (found.size > MAX_MANIFEST_SIZE)
      throw new Error(`${file} exceeds ${MAX_MANIFEST_SIZE >> 20} MiB`);
    const text = decodeText(await readFile(file));
    const known = this.#valid.get(file);
    if (known?.text === text) pods.push(...known.pods);
    else {
      const { staticPodsIn } = await import("./static-pod.ts");
      for (const pod of staticPodsIn(text, this.#o.nodeName, file, this.#o.gates)) pods.push(pod);
    }
    return text;
  }

  async #read(isAfterChange: boolean): Promise<void> {
    const { log, outlastsWrites } = this.#o;
    const byName = new Map<string, { file: string; pod: coreV1.Pod }>();
    const valid = new Map<string, ValidFile>();
    const errors = new Map<string, Error>();
    for (const file of await this.#files()) {
      const pods: coreV1.Pod[] = [];
      try {
        const text = await this.#load(file, pods);
        if (text === undefined) continue;
        valid.set(file, { text, pods });
      } catch (error) {
        errors.set(file, error as Error);
        log.error("Could not process manifest file", error, { file });
      }
      const isBroken = errors.has(file) || pods.length === 0;
      const kept = isBroken && isAfterChange && outlastsWrites ? this.#valid.get(file) : undefined;
      if (kept) valid.set(file, kept);
      for (const pod of kept?.pods ?? pods) {
        const name = fullNameOf(pod);
        const ignored = byName.get(name)?.file;
        if (ignored)
          log.warn("Two manifests describe one static pod; the last one runs", {
            pod: name,
            file,
            ignored,
          });
        byName.set(name, { file, pod });
      }
    }
    this.#valid = valid;
    this.#errors = errors;
    this.#pods.replace(Array.from(byName.values(), ({ pod }) => pod));
  }
}
