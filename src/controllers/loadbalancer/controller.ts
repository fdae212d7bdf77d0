// Allocates addresses to LoadBalancer Services, and records them as IPAddress objects. kube-proxy
// handles their traffic.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { isAlreadyExists, isConflict } from "../../api/status.ts";
import { ipAddresses, keyOf, services, splitKey } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { Expectations } from "../framework/expectations.ts";
import type { ExternallyManagedServices } from "../framework/settings.ts";
import { create, event, patch, remove } from "../framework/write.ts";
import { hasAddress, planAddresses } from "./core.ts";

const MANAGED_BY = "ipaddress.kubernetes.io/managed-by";
const MANAGER = "load-balancer.kubun.dev";
const INDEX = "load-balancer";

/** The key of the Service that this controller allocated the address to. */
function ownerServiceKey({ metadata, spec }: networking.IPAddress): string | undefined {
  const { namespace, name } = spec?.parentRef ?? {};
  return metadata.labels?.[MANAGED_BY] === MANAGER ? `${namespace}/${name}` : undefined;
}

function addressFor(key: string, ip: string): networking.IPAddress {
  const { namespace, name } = splitKey(key);
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "IPAddress",
    metadata: {
      name: ip,
      labels: {
        "ipaddress.kubernetes.io/ip-family": ip.includes(":") ? "IPv6" : "IPv4",
        [MANAGED_BY]: MANAGER,
      },
    },
    spec: { parentRef: { group: "", resource: "services", namespace, name } },
  };
}

/**
 * @param ranges Comma-separated CIDRs, at most one per IP family.
 * @param nodeIp A node address that Services also share, or "" for none.
 */
export function loadBalancerController(
  ctx: ControllerContext,
  ranges: string,
  nodeIp = "",
  externallyManaged?: ExternallyManagedServices,
  seed?: number,
): Controller {
  const networks = ranges.split(",").map((text) => parseNetwork(text.trim()));
  const sink = ctx.events("service-controller");
  const all = ctx.informers.for(services);
  const addresses = ctx.informers.for(ipAddresses).addIndex(INDEX, (a) => {
    const owner = ownerServiceKey(a);
    return owner ? [owner] : [];
  });

  const loadBalancers = () => all.lister.list().filter(({ spec }) => spec?.type === "LoadBalancer");

  const expectations = new Expectations(ctx.clock);
  const allocate = async (key: string, ip: string) =>
    expectations.expectWrite(
      INDEX,
      (await execute(ctx.transport, sink, create(ipAddresses, addressFor(key, ip))))!,
    );

  /** The last warning of each Service, so that it is recorded once. */
  const warnings = new Map<string, string>();

  const reconcile = async (key: string): Promise<void> => {
    const service = all.lister.get(key);
    const allocated = addresses.lister.byIndex(INDEX, key);
    const pendingOwners = new Map(
      expectations
        .pendingWrites(INDEX, addresses)
        .map((a) => [a.metadata.name!, ownerServiceKey(a as networking.IPAddress)]),
    );
    const pendingIps = [...pendingOwners].flatMap(([ip, owner]) => (owner === key ? [ip] : []));
    const isTaken = (ip: string) => pendingOwners.has(ip) || addresses.lister.get(ip) !== undefined;
    const sharedNodeIp = nodeIp
      ? {
          ip: nodeIp,
          otherServices: loadBalancers().filter(
            (other) => other !== service && hasAddress(other, nodeIp),
          ),
        }
      : undefined;
    const isExternallyManaged = service && externallyManaged?.has(service);
    const next = planAddresses({
      service,
      allocated: [...allocated.map((a) => a.metadata.name!), ...pendingIps],
      isTaken,
      isExternallyManaged,
      networks,
      seed,
      sharedNodeIp,
    });
    for (const ip of next.toAllocate) await allocate(key, ip);
    if (service && next.ingress) {
      const { ingress } = next;
      // The precondition keeps this patch from overwriting an address that another load balancer
      // controller has just written.
      const precondition = externallyManaged && {
        metadata: { resourceVersion: service.metadata.resourceVersion },
      };
      await execute(
        ctx.transport,
        sink,
        patch(
          services,
          service,
          "merge",
          { ...precondition, status: { loadBalancer: { ingress } } },
          "status",
        ),
      );
      if (ingress.length > 0)
        await execute(
          ctx.transport,
          sink,
          event(services, service, "Normal", "EnsuredLoadBalancer", "Ensured load balancer"),
        );
    }
    if (service && next.warning && next.warning !== warnings.get(key))
      await execute(
        ctx.transport,
        sink,
        event(services, service, "Warning", "LoadBalancerIPIgnored", next.warning),
      );
    if (next.warning) warnings.set(key, next.warning);
    else warnings.delete(key);
    for (const address of allocated)
      if (next.toRelease.includes(address.metadata.name!))
        await execute(ctx.transport, sink, remove(ipAddresses, address));
  };

  /** Services that could not get an address. */
  const waiting = new Set<string>();
  const queue = new WorkQueue(
    "service",
    async (key) => {
      try {
        await reconcile(key);
        waiting.delete(key);
        return;
      } catch (error) {
        // The API server has just allocated the address as a cluster IP, or the Service has
        // changed.
        if (isAlreadyExists(error) || isConflict(error)) return { requeueAfter: 50 };
        waiting.add(key);
        const service = all.lister.get(key);
        const message = `Error syncing load balancer: ${(error as Error).message}`;
        if (service)
          await execute(
            ctx.transport,
            sink,
            event(services, service, "Warning", "SyncLoadBalancerFailed", message),
          );
        throw error;
      }
    },
    // With one worker, each sync sees all earlier allocations.
    queueOptions(ctx, 1),
  );
  const enqueue = (...versions: coreV1.Service[]) => {
    queue.add(keyOf(versions[0]!));
    // The Service may have claimed or released a port on the shared node IP, which affects all
    // LoadBalancer Services.
    if (nodeIp && versions.some((service) => hasAddress(service, nodeIp)))
      for (const other of loadBalancers()) queue.add(keyOf(other));
  };
  all.on({ add: (s) => enqueue(s), update: enqueue, delete: (s) => enqueue(s) });
  addresses.on({
    // The Service may have been deleted while the controller was down.
    add: (a) => {
      const owner = ownerServiceKey(a);
      if (owner) queue.add(owner);
    },
    delete: (a) => {
      const owner = ownerServiceKey(a);
      if (owner) queue.add(owner);
      for (const key of waiting) queue.add(key);
    },
  });
  const enqueueAll = () => {
    for (const service of loadBalancers()) queue.add(keyOf(service));
  };
  return {
    start: () =>
      externallyManaged
        ? void externallyManaged.start(enqueueAll).then(() => queue.start())
        : queue.start(),
    stop: () => queue.stop().then(() => externallyManaged?.stop()),
  };
}
