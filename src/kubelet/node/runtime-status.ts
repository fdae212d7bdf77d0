// What the container runtime contributes to the Node's status.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { StatusResponse } from "../../rpc/gen/cri/runtime_pb.ts";
import { type Cri, formatRpcError, isDeadlineExceeded } from "../cri/client.ts";

/**
 * Milliseconds to reuse the runtime's last status while Status calls time out, as upstream. A
 * NotReady node loses its endpoints.
 */
const MAX_STATUS_AGE = 30_000;
const TIMEOUT = 5000;
const MAX_IMAGE_NAMES = 5;
const NETWORK_NOT_READY = "container runtime network not ready";
const RUNTIME_DOWN = "container runtime is down";

/**
 * The CRI's required conditions, with the message for each. Others, such as
 * ContainerdHasNoDeprecationWarnings, only inform.
 */
const requiredConditions = {
  RuntimeReady: "container runtime not ready",
  NetworkReady: NETWORK_NOT_READY,
} as const;

/** Returns upstream's message if a required condition is false or missing. */
export function conditionProblem(
  status: StatusResponse["status"],
  type: keyof typeof requiredConditions,
): string | undefined {
  const found = status?.conditions.find((condition) => condition.type === type);
  if (found?.status) return undefined;
  const detail = found ? `${type}=false reason:${found.reason} message:${found.message}` : "<nil>";
  return `${requiredConditions[type]}: ${detail}`;
}

export class RuntimeStatus {
  /** The runtime's reasons why the node is not ready. */
  problems: string[] = ["container runtime status check may not have completed yet"];
  /** As in "containerd://2.1.0". The runtime can be upgraded while the kubelet runs. */
  version = "";
  handlers: coreV1.NodeRuntimeHandler[] = [];
  features: coreV1.NodeFeatures | undefined;
  images: coreV1.ContainerImage[] = [];
  readonly #cri: Cri;
  readonly #log: Logger;
  readonly #clock: Clock;
  #lastResponse = Number.NEGATIVE_INFINITY;
  #podCidr = "";

  constructor(cri: Cri, log: Logger, clock: Clock) {
    this.#cri = cri;
    this.#log = log;
    this.#clock = clock;
  }

  /** The first problem other than the pod network. */
  get healthProblem(): string | undefined {
    return this.problems.find((problem) => !problem.startsWith(NETWORK_NOT_READY));
  }

  /** Whether the last request for its status failed. */
  get isDown(): boolean {
    return this.problems.some((problem) => problem.startsWith(RUNTIME_DOWN));
  }

  async check(): Promise<void> {
    const { runtime } = this.#cri;
    try {
      const [{ status, runtimeHandlers, features }, version] = await Promise.all([
        runtime.status({}, { timeout: TIMEOUT }),
        runtime.version({ version: "0.1.0" }, { timeout: TIMEOUT }),
      ]);
      this.#lastResponse = this.#clock.elapsed();
      this.version = `${version.runtimeName}://${version.runtimeVersion}`;
      this.problems = (["RuntimeReady", "NetworkReady"] as const).flatMap(
        (type) => conditionProblem(status, type) ?? [],
      );
      this.handlers = runtimeHandlers.map(({ name, features: of }) => ({
        name,
        ...(of && {
          features: {
            recursiveReadOnlyMounts: of.recursiveReadOnlyMounts,
            userNamespaces: of.userNamespaces,
          },
        }),
      }));
      // containerd lists them in random order.
      this.handlers.sort((a, b) => (a.name! < b.name! ? -1 : 1));
      if (features) this.features = { supplementalGroupsPolicy: features.supplementalGroupsPolicy };
    } catch (error) {
      const isRecent = this.#clock.elapsed() - this.#lastResponse < MAX_STATUS_AGE;
      if (isDeadlineExceeded(error) && isRecent) return;
      this.problems = [`${RUNTIME_DOWN}: ${formatRpcError(error)}`];
    }
  }

  /** @param max how many of the largest images to keep; negative for all */
  async listImages(max: number): Promise<void> {
    try {
      const { images } = await this.#cri.image.listImages({}, { timeout: TIMEOUT });
      this.images = images
        .map(({ repoDigests, repoTags, size }) => ({
          names: [...repoDigests, ...repoTags].slice(0, MAX_IMAGE_NAMES),
          sizeBytes: Number(size),
        }))
        .filter(({ names }) => names.length > 0)
        // Without the names, images of one size would change places, and cause updates.
        .sort((a, b) => b.sizeBytes - a.sizeBytes || (a.names[0]! < b.names[0]! ? -1 : 1))
        .slice(0, max < 0 ? undefined : max);
    } catch (error) {
      this.#log.warn("Failed to list images for the node status", { err: formatRpcError(error) });
    }
  }

  /** Most runtimes have no use for the CIDRs, so a failure does not keep the node from working. */
  async setPodCidr(podCidr: string): Promise<void> {
    if (podCidr === this.#podCidr) return;
    try {
      await this.#cri.runtime.updateRuntimeConfig({
        runtimeConfig: { networkConfig: { podCidr } },
      });
      this.#podCidr = podCidr;
    } catch (error) {
      this.#log.warn("Failed to send the pod CIDR to the container runtime; will retry", {
        err: formatRpcError(error),
      });
    }
  }
}
