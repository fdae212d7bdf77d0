// Reconciles each node's automatic host endpoints with the plan from host-endpoints.ts.
import { isAlreadyExists } from "../../api/status.ts";
import { referenceTo } from "../../client/events.ts";
import { nodes, resource } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import type { CalicoHostEndpoint } from "../felix/convert/calico.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { type Context, hostEndpoints } from "./context.ts";
import { isAutomatic, planHostEndpoints } from "./host-endpoints.ts";

const BY_NODE = "node";

/**
 * Returns the controller's queue of node names, which the caller starts once the informers have
 * synced.
 */
export function hostEndpointController({
  informers,
  events,
  clock,
  log,
  autoHostEndpoints,
}: Context): WorkQueue {
  const api = resource(informers.transport, hostEndpoints);
  const configurations = informers.for(kubeControllersConfigurations);
  const allNodes = informers.for(nodes);
  const endpoints = informers
    .for(hostEndpoints)
    .addIndex(BY_NODE, (endpoint) => (isAutomatic(endpoint) ? [endpoint.spec.node] : []));

  const create = async (endpoint: CalicoHostEndpoint): Promise<void> => {
    const name = endpoint.metadata.name!;
    if (endpoints.lister.get(name))
      throw new Error(
        `HostEndpoint ${name} exists, and is not an automatic host endpoint of this node`,
      );
    // Ignore AlreadyExists: the cache may lack an endpoint that the previous reconcile created. Its
    // add event requeues the node.
    await api
      .create(endpoint)
      .catch((error: unknown) => (isAlreadyExists(error) ? undefined : Promise.reject(error)));
  };

  const reconcile = async (node: string): Promise<void> => {
    const configuration = configurations.lister.get("default");
    const settings = autoHostEndpoints
      ? { autoCreate: autoHostEndpoints }
      : configuration?.spec?.controllers?.node?.hostEndpoint;
    const plan = planHostEndpoints(
      allNodes.lister.get(node),
      settings ?? {},
      endpoints.lister.byIndex(BY_NODE, node),
    );
    for (const problem of plan.problems)
      events.event(
        referenceTo(configuration!, kubeControllersConfigurations),
        "Warning",
        "InvalidTemplate",
        problem,
      );
    const writes = await Promise.allSettled([
      ...plan.create.map(create),
      ...plan.update.map((endpoint) => api.update(endpoint)),
    ]);
    // Stop if a write failed, so that old endpoints are deleted only after their replacements
    // exist.
    for (const write of writes) if (write.status === "rejected") throw write.reason;
    for (const { metadata } of plan.remove)
      await api.delete(metadata.name!, { preconditions: { uid: metadata.uid } });
  };

  const queue = new WorkQueue("host-endpoints", reconcile, { clock, log });
  const queueAll = (): void => {
    for (const { metadata } of allNodes.lister.list()) queue.add(metadata.name!);
  };
  const queueNodes = (...versions: CalicoHostEndpoint[]): void => {
    for (const { spec } of versions) if (spec?.node) queue.add(spec.node);
  };
  configurations.on({ add: queueAll, update: queueAll, delete: queueAll });
  allNodes.on({
    add: ({ metadata }) => queue.add(metadata.name!),
    update: ({ metadata }) => queue.add(metadata.name!),
    delete: ({ metadata }) => queue.add(metadata.name!),
  });
  endpoints.on({
    add: (endpoint) => queueNodes(endpoint),
    update: queueNodes,
    delete: (endpoint) => queueNodes(endpoint),
  });
  return queue;
}
