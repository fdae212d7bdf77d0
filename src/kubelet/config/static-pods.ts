// Static pods (staticPodPath). Each runs while its manifest file exists, and appears in the API as
// a mirror pod.

import type { Stats } from "node:fs";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import { decodeText } from "../../platform/text.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { type DirectoryWatcher, watchDirectory } from "../../platform/watch-directory.ts";
import { fullNameOf, MAX_MANIFEST_SIZE, PodSet, type PodSink } from "./pod-set.ts";
import { CHECK_FREQUENCY } from "./settings.ts";
import type { Manifest } from "./static-pod.ts";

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
  /** Whether the pod runs already, as after a restart of the kubelet. */
  isRunning?(pod: coreV1.Pod): boolean;
  /** Called when a file starts to be overridden by another, and when it is edited meanwhile. */
  onOverridden?(pod: coreV1.Pod, files: { used: string; ignored: string }): void;
  nodeName: string;
  gates: FeatureGates;
  log: Logger;
  clock: Clock;
}

interface ValidFile {
  text: string;
  manifests: readonly Manifest[];
}

interface ManifestInFile extends Manifest {
  file: string;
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
  /** The overridden files that have been reported, each with its pod and content. */
  #reported = new Set<string>();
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

  /** Adds the file's manifests, also those before an invalid one, at which it throws. */
  async #load(file: string, manifests: Manifest[]): Promise<string | undefined> {
    const found = await statIfPresent(file);
    // Reading a FIFO would wait for a writer.
    if (!found?.isFile()) return undefined;
    if (found.size > MAX_MANIFEST_SIZE)
      throw new Error(`${file} exceeds ${MAX_MANIFEST_SIZE >> 20} MiB`);
    const text = decodeText(await readFile(file));
    const known = this.#valid.get(file);
    if (known?.text === text) manifests.push(...known.manifests);
    else {
      const { staticPodsIn } = await import("./static-pod.ts");
      for (const manifest of staticPodsIn(text, this.#o.nodeName, file, this.#o.gates))
        manifests.push(manifest);
    }
    return text;
  }

  async #read(isAfterChange: boolean): Promise<void> {
    const { log, outlastsWrites } = this.#o;
    const byName = new Map<string, ManifestInFile[]>();
    const broken: string[] = [];
    const valid = new Map<string, ValidFile>();
    const errors = new Map<string, Error>();
    for (const file of await this.#files()) {
      const manifests: Manifest[] = [];
      try {
        const text = await this.#load(file, manifests);
        if (text === undefined) continue;
        valid.set(file, { text, manifests });
      } catch (error) {
        errors.set(file, error as Error);
        log.error("Could not process manifest file", error, { file });
      }
      const isBroken = errors.has(file) || manifests.length === 0;
      if (isBroken) broken.push(file);
      const kept = isBroken && isAfterChange && outlastsWrites ? this.#valid.get(file) : undefined;
      if (kept) valid.set(file, kept);
      for (const manifest of kept?.manifests ?? manifests) {
        const name = fullNameOf(manifest.pod);
        byName.getOrInsert(name, []).push({ ...manifest, file });
      }
    }
    this.#valid = valid;
    this.#errors = errors;
    const chosen = new Map([...byName.values()].map((all) => [this.#choose(all, broken), all]));
    this.#pods.replace(chosen.keys());
    this.#reportOverridden(chosen);
  }

  /**
   * Of the manifests of one pod, the last counts, as upstream. A UID depends on the file's path, so
   * the pod keeps that of the file it was started from, or a copy would restart it.
   */
  #choose(manifests: readonly ManifestInFile[], broken: readonly string[]): coreV1.Pod {
    const { podIn } = manifests.at(-1)!;
    const pods = [...manifests.map(({ file }) => file), ...broken].map(podIn);
    return (
      pods.find((pod) => this.#pods.has(pod)) ??
      pods.find((pod) => this.#o.isRunning?.(pod)) ??
      pods[0]!
    );
  }

  #reportOverridden(chosen: ReadonlyMap<coreV1.Pod, readonly ManifestInFile[]>): void {
    const before = this.#reported;
    this.#reported = new Set();
    for (const [pod, manifests] of chosen) {
      const used = manifests.at(-1)!.file;
      for (const { file: ignored } of manifests.slice(0, -1)) {
        const key = [pod.metadata.uid, used, ignored, this.#valid.get(ignored)?.text].join("\0");
        this.#reported.add(key);
        if (before.has(key)) continue;
        this.#o.log.warn("Two manifests describe one static pod; the last one runs", {
          pod: fullNameOf(pod),
          file: used,
          ignored,
        });
        this.#o.onOverridden?.(pod, { used, ignored });
      }
    }
  }
}
