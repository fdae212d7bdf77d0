// The ResourceClaim that stands for a pod's extended resources, on a node where no device plugin
// provides them.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { toValue } from "../../api/quantity.ts";
import {
  deviceClassForResource,
  EXTENDED_RESOURCE_CLAIM_ANNOTATION,
  isDraExtendedResourceName,
} from "../../api/rules/extended-resources.ts";
import { nameWithSuffix } from "../../api/rules/generated-names.ts";
import { initAndRegularContainers, isSidecar } from "../../api/rules/pods.ts";
import { podRequests } from "../../api/rules/resources.ts";
import type { NodeState, Refused } from "../framework/plugin.ts";

/** Maps the name of each extended resource to the DeviceClass that provides it. */
export type DeviceClassByResource = ReadonlyMap<string, string>;

export interface ExtendedClaim {
  /** The claim has a placeholder name and UID until it is created. */
  claim: resource.ResourceClaim;
  mappings: core.ContainerExtendedResourceRequest[];
}

/** The resources that the pod requests and a DeviceClass provides. */
export function draExtendedResources(
  pod: core.Pod,
  classes: readonly resource.DeviceClass[],
): DeviceClassByResource {
  const classByResource = new Map<string, string>();
  for (const { resources } of initAndRegularContainers(pod.spec))
    for (const [name, amount] of Object.entries(resources?.requests ?? {})) {
      const className =
        isDraExtendedResourceName(name) && toValue(amount) > 0
          ? deviceClassForResource(name, classes)
          : undefined;
      if (className) classByResource.set(name, className);
    }
  return classByResource;
}

const allocatable = ({ status }: core.Node, name: string): number =>
  toValue(status?.allocatable?.[name] ?? "0");

/** The resources that DRA provides on this node, because no device plugin does. */
export const draResourcesOnNode = (
  node: core.Node,
  classByResource: DeviceClassByResource,
): DeviceClassByResource =>
  new Map([...classByResource].filter(([name]) => allocatable(node, name) === 0));

/** Rejects a node if its device plugin provides one of the resources, but has too few left. */
export function checkDevicePluginCapacity(
  nodeState: NodeState,
  pod: core.Pod,
  classByResource: DeviceClassByResource,
): Refused | undefined {
  const requested = (name: string): number =>
    [pod, ...nodeState.pods].reduce((sum, { spec }) => sum + (podRequests(spec).get(name) ?? 0), 0);
  const name = [...classByResource.keys()].find(
    (name) =>
      allocatable(nodeState.node, name) > 0 && requested(name) > allocatable(nodeState.node, name),
  );
  if (!name) return undefined;
  return {
    reason: `Insufficient ${name}`,
    resolvable: podRequests(pod.spec).get(name)! <= allocatable(nodeState.node, name),
  };
}

export const isExtendedClaimOf = ({ metadata }: resource.ResourceClaim, pod: core.Pod): boolean =>
  metadata.annotations?.[EXTENDED_RESOURCE_CLAIM_ANNOTATION] === "true" &&
  !!metadata.ownerReferences?.some((o) => o.controller && o.uid === pod.metadata.uid);

interface Request {
  name: string;
  count: number;
}

/**
 * Each long-running container gets devices of its own. An init container reuses the devices of the
 * containers that start after it. If init containers need more devices, they share one additional
 * request, sized for the largest shortfall.
 */
function requestsFor(
  pod: core.Pod,
  resourceName: string,
): { requests: Request[]; mappings: core.ContainerExtendedResourceRequest[] } {
  const initCount = pod.spec.initContainers?.length ?? 0;
  const requesting = initAndRegularContainers(pod.spec).flatMap((container, index) => {
    const { requests = {} } = container.resources ?? {};
    const name = `container-${index}-request-${Object.keys(requests).sort().indexOf(resourceName)}`;
    const count = toValue(requests[resourceName] ?? "0");
    return count > 0
      ? [
          {
            containerName: container.name,
            index,
            name,
            count,
            isInit: index < initCount && !isSidecar(container),
          },
        ]
      : [];
  });
  const longRunning = requesting.filter(({ isInit }) => !isInit);
  const inits = requesting
    .filter(({ isInit }) => isInit)
    .map((init) => {
      let { count } = init;
      const borrowed: string[] = [];
      for (const later of longRunning) {
        if (later.index < init.index || count <= 0) continue;
        count -= later.count;
        borrowed.push(later.name);
      }
      return { ...init, count, borrowed };
    });
  const [extra] = inits.filter(({ count }) => count > 0).sort((a, b) => b.count - a.count);
  const uses = [
    ...longRunning.map(({ containerName, name }) => ({ containerName, names: [name] })),
    ...inits.map(({ containerName, borrowed, count }) => ({
      containerName,
      names: count > 0 ? [...borrowed, extra!.name] : borrowed,
    })),
  ];
  return {
    requests: extra ? [extra, ...longRunning] : longRunning,
    mappings: uses.flatMap(({ containerName, names }) =>
      names.map((requestName) => ({ containerName, resourceName, requestName })),
    ),
  };
}

export function extendedClaim(
  pod: core.Pod,
  classByResource: DeviceClassByResource,
): ExtendedClaim {
  const { namespace, name = "", uid = "" } = pod.metadata;
  const parts = [...classByResource.keys()].sort().map((resourceName) => ({
    deviceClassName: classByResource.get(resourceName)!,
    ...requestsFor(pod, resourceName),
  }));
  const requests = parts.flatMap(({ deviceClassName, requests }) =>
    requests.map(
      ({ name, count }): resource.DeviceRequest => ({
        name,
        exactly: { deviceClassName, allocationMode: "ExactCount", count },
      }),
    ),
  );
  const metadata = {
    namespace,
    name: "<extended-resources>",
    uid: `${uid} extended`,
    generateName: nameWithSuffix(name, "-extended-resources-"),
    annotations: { [EXTENDED_RESOURCE_CLAIM_ANNOTATION]: "true" },
    ownerReferences: [{ apiVersion: "v1", kind: "Pod", name, uid, controller: true }],
  };
  return {
    claim: {
      metadata,
      spec: { devices: { requests: requests.sort((a, b) => (a.name < b.name ? -1 : 1)) } },
    },
    mappings: parts.flatMap(({ mappings }) => mappings),
  };
}
