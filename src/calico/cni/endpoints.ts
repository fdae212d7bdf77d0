// Writes the WorkloadEndpoints of containers, for a datastore that does not derive them from pods.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import { resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { CniCall } from "../../network/cni.ts";
import { type Attachment, podEndpoint } from "../kubernetes/workloads.ts";
import {
  allowAll,
  type EndpointIdentifiers,
  endpointName,
  profiles,
  type WorkloadEndpoint,
  workloadEndpoints,
} from "../resources/workloads.ts";

type Labels = { key: string; value: string }[];

interface NetworkConfig {
  name?: string;
  policy?: { type?: string };
  args?: {
    cni?: { labels?: Labels };
    "org.apache.mesos"?: { network_info?: { labels?: { labels?: Labels } } };
  };
}

/** Upstream reads Mesos' labels. The others are those of the CNI conventions. */
function labelsOf({ args }: NetworkConfig): Record<string, string> {
  const labels =
    args?.cni?.labels ?? args?.["org.apache.mesos"]?.network_info?.labels?.labels ?? [];
  return Object.fromEntries(labels.map(({ key, value }) => [key, value]));
}

/** The endpoint of one CNI call. */
export class ContainerEndpoint {
  readonly #api: ApiTransport;
  readonly #config: NetworkConfig;
  readonly #ids: EndpointIdentifiers;
  readonly #namespace: string;

  constructor(api: ApiTransport, node: string, { args, config, containerId, ifName }: CniCall) {
    const { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: pod } = args;
    this.#api = api;
    this.#config = config as NetworkConfig;
    this.#namespace = (pod && namespace) || "default";
    this.#ids = {
      node,
      endpoint: ifName,
      containerID: containerId,
      ...(pod && namespace ? { orchestrator: "k8s", pod } : { orchestrator: "cni" }),
    };
  }

  /** Whether labels and profiles come from the pod, and not from the network. */
  get usesPod(): boolean {
    return this.#config.policy?.type === "k8s";
  }

  /** Undefined also if the endpoint belongs to another sandbox of the same pod. */
  async find(): Promise<WorkloadEndpoint | undefined> {
    try {
      const found = await resource(this.#api, workloadEndpoints, this.#namespace).get(
        endpointName(this.#ids),
      );
      return found.spec.containerID === this.#ids.containerID ? found : undefined;
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }

  /** The name of another interface that Calico has given this container. */
  async otherInterface(): Promise<string | undefined> {
    const { node, containerID, endpoint } = this.#ids;
    const { items } = await resource(this.#api, workloadEndpoints, this.#namespace).list();
    return items.find(
      ({ spec }) =>
        spec.node === node && spec.containerID === containerID && spec.endpoint !== endpoint,
    )?.spec.endpoint;
  }

  async write(
    link: Pick<Attachment, "interfaceName" | "ipNetworks" | "mac">,
    pod: coreV1.Pod | undefined,
  ): Promise<void> {
    const spec = { ...this.#ids, ...link };
    const endpoint: WorkloadEndpoint = pod
      ? podEndpoint(pod, spec)
      : {
          metadata: { name: endpointName(spec), labels: labelsOf(this.#config) },
          spec: { ...spec, profiles: [await this.#ensureProfile()] },
        };
    const endpoints = resource(this.#api, workloadEndpoints, this.#namespace);
    await endpoints
      .create(endpoint)
      .catch((error: unknown) =>
        isAlreadyExists(error) ? endpoints.update(endpoint) : Promise.reject(error),
      );
  }

  /** Idempotent. */
  async remove(): Promise<void> {
    const found = await this.find();
    if (!found) return;
    const { name = "", resourceVersion } = found.metadata;
    await resource(this.#api, workloadEndpoints, this.#namespace).delete(name, {
      preconditions: { resourceVersion },
    });
  }

  /** A network's profile lets its containers reach each other. Returns its name. */
  async #ensureProfile(): Promise<string> {
    const name = this.#config.name ?? "";
    const fromNetwork = { ingress: [{ action: "Allow", source: { selector: `has(${name})` } }] };
    const spec = {
      ...allowAll,
      ...(this.#ids.pod ? {} : fromNetwork),
      labelsToApply: { [name]: "" },
    };
    await this.#api.create(profiles, { metadata: { name }, spec }).catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
    });
    return name;
  }
}
