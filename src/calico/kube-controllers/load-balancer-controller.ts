// Assigns addresses to LoadBalancer Services by executing the plan from load-balancers.ts. An
// address is allocated in IPAM before it is added to the Service's status, and released only after
// it is removed from the status. A crash therefore never leaves two Services with the same address.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type Address, formatAddress } from "../../api/rules/ip.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { referenceTo } from "../../client/events.ts";
import { keyOf, namespaces, services, splitKey } from "../../client/resources.ts";
import { ExponentialLimiter, WorkQueue } from "../../client/workqueue.ts";
import { type AllocationOwner, Ipam, LOAD_BALANCER } from "../ipam/mod.ts";
import { type IpamBlock, ipamBlocks, ipPools } from "../ipam/model/resources.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { assignmentContext } from "./claims.ts";
import type { Context } from "./context.ts";
import {
  type AddressRequest,
  handleOf,
  type LoadBalancerPlan,
  nextIngress,
  planLoadBalancer,
  serviceAllocationsIn,
} from "./load-balancers.ts";

const BY_SERVICE = "service";
/**
 * The queue key for releasing the blocks of deleted pools. It cannot collide with a Service's key,
 * which has a slash.
 */
const BLOCKS = "blocks";

/** Drops the allocations of the nodes' blocks, which change with every pod. */
const withoutPods = (block: IpamBlock): IpamBlock =>
  block.spec.affinity?.startsWith("host:")
    ? { ...block, spec: { ...block.spec, allocations: [], unallocated: [], attributes: [] } }
    : block;

/** Returns the controller's queue, which the caller starts once the informers have synced. */
export function loadBalancerController({ informers, events, clock, log }: Context): WorkQueue {
  const { transport } = informers;
  const ipam = new Ipam(transport, clock);
  const allServices = informers.for(services);
  const blocks = informers
    .for(ipamBlocks, { keep: withoutPods })
    .addIndex(BY_SERVICE, ({ spec }) => [
      ...new Set(serviceAllocationsIn(spec).map(({ service }) => service)),
    ]);
  /** Services that could not get an address. */
  const waiting = new Set<string>();

  const warn = (service: coreV1.Service, message: string): void =>
    events.event(referenceTo(service, services), "Warning", "SyncLoadBalancerFailed", message);

  const allocate = async (service: coreV1.Service, request: AddressRequest): Promise<Address> => {
    const { name = "", namespace = "" } = service.metadata;
    const attributes = {
      service: name,
      namespace,
      type: "LoadBalancer",
      timestamp: new Date(clock.now()).toISOString(),
    };
    const owner: AllocationOwner = {
      handle: handleOf(service),
      node: LOAD_BALANCER,
      use: "LoadBalancer",
      attributes,
    };
    if (!("address" in request)) return ipam.assign({ ...owner, ...request });
    await ipam.assignAddress(request.address, owner);
    return request.address;
  };

  const sync = async (service: coreV1.Service): Promise<void> => {
    const allocated = await ipam.addressesOf(handleOf(service));
    let plan: LoadBalancerPlan;
    try {
      plan = planLoadBalancer(service, allocated, assignmentContext(informers, service));
    } catch (error) {
      return warn(service, (error as Error).message);
    }
    if (plan.problem) warn(service, plan.problem);
    const results = await Promise.allSettled(
      plan.assign.map((request) => allocate(service, request)),
    );
    const addresses = [
      ...plan.keep,
      ...results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])),
    ];
    const released = allocated.filter(
      (address) => !plan.keep.map(formatAddress).includes(formatAddress(address)),
    );
    const ingress = nextIngress(service, plan.isManaged, addresses, released);
    if (ingress) {
      const target = { ...services, ...splitKey(keyOf(service)), subresource: "status" };
      await transport.update(target, {
        ...service,
        status: { ...service.status, loadBalancer: { ingress } },
      });
    }
    if (released.length > 0) await ipam.releaseHandle(handleOf(service), released);
    const failure = results.find((result) => result.status === "rejected");
    if (!failure) return;
    waiting.add(keyOf(service));
    warn(service, `Failed to assign an IP address: ${(failure.reason as Error).message}`);
    throw failure.reason;
  };

  const reconcile = async (key: string): Promise<void> => {
    if (key === BLOCKS) return ipam.releaseLoadBalancerBlocks();
    waiting.delete(key);
    const allocations = blocks.lister
      .byIndex(BY_SERVICE, key)
      .flatMap(({ spec }) => serviceAllocationsIn(spec).filter(({ service }) => service === key));
    if (allocations.length === 0 && allServices.lister.get(key)?.spec?.type !== "LoadBalancer")
      return;
    // Bypass the cache, so that a stale version cannot cause a release.
    const service = await transport
      .get<coreV1.Service>({ ...services, ...splitKey(key) })
      .catch(ignoreNotFound);
    // Release the addresses of a deleted Service, which may have been recreated with the same name.
    for (const { handle } of allocations)
      if (!service || handle !== handleOf(service)) await ipam.releaseHandle(handle);
    if (service) await sync(service);
  };

  // The backoff is long, because most failures last until a pool or a block changes, which queues
  // the Service anyway.
  const queue = new WorkQueue("load-balancers", reconcile, {
    clock,
    log,
    limiter: new ExponentialLimiter(1000, 300_000),
  });
  const queueService = (service: coreV1.Service): void => queue.add(keyOf(service));
  const queueAll = (namespace?: string): void => {
    for (const service of allServices.lister.list(namespace))
      if (service.spec?.type === "LoadBalancer") queueService(service);
  };
  const queueChangedServices = (
    before: IpamBlock | undefined,
    after: IpamBlock | undefined,
  ): void => {
    const [old, current] = [before, after].map(
      (block) =>
        new Set(block && serviceAllocationsIn(block.spec).map((h) => `${h.service} ${h.address}`)),
    );
    for (const entry of old!.symmetricDifference(current!)) queue.add(entry.split(" ")[0]!);
    if (old!.isSubsetOf(current!)) return;
    for (const key of [...waiting, BLOCKS]) queue.add(key);
  };
  const changed = (): void => {
    queueAll();
    queue.add(BLOCKS);
  };
  allServices.on({ add: queueService, update: queueService, delete: queueService });
  blocks.on({
    add: (block) => queueChangedServices(undefined, block),
    update: queueChangedServices,
    delete: (block) => queueChangedServices(block, undefined),
  });
  informers.for(ipPools).on({ add: changed, update: changed, delete: changed });
  informers
    .for(kubeControllersConfigurations)
    .on({ add: changed, update: changed, delete: changed });
  informers.for(namespaces).on({
    add: ({ metadata }) => queueAll(metadata.name),
    update: ({ metadata }) => queueAll(metadata.name),
  });
  return queue;
}
