// A node's pod CIDRs, which the node IPAM controller assigns to its Node object.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import { nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { waitFor } from "../../client/wait-for.ts";
import { bridgeName } from "../../network/bridge.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import { disconnectPods } from "../machine/bridge.ts";
import { procFile } from "../machine/sysctls.ts";
import { retryDuringElection } from "../model/election.ts";
import type { NodeSettings } from "../model/node-settings.ts";
import { withOfflineFallback } from "../model/offline.ts";
import { remedy } from "../model/remedy.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";

/** Milliseconds that the controller has to assign pod CIDRs, which includes a leader election. */
const ASSIGN_TIMEOUT = 60_000;

export const ATTACH_DETACH_ANNOTATION = "volumes.kubernetes.io/controller-managed-attach-detach";

export const podCidrsOf = ({ spec }: core.Node): readonly string[] =>
  spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []);

export interface Registration extends Pick<NodeSettings, "labels" | "taints"> {
  name: string;
  /** The pod CIDRs that the node's pods already use. */
  podCidrs?: readonly string[] | undefined;
}

/** Throws a StatusError if the Node exists. */
export function createNode(
  api: ApiTransport,
  { name, labels, taints, podCidrs }: Registration,
): Promise<core.Node> {
  const node = {
    metadata: { name, labels, annotations: { [ATTACH_DETACH_ANNOTATION]: "true" } },
    spec: { taints, podCIDR: podCidrs?.[0], podCIDRs: podCidrs },
  };
  return api.create<core.Node>(nodes, node);
}

/** @param reader a client with permission to list all Nodes */
export const isPodCidrFree = async (
  reader: ApiTransport,
  podCidrs: readonly string[],
): Promise<boolean> =>
  !(await resource(reader, nodes).list()).items
    .flatMap(podCidrsOf)
    .some((cidr) => podCidrs.includes(cidr));

/**
 * Whether the node can switch to a new pod CIDR automatically. Only a joined machine with a
 * built-in pod network can: `up` sets up static routes for the nodes that it starts, and a
 * third-party CNI plugin would keep using the old CIDR.
 */
export const canChangePodCidr = (host: Host, { cluster }: NodeSettings): boolean =>
  host.index === 0 && !host.podCidrs && cluster.network?.name !== "none";

/**
 * Creates the Node unless it exists, and returns its pod CIDRs. A Node that was deleted gets its
 * previous ones again, unless another Node has taken them.
 * @param reader a client with permission to list all Nodes
 */
export async function registerNode(
  api: ApiTransport,
  reader: ApiTransport,
  registration: Registration,
): Promise<readonly string[]> {
  const { name, podCidrs: previousCidrs } = registration;
  const node = await resource(api, nodes)
    .get(name)
    .catch(async (error: unknown) => {
      if (!isNotFound(error)) throw error;
      return createNode(api, {
        ...registration,
        podCidrs:
          previousCidrs && (await isPodCidrFree(reader, previousCidrs)) ? previousCidrs : undefined,
      });
    })
    .catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
      return resource(api, nodes).get(name);
    });
  const isAssigned = (node: core.Node) => podCidrsOf(node).length > 0;
  if (isAssigned(node)) return podCidrsOf(node);
  const assigned = await waitFor(api, nodes, name, isAssigned, { timeout: ASSIGN_TIMEOUT }).catch(
    (cause: unknown) => {
      throw new Error(
        `node ${name} got no pod CIDR: the controller manager is overloaded or down, or the cluster's --pod-cidr has none left (${remedy(`kubectl describe node ${name}`)})`,
        {
          cause,
        },
      );
    },
  );
  return podCidrsOf(assigned);
}

const fileOf = ({ dir }: Pick<Host, "dir">): string => join(dir, "pod-cidrs.json");

/** The pod CIDRs of the node's last start. */
export const storedPodCidrs = (home: Pick<Host, "dir">): readonly string[] | undefined =>
  readJson<string[]>(fileOf(home));

/** Registers the node. While the API server is down, it keeps the pod CIDRs of its last start. */
export async function obtainPodCidrs(
  { nodeName: name, kubelet, agent }: NodeCredentials,
  host: Host,
  settings: NodeSettings,
): Promise<readonly string[]> {
  const { labels, taints } = settings;
  const previousCidrs = storedPodCidrs(host);
  const podCidrs = await withOfflineFallback(
    retryDuringElection(() =>
      registerNode(kubelet, agent, { name, labels, taints, podCidrs: previousCidrs }),
    ),
    previousCidrs,
  );
  if (podCidrs.join() === previousCidrs?.join()) return podCidrs;
  if (previousCidrs && canChangePodCidr(host, settings)) await disconnectPods(host.id);
  else if (previousCidrs && existsSync(procFile(`net/ipv4/conf/${bridgeName(host.id)}`)))
    throw new Error(
      `node ${name} now has the pod CIDR ${podCidrs}, and its pods use ${previousCidrs}: run ${remedy("down")}, then start it again`,
    );
  writeDurable(fileOf(host), JSON.stringify(podCidrs));
  return podCidrs;
}
