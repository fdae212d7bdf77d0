// The static pods of one source, from one read of it to the next.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { CONFIG_SEEN_ANNOTATION } from "../../pod/labels.ts";

/** The largest manifest, in bytes, as upstream. */
export const MAX_MANIFEST_SIZE = 10 << 20;

export interface PodSink {
  put(pod: coreV1.Pod): void;
  delete(pod: coreV1.Pod): void;
}

export const fullNameOf = ({ metadata }: coreV1.Pod): string =>
  `${metadata.namespace}/${metadata.name}`;

const contentOf = ({ metadata, spec }: coreV1.Pod): object => ({
  spec,
  metadata: { ...metadata, annotations: { ...metadata.annotations, [CONFIG_SEEN_ANNOTATION]: "" } },
});

export class PodSet {
  readonly #sink: PodSink;
  /** By UID. */
  readonly #pods = new Map<string, coreV1.Pod>();

  constructor(sink: PodSink) {
    this.#sink = sink;
  }

  has(pod: coreV1.Pod): boolean {
    return this.#pods.has(pod.metadata.uid!);
  }

  /** Reports the differences. A pod that changes and keeps its UID is deleted and put again. */
  replace(pods: Iterable<coreV1.Pod>): void {
    const next = new Map(Array.from(pods, (pod) => [pod.metadata.uid!, pod]));
    for (const [uid, old] of this.#pods) {
      const pod = next.get(uid);
      if (pod && (pod === old || deepEqual(contentOf(pod), contentOf(old)))) continue;
      this.#sink.delete(old);
      this.#pods.delete(uid);
    }
    for (const [uid, pod] of next) {
      if (this.#pods.has(uid)) continue;
      this.#sink.put(pod);
      this.#pods.set(uid, pod);
    }
  }
}
