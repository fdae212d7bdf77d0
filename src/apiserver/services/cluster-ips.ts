// Allocates cluster IPs. Each is an IPAddress object that is written and deleted in the Service's
// transaction, so concurrent API servers neither duplicate nor leak addresses.

import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  contains,
  isSubnetOf,
  type Network,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { clusterIpLabel, isClusterIp } from "../../api/rules/ip-addresses.ts";
import { clusterIPsOf } from "../../api/rules/services.ts";
import { timestamp } from "../../api/rules/time.ts";
import { type FieldError, internalError, invalid } from "../../api/status.ts";
import { randomUUID } from "../../platform/uuid.ts";
import type { Resources } from "../registry/registry.ts";
import type { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import type { Storage } from "../storage/storage.ts";
import { mergeTxnParts, type TxnPart } from "../storage/txn-part.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import { AllocationError, checkAddress, pickFreeAddress } from "./allocator.ts";
import type { WarnAboutService } from "./warnings.ts";

const DEFAULT_CIDR = "kubernetes";
/**
 * Milliseconds before an IPAddress without a Service counts as leaked. Other servers may write the
 * Service later.
 */
const LEAK_GRACE_PERIOD = 60_000;

type Spec = core.ServiceSpec;

const needsAddress = (spec: Spec): boolean =>
  spec.type !== "ExternalName" && spec.clusterIP !== "None";

export function throwInvalidField(
  service: KubeObject,
  field: string,
  value: unknown,
  why: string,
): never {
  const error: FieldError = {
    reason: "FieldValueInvalid",
    field,
    message: `Invalid value: ${JSON.stringify(value)}: ${why}`,
  };
  throw invalid({ kind: "Service" }, service.metadata.name ?? "", [error]);
}

/**
 * A ServiceCIDR without a Ready condition counts as ready, since controllers may not be running.
 */
const isServing = ({ metadata, spec, status }: networking.ServiceCIDR): boolean =>
  !metadata.deletionTimestamp &&
  !!spec?.cidrs?.length &&
  (status?.conditions ?? []).every((c) => c.type !== "Ready" || c.status === "True");

/** The CIDR that contains an address, or else all CIDRs, for the error message. */
function rangeOf(networks: readonly Network[], ip: string): readonly Network[] {
  const address = parseAddress(ip);
  const found = address && networks.find((n) => contains(n, address));
  return found ? [found] : networks;
}

/** Picks a free address from the first CIDR that has one. */
function firstFree(networks: readonly Network[], isTaken: (ip: string) => boolean): string {
  let full: unknown;
  for (const network of networks) {
    try {
      return pickFreeAddress(network, isTaken);
    } catch (error) {
      if (!(error instanceof AllocationError)) throw error;
      full ??= error;
    }
  }
  throw full;
}

interface ParentRef {
  group?: string;
  resource?: string;
  namespace?: string;
  name?: string;
}

const parentOf = (address: Entry): ParentRef =>
  (address.object as { spec?: { parentRef?: ParentRef } }).spec?.parentRef ?? {};
const isManagedByAllocator = (address: Entry): boolean => isClusterIp(address.object);
/** Whether an address is held for a Service. */
const isAllocatedTo = (address: Entry, service: KubeObject): boolean => {
  const { resource, namespace, name } = parentOf(address);
  return (
    isManagedByAllocator(address) &&
    resource === "services" &&
    namespace === service.metadata.namespace &&
    name === service.metadata.name
  );
};

export interface ClusterIpOptions {
  storage: Storage;
  resources: Resources;
  /** At most one CIDR per IP family, the primary first. */
  serviceCidrs: readonly Network[];
  warn: WarnAboutService;
  now(): number;
}

export class ClusterIps {
  readonly #options: ClusterIpOptions;
  /** Addresses of this process's in-flight writes. etcd resolves races with other servers. */
  readonly #inFlight = new Set<string>();

  constructor(options: ClusterIpOptions) {
    this.#options = options;
  }

  get #addresses(): WatchCache {
    return this.#options.resources.mustFind("networking.k8s.io", "v1", "ipaddresses").watchCache;
  }
  get #serviceCidrs(): WatchCache {
    return this.#options.resources.mustFind("networking.k8s.io", "v1", "servicecidrs").watchCache;
  }
  get #services(): WatchCache {
    return this.#options.resources.mustFind("", "v1", "services").watchCache;
  }

  /**
   * Assigns a Service's addresses. `txnPart` allocates them, and releases those that it no longer
   * uses.
   */
  async assign(
    service: core.Service,
    before: Spec | undefined,
  ): Promise<{ txnPart: TxnPart; clearInFlight: () => void }> {
    const reserved: string[] = [];
    const clearInFlight = () => {
      for (const ip of reserved.splice(0)) this.#inFlight.delete(ip);
    };
    try {
      const writes = await this.#assign(service, before, reserved);
      const kept = new Set(clusterIPsOf(service.spec));
      const dropped = clusterIPsOf(before).filter((ip) => !kept.has(ip));
      return {
        txnPart: mergeTxnParts([...writes, ...(await this.#buildDeletions(service, dropped))]),
        clearInFlight,
      };
    } catch (error) {
      clearInFlight();
      throw error;
    }
  }

  /** The operations that release a deleted Service's addresses. */
  async release(service: core.Service): Promise<TxnPart> {
    return mergeTxnParts(await this.#buildDeletions(service, clusterIPsOf(service.spec)));
  }

  async #assign(
    service: core.Service,
    before: Spec | undefined,
    reserved: string[],
  ): Promise<TxnPart[]> {
    const spec = service.spec;
    if (spec.type === "ExternalName") {
      for (const field of [
        "clusterIP",
        "clusterIPs",
        "ipFamilies",
        "ipFamilyPolicy",
        "internalTrafficPolicy",
      ] as const)
        delete spec[field];
      return [];
    }
    if (!needsAddress(spec)) {
      spec.clusterIP = "None";
      spec.clusterIPs = ["None"];
      return [];
    }
    const oldIps = new Set(clusterIPsOf(before));
    const requested = clusterIPsOf(spec);
    const assigned: string[] = [];
    const writes: TxnPart[] = [];
    for (const [i, family] of (spec.ipFamilies ?? []).entries()) {
      const requestedIp = requested[i];
      if (requestedIp && oldIps.has(requestedIp)) {
        assigned.push(requestedIp);
        continue;
      }
      const { ip, txnPart } = await this.#allocate(service, this.#networks(family), requestedIp);
      this.#inFlight.add(ip);
      reserved.push(ip);
      assigned.push(ip);
      writes.push(txnPart);
    }
    spec.clusterIPs = assigned;
    spec.clusterIP = assigned[0];
    return writes;
  }

  /**
   * The usable CIDRs of a family: the default, and any added ServiceCIDRs. A default that is being
   * deleted comes last, so that recreated Services leave it.
   */
  #networks(family: string): Network[] {
    const defaults = this.#options.serviceCidrs.filter((n) => n.family === family);
    const added = this.#serviceCidrs
      .all()
      .map(({ object }) => object as networking.ServiceCIDR)
      .flatMap((cidr) => (isServing(cidr) ? cidr.spec!.cidrs! : []))
      .map(parseNetwork)
      .filter((n) => n.family === family)
      .filter((n) => !defaults.some((o) => isSubnetOf(n, o)));
    const isLeaving = this.#serviceCidrs.get(DEFAULT_CIDR)?.object.metadata.deletionTimestamp;
    return isLeaving ? [...added, ...defaults] : [...defaults, ...added];
  }

  /** Builds the allocation of the requested address, or of a free one. */
  async #allocate(
    service: core.Service,
    networks: readonly Network[],
    requestedIp: string | undefined,
  ): Promise<{ ip: string; txnPart: TxnPart }> {
    const { storage } = this.#options;
    const watchCache = this.#addresses;
    try {
      const ip = requestedIp
        ? checkAddress(rangeOf(networks, requestedIp), requestedIp)
        : firstFree(networks, (x) => this.#inFlight.has(x) || watchCache.get(x) !== undefined);
      const existing = requestedIp ? await storage.get(watchCache, ip) : undefined;
      // A server allocated the address for this Service, but crashed before writing the Service.
      const orphan =
        existing !== undefined &&
        isAllocatedTo(existing, service) &&
        !this.#services.get(serviceKey(service));
      if (requestedIp && ((existing && !orphan) || this.#inFlight.has(ip)))
        throw new AllocationError("provided IP is already allocated");
      return {
        ip,
        txnPart: storage.txnPart(
          watchCache,
          ip,
          existing?.revision ?? 0,
          this.#addressObject(ip, service),
        ),
      };
    } catch (error) {
      if (!(error instanceof AllocationError)) throw error;
      if (!requestedIp) throw internalError(`failed to allocate a serviceIP: ${error.message}`);
      return throwInvalidField(
        service,
        "spec.clusterIPs",
        [requestedIp],
        `failed to allocate IP ${requestedIp}: ${error.message}`,
      );
    }
  }

  /** Builds deletions for those addresses that belong to the Service. */
  async #buildDeletions(service: KubeObject, ips: readonly string[]): Promise<TxnPart[]> {
    const { storage } = this.#options;
    const watchCache = this.#addresses;
    const found = await Promise.all(
      ips.map((ip) => watchCache.get(ip) ?? storage.get(watchCache, ip)),
    );
    return found.flatMap((address) =>
      address && isAllocatedTo(address, service)
        ? [storage.txnPart(watchCache, address.key, address.revision, undefined)]
        : [],
    );
  }

  #addressObject(ip: string, service: KubeObject): KubeObject {
    const family = parseAddress(ip)?.family ?? "IPv4";
    const { name, namespace } = service.metadata;
    return {
      kind: "IPAddress",
      apiVersion: "networking.k8s.io/v1",
      metadata: {
        name: ip,
        uid: randomUUID(),
        creationTimestamp: timestamp(this.#options.now()),
        labels: {
          "ipaddress.kubernetes.io/ip-family": family,
          ...clusterIpLabel,
        },
      },
      spec: { parentRef: { resource: "services", namespace, name } },
    } as KubeObject;
  }

  /**
   * Calls back when the IPAddress of a Service is deleted or taken from it, since another Service
   * could then get that address. Returns a function that unsubscribes.
   */
  onAddressLost(callback: () => void): () => void {
    return this.#addresses.listen(({ type, entry, before }) => {
      if (!before) return;
      const { namespace, name = "" } = parentOf(before);
      // The rest of the transaction, which may delete the Service too, is not yet in the cache.
      queueMicrotask(() => {
        const service = this.#services.get(objectKey(namespace, name))?.object as core.Service;
        if (!service || !clusterIPsOf(service.spec).includes(before.key)) return;
        if (type === "DELETED" || !isAllocatedTo(entry, service)) callback();
      });
    });
  }

  /**
   * Calls back when a Service is written without an IPAddress, as by an API server that allocates
   * from a bitmap. Returns a function that unsubscribes.
   */
  onAddressMissing(callback: () => void): () => void {
    return this.#services.listen(({ type, entry }) => {
      if (type === "DELETED") return;
      // The rest of the transaction, which has the IPAddress, is not yet in the cache.
      queueMicrotask(() => {
        const ips = clusterIPsOf((entry.object as core.Service).spec);
        if (ips.some((ip) => !this.#addresses.get(ip))) callback();
      });
    });
  }

  /** The Service of each address in use. Reports those that cannot be repaired. */
  async #holders(): Promise<Map<string, Entry>> {
    const { warn, serviceCidrs } = this.#options;
    const networks = this.#serviceCidrs
      .all()
      .flatMap(({ object }) => (object as networking.ServiceCIDR).spec?.cidrs ?? [])
      .map(parseNetwork)
      .concat(serviceCidrs);
    const holders = new Map<string, Entry>();
    for (const service of this.#services.all())
      for (const ip of clusterIPsOf((service.object as core.Service).spec)) {
        const address = parseAddress(ip);
        if (address && !networks.some((network) => contains(network, address))) {
          const message = `${describe(ip)} is not within any configured Service CIDR; please recreate service`;
          await warn(service.object, "ClusterIPOutOfRange", message);
        }
        const other = holders.get(ip);
        const allocated = this.#addresses.get(ip);
        const isOwner = !other || (allocated && isAllocatedTo(allocated, service.object));
        if (isOwner) holders.set(ip, service);
        if (!other) continue;
        const message = `${describe(ip)} was assigned to multiple services; please recreate service`;
        await warn((isOwner ? other : service).object, "ClusterIPAlreadyAllocated", message);
      }
    return holders;
  }

  /** Restores missing and changed IPAddress objects, and deletes leaked ones. */
  async repair(): Promise<void> {
    const { storage, now } = this.#options;
    const addresses = this.#addresses;
    const holders = await this.#holders();
    for (const [ip, service] of holders) {
      const address = addresses.get(ip);
      if (!address || !isAllocatedTo(address, service.object)) await this.#restore(service, ip);
    }
    for (const address of addresses.all()) {
      const isPastGrace =
        Date.parse(address.object.metadata.creationTimestamp ?? "") < now() - LEAK_GRACE_PERIOD;
      if (holders.has(address.key) || !isPastGrace || !isManagedByAllocator(address)) continue;
      await storage.update(addresses, address.key, (current) =>
        current?.revision === address.revision ? { delete: true } : { keep: true },
      );
    }
  }

  /** The write is conditional on the Service's revision, since it may be deleted concurrently. */
  async #restore(service: Entry, ip: string): Promise<void> {
    const { storage, warn } = this.#options;
    const { changed } = await storage.update(this.#addresses, ip, async (current) => {
      const latest = await storage.get(this.#services, service.key);
      const holds = latest && clusterIPsOf((latest.object as core.Service).spec).includes(ip);
      if (!holds || (current && isAllocatedTo(current, latest.object))) return { keep: true };
      const { compare } = storage.txnPart(this.#services, latest.key, latest.revision, undefined);
      return { put: this.#addressObject(ip, latest.object), txnPart: { compare, ops: [] } };
    });
    const message = `${describe(ip)} is not allocated; repairing`;
    if (changed) await warn(service.object, "ClusterIPNotAllocated", message);
  }
}

const describe = (ip: string): string => `Cluster IP [${parseAddress(ip)?.family}]: ${ip}`;

const serviceKey = (service: KubeObject): string =>
  objectKey(service.metadata.namespace, service.metadata.name!);
