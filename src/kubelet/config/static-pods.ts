// Static pods (staticPodPath). Each runs while its manifest file exists, and appears in the API as
// a mirror pod.

import type { FSWatcher } from "node:fs";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { MIRROR_ANNOTATION } from "../../api/rules/well-known.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import { decodeText } from "../../platform/text-file.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { watchDirectory } from "../../platform/watch-directory.ts";
import { CONFIG_HASH_ANNOTATION } from "../../pod/labels.ts";
import { CHECK_FREQUENCY } from "./settings.ts";

/** Milliseconds to wait after a change, because editors write a file in several steps. */
const DEBOUNCE_DELAY = 20;

export interface StaticPodsOptions {
  path: string;
  /** Milliseconds between reads of the manifests, in case the file watcher misses a change. */
  period?: number;
  nodeName: string;
  gates: FeatureGates;
  put(pod: coreV1.Pod): void;
  delete(pod: coreV1.Pod): void;
  log: Logger;
  clock: Clock;
}

interface ValidFile {
  text: string;
  pods: readonly coreV1.Pod[];
}

export class StaticPods {
  readonly #o: StaticPodsOptions;
  #pods = new Map<string, coreV1.Pod>();
  /** By path, so that the periodic read parses no file again. */
  #valid = new Map<string, ValidFile>();
  #errors = new Map<string, Error>();
  #watcher: FSWatcher | undefined;
  #timer: Timer | undefined;
  #reading: Promise<void> = Promise.resolve();

  constructor(options: StaticPodsOptions) {
    this.#o = options;
  }

  /** Resolves when the existing manifests have been read. */
  async start(): Promise<void> {
    try {
      this.#watcher = watchDirectory(this.#o.path, () => this.#scheduleRead(DEBOUNCE_DELAY));
    } catch (error) {
      this.#o.log.warn("Failed to watch the static pod path; falling back to polling", {
        path: this.#o.path,
        err: error,
      });
    }
    this.#scheduleRead(this.#o.period ?? CHECK_FREQUENCY);
    this.#reading = this.#read();
    await this.#reading;
  }

  /** Why a file gave no pod when it was last read. */
  errorOf(file: string): Error | undefined {
    return this.#errors.get(file);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#watcher?.close();
    this.#scheduleRead = () => {};
  }

  #scheduleRead = (ms: number): void => {
    this.#timer?.cancel();
    this.#timer = this.#o.clock.after(
      ms,
      () => {
        // Before the read, or it would cancel the timer of a change that comes meanwhile.
        this.#scheduleRead(this.#o.period ?? CHECK_FREQUENCY);
        this.#reading = this.#reading
          .then(() => this.#read())
          .catch((error: unknown) =>
            this.#o.log.error("Failed to read the static pod path; will retry", error, {
              path: this.#o.path,
            }),
          );
      },
      UNREF,
    );
  };

  async #files(): Promise<string[]> {
    const found = await stat(this.#o.path).catch(() => undefined);
    if (!found) return [];
    if (!found.isDirectory()) return [this.#o.path];
    return (await readdir(this.#o.path))
      .filter((f) => !f.startsWith("."))
      .map((f) => join(this.#o.path, f));
  }

  async #read(): Promise<void> {
    const next = new Map<string, coreV1.Pod>();
    const valid = new Map<string, ValidFile>();
    const errors = new Map<string, Error>();
    for (const file of await this.#files()) {
      try {
        const text = decodeText(await readFile(file));
        const known = this.#valid.get(file);
        const found =
          known?.text === text
            ? known.pods
            : (await import("./static-pod.ts")).staticPodsIn(
                text,
                this.#o.nodeName,
                file,
                this.#o.gates,
              );
        const ofFile: coreV1.Pod[] = [];
        for (const pod of found) {
          next.set(pod.metadata.uid!, this.#pods.get(pod.metadata.uid!) ?? pod);
          ofFile.push(pod);
        }
        valid.set(file, { text, pods: ofFile });
      } catch (error) {
        errors.set(file, error as Error);
        this.#o.log.error("Could not process manifest file", error, { file });
      }
    }
    for (const [uid, pod] of this.#pods) if (!next.has(uid)) this.#o.delete(pod);
    for (const [uid, pod] of next) if (!this.#pods.has(uid)) this.#o.put(pod);
    this.#pods = next;
    this.#valid = valid;
    this.#errors = errors;
  }
}

/** Creates and deletes mirror pods. The methods return false if a retry is needed. */
export class MirrorPods {
  readonly #transport: ApiTransport;
  readonly #nodeUid: () => string | undefined;
  readonly #log: Logger;

  constructor(transport: ApiTransport, nodeUid: () => string | undefined, log: Logger) {
    this.#transport = transport;
    this.#nodeUid = nodeUid;
    this.#log = log;
  }

  async create(pod: coreV1.Pod, nodeName: string): Promise<boolean> {
    const { uid: _, ...metadata } = pod.metadata;
    const owner = this.#nodeUid();
    const mirror = {
      ...pod,
      metadata: {
        ...metadata,
        annotations: {
          ...metadata.annotations,
          [MIRROR_ANNOTATION]: metadata.annotations?.[CONFIG_HASH_ANNOTATION],
        },
        ...(owner
          ? {
              ownerReferences: [
                { apiVersion: "v1", kind: "Node", name: nodeName, uid: owner, controller: true },
              ],
            }
          : {}),
      },
      status: undefined,
    };
    try {
      await this.#transport.create({ ...pods, namespace: metadata.namespace! }, mirror);
    } catch (error) {
      if (isAlreadyExists(error)) return true;
      this.#log.warn("Failed creating a mirror pod", {
        pod: `${metadata.namespace}/${metadata.name}`,
        err: error,
      });
      return false;
    }
    return true;
  }

  async delete(mirror: coreV1.Pod): Promise<boolean> {
    const { namespace, name, uid } = mirror.metadata;
    try {
      await this.#transport.delete(
        { ...pods, namespace: namespace!, name: name! },
        { gracePeriodSeconds: 0, preconditions: { uid } },
      );
    } catch (error) {
      if (isNotFound(error)) return true;
      this.#log.warn("Failed deleting a mirror pod", { pod: `${namespace}/${name}`, err: error });
      return false;
    }
    return true;
  }
}
