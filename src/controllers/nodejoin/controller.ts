// Approves the certificates of nodes that join a kubun cluster, and removes the nodes that leave
// it.

import type * as certificates from "../../api/gen/certificates/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import {
  API_NAMES_KEY,
  LEAVING_ANNOTATION,
  NODE_REQUEST_LABEL,
  removedNodesConfigMap,
  settingsConfigMap,
} from "../../api/rules/node-join.ts";
import { ignoreNotFound } from "../../api/status.ts";
import {
  certificateSigningRequests,
  configMaps,
  endpoints,
  keyOf,
  nodes,
  resource,
  serviceCidrs,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { parseCsr } from "../../platform/crypto/certificate-request.ts";
import { pemOf } from "../certificates/core.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { type ClusterState, classifyNodeCsr, denialReason } from "./core.ts";
import { readmitNode, removeNode } from "./removal.ts";

const isPending = ({ metadata, status }: certificates.CertificateSigningRequest): boolean =>
  metadata.labels?.[NODE_REQUEST_LABEL] !== undefined && !status?.conditions?.length;

const isLeaving = ({ metadata }: core.Node): boolean =>
  metadata.annotations?.[LEAVING_ANNOTATION] !== undefined;

export function nodeJoinController(
  ctx: ControllerContext,
  { clusterCidr }: ManagerSettings,
): Controller {
  const { transport } = ctx;
  const sink = ctx.events("kubun-node-join");
  const requests = ctx.informers.for(certificateSigningRequests);
  const allNodes = ctx.informers.for(nodes);

  async function readClusterState(name: string): Promise<ClusterState> {
    const systemConfigMaps = resource(transport, configMaps, settingsConfigMap.namespace);
    const [node, settings, removedNodes, api, services] = await Promise.all([
      // Bypass the cache, so that a join token cannot be used to get a certificate for a node that
      // has just registered.
      name && resource(transport, nodes).get(name).catch(ignoreNotFound),
      systemConfigMaps.get(settingsConfigMap.name),
      systemConfigMaps.get(removedNodesConfigMap.name).catch(ignoreNotFound),
      resource(transport, endpoints, "default").get("kubernetes").catch(ignoreNotFound),
      resource(transport, serviceCidrs).list(),
    ]);
    const servers = (api?.subsets ?? []).flatMap(({ addresses = [] }) =>
      addresses.map(({ ip }) => ip),
    );
    return {
      nodes: [
        ...allNodes.lister.list().filter(({ metadata }) => metadata.name !== name),
        ...(node ? [node] : []),
      ],
      removedNodes: Object.keys(removedNodes?.data ?? {}),
      apiNames: [...(settings.data?.[API_NAMES_KEY]?.split(",") ?? []), ...servers],
      clusterCidrs: [
        ...clusterCidr.split(","),
        ...services.items.flatMap(({ spec }) => spec.cidrs ?? []),
      ],
    };
  }

  async function approveOrDeny(key: string): Promise<void> {
    const request = requests.lister.get(key);
    if (!request || !isPending(request)) return;
    const csr = parseCsr(pemOf(request));
    const csrType = classifyNodeCsr(request.spec, csr);
    if (!csrType) return;
    const state = await readClusterState(csrType.node);
    const denial = denialReason(csrType, request.spec, csr, state);
    if (denial === undefined && state.removedNodes.includes(csrType.node))
      await readmitNode(transport, csrType.node, ctx.clock.now());
    const condition = denial
      ? { type: "Denied", reason: "KubunNodeDenied", message: denial }
      : {
          type: "Approved",
          reason: "KubunNodeApproved",
          message: `Auto approving the ${csrType.kind} certificate of ${csrType.node}.`,
        };
    const object = { ...request, status: { conditions: [{ ...condition, status: "True" }] } };
    await execute(transport, sink, {
      op: "update",
      collection: certificateSigningRequests,
      object,
      subresource: "approval",
    });
  }

  async function remove(name: string): Promise<void> {
    const node = await resource(transport, nodes).get(name).catch(ignoreNotFound);
    if (node && isLeaving(node)) await removeNode(transport, name);
  }

  const approvals = new WorkQueue("kubun_node_approval", approveOrDeny, queueOptions(ctx, 4));
  const removals = new WorkQueue("kubun_node_removal", remove, queueOptions(ctx, 1));
  const onRequest = (request: certificates.CertificateSigningRequest) =>
    void (isPending(request) && approvals.add(keyOf(request)));
  const onNode = (node: core.Node) => void (isLeaving(node) && removals.add(keyOf(node)));
  requests.on({ add: onRequest, update: (_, request) => onRequest(request) });
  allNodes.on({ add: onNode, update: (_, node) => onNode(node) });
  return {
    start() {
      approvals.start();
      removals.start();
    },
    stop: async () => void (await Promise.all([approvals.stop(), removals.stop()])),
  };
}
