// Approves the certificates of nodes that join a kubun cluster, and removes the nodes that leave it.
import type * as certificates from "../../api/gen/certificates/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { API_NAMES_KEY, LEAVING, NODE_REQUEST_LABEL, removedNodesConfigMap, settingsConfigMap } from "../../api/rules/node-join.ts";
import { certificateSigningRequests, configMaps, endpoints, keyOf, nodes, resource, serviceCidrs } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { readRequest } from "../../platform/crypto/certificate-request.ts";
import { pemOf } from "../certificates/core.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { type ClusterFacts, denialReason, purposeOf } from "./core.ts";
import { ignoreMissing, readmitNode, removeNode } from "./removal.ts";

const isPending = ({ metadata, status }: certificates.CertificateSigningRequest): boolean =>
  metadata.labels?.[NODE_REQUEST_LABEL] !== undefined && !status?.conditions?.length;

const isLeaving = ({ metadata }: core.Node): boolean => metadata.annotations?.[LEAVING] !== undefined;

export function nodeJoinController(ctx: ControllerContext, { clusterCidr }: ManagerSettings): Controller {
  const { transport } = ctx;
  const sink = ctx.events("kubun-node-join");
  const requests = ctx.informers.for(certificateSigningRequests);
  const allNodes = ctx.informers.for(nodes);

  async function factsAbout(name: string): Promise<ClusterFacts> {
    const systemConfigMaps = resource(transport, configMaps, settingsConfigMap.namespace);
    const [node, settings, departed, api, services] = await Promise.all([
      // Bypass the cache, so that a join token cannot be used to get a certificate for a node that has just registered.
      name && resource(transport, nodes).get(name).catch(ignoreMissing),
      systemConfigMaps.get(settingsConfigMap.name),
      systemConfigMaps.get(removedNodesConfigMap.name).catch(ignoreMissing),
      resource(transport, endpoints, "default").get("kubernetes").catch(ignoreMissing),
      resource(transport, serviceCidrs).list(),
    ]);
    const servers = (api?.subsets ?? []).flatMap(({ addresses = [] }) => addresses.map(({ ip }) => ip));
    return {
      nodes: [...allNodes.lister.list().filter(({ metadata }) => metadata.name !== name), ...(node ? [node] : [])],
      departed: Object.keys(departed?.data ?? {}),
      apiNames: [...(settings.data?.[API_NAMES_KEY]?.split(",") ?? []), ...servers],
      networks: [...clusterCidr.split(","), ...services.items.flatMap(({ spec }) => spec.cidrs ?? [])],
    };
  }

  async function decide(key: string): Promise<void> {
    const request = requests.lister.get(key);
    if (!request || !isPending(request)) return;
    const csr = readRequest(pemOf(request));
    const purpose = purposeOf(request.spec, csr);
    if (!purpose) return;
    const facts = await factsAbout(purpose.node);
    const denial = denialReason(purpose, request.spec, csr, facts);
    if (denial === undefined && facts.departed.includes(purpose.node)) await readmitNode(transport, purpose.node, ctx.clock.now());
    const condition = denial
      ? { type: "Denied", reason: "KubunNodeDenied", message: denial }
      : { type: "Approved", reason: "KubunNodeApproved", message: `Auto approving the ${purpose.kind} certificate of ${purpose.node}.` };
    const object = { ...request, status: { conditions: [{ ...condition, status: "True" }] } };
    await execute(transport, sink, { op: "update", of: certificateSigningRequests, object, subresource: "approval" });
  }

  async function remove(name: string): Promise<void> {
    const node = await resource(transport, nodes).get(name).catch(ignoreMissing);
    if (node && isLeaving(node)) await removeNode(transport, name);
  }

  const approvals = new WorkQueue("kubun_node_approval", decide, queueOptions(ctx, 4));
  const removals = new WorkQueue("kubun_node_removal", remove, queueOptions(ctx, 1));
  const onRequest = (request: certificates.CertificateSigningRequest) => void (isPending(request) && approvals.add(keyOf(request)));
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
