import type * as coreV1 from "../../api/gen/core/v1.ts";
import { MIRROR_ANNOTATION } from "../../api/rules/well-known.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import { CONFIG_HASH_ANNOTATION } from "../../pod/labels.ts";

/** Creates and deletes mirror pods. The methods return false if a retry is needed. */
export class MirrorPods {
  readonly #transport: ApiTransport;
  readonly #node: () => coreV1.Node["metadata"] | undefined;
  readonly #log: Logger;

  constructor(
    transport: ApiTransport,
    node: () => coreV1.Node["metadata"] | undefined,
    log: Logger,
  ) {
    this.#transport = transport;
    this.#node = node;
    this.#log = log;
  }

  async create(pod: coreV1.Pod, nodeName: string): Promise<boolean> {
    const { uid: _, ...metadata } = pod.metadata;
    const { uid: owner, deletionTimestamp } = this.#node() ?? {};
    // The garbage collector would delete it again.
    if (deletionTimestamp) return false;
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
