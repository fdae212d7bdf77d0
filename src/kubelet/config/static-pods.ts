// Static pods (staticPodPath). Each runs while its manifest file exists, and appears in the API as
// a mirror pod.

import { createHash } from "node:crypto";
import type { FSWatcher } from "node:fs";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { decodeJson } from "../../api/codec/json.ts";
import { parseDocuments } from "../../api/config/documents.ts";
import { deepFreeze } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import { apiReferenceOf } from "../../api/rules/pod-references.ts";
import { MIRROR_ANNOTATION } from "../../api/rules/well-known.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import { validate } from "../../api/validation/mod.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import { decodeText } from "../../platform/text-file.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { watchDirectory } from "../../platform/watch-directory.ts";
import { CONFIG_HASH_ANNOTATION, CONFIG_SOURCE_ANNOTATION } from "../../pod/labels.ts";

/**
 * Milliseconds between periodic rereads of the manifests, in case the file watcher misses a change.
 */
const REREAD_PERIOD = 20_000;
/** Milliseconds to wait after a change, because editors write a file in several steps. */
const DEBOUNCE_DELAY = 20;

/** Builds a static pod from a manifest. Throws if the manifest is not a valid pod. */
export function staticPod(
  object: unknown,
  nodeName: string,
  file: string,
  gates: FeatureGates,
): coreV1.Pod {
  const kind = kindNamed("v1/Pod");
  const manifest = object as Partial<coreV1.Pod> | null;
  // Decode as strictly as the API server: a field of the wrong type, such as the string "false", is
  // an error.
  const pod = (
    manifest?.kind === "Pod" && manifest.apiVersion === "v1"
      ? decodeJson(kind.schema, manifest).object
      : {}
  ) as Partial<coreV1.Pod>;
  if (!pod.metadata?.name || !pod.spec?.containers?.length)
    throw new Error(`${file} does not describe a v1 Pod with a name and containers`);
  const uid = createHash("md5")
    .update(`host:${nodeName}file:${file}`)
    .update(JSON.stringify(manifest))
    .digest("hex");
  const result: coreV1.Pod = structuredClone({
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      ...pod.metadata,
      name: `${pod.metadata.name}-${nodeName.toLowerCase()}`,
      namespace: pod.metadata.namespace ?? "default",
      uid: pod.metadata.uid ?? uid,
      annotations: {
        ...pod.metadata.annotations,
        [CONFIG_HASH_ANNOTATION]: uid,
        [CONFIG_SOURCE_ANNOTATION]: "file",
        "kubernetes.io/config.seen": new Date().toISOString(),
      },
    },
    spec: {
      ...pod.spec,
      tolerations: [...(pod.spec.tolerations ?? []), { operator: "Exists", effect: "NoExecute" }],
      nodeName,
    },
  });
  // The API server has not validated this pod, and its names become directory names.
  kind.defaults?.(result, gates);
  const errors = validate(kind, result, undefined, "", gates);
  if (errors.length > 0)
    throw new Error(
      `${file}: invalid pod: ${errors.map((e) => `${e.field}: ${e.message}`).join(", ")}`,
    );
  const reference = gates.enabled("PreventStaticPodAPIReferences") && apiReferenceOf(result);
  if (reference) throw new Error(`${file}: static pods may not reference ${reference}`);
  return deepFreeze(result);
}

export interface StaticPodsOptions {
  path: string;
  nodeName: string;
  gates: FeatureGates;
  put(pod: coreV1.Pod): void;
  delete(pod: coreV1.Pod): void;
  log: Logger;
  clock: Clock;
}

export class StaticPods {
  readonly #o: StaticPodsOptions;
  #pods = new Map<string, coreV1.Pod>();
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
    this.#scheduleRead(REREAD_PERIOD);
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
        this.#scheduleRead(REREAD_PERIOD);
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
    const errors = new Map<string, Error>();
    for (const file of await this.#files()) {
      try {
        for (const document of parseDocuments(decodeText(await readFile(file)))) {
          const pod = staticPod(document, this.#o.nodeName, file, this.#o.gates);
          next.set(pod.metadata.uid!, this.#pods.get(pod.metadata.uid!) ?? pod);
        }
      } catch (error) {
        errors.set(file, error as Error);
        this.#o.log.error("Could not process manifest file", error, { file });
      }
    }
    for (const [uid, pod] of this.#pods) if (!next.has(uid)) this.#o.delete(pod);
    for (const [uid, pod] of next) if (!this.#pods.has(uid)) this.#o.put(pod);
    this.#pods = next;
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
