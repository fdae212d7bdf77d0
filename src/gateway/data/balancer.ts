// Chooses among the endpoints of Services, and keeps the connections to them.

import { createHash } from "node:crypto";
import { isIP } from "node:net";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { usablePort } from "../../api/rules/endpoint-slices.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { Maglev, tableSize } from "../../network/maglev/maglev.ts";
import type { OpenTcp } from "../../platform/runtime/verified-socket.ts";
import { Origin, type OriginOptions } from "../../rpc/proxy/origin.ts";
import type { Backend } from "../model/table.ts";
import { type Resolver, resolveNonLocalAddress, systemResolver } from "./external.ts";

const CONNECT_TIMEOUT = 5000;
const MAX_IDLE = 1024;
const MAX_EXTERNAL_POOLS = 1000;
/** Milliseconds for which an endpoint is skipped after it refused a connection. */
const EJECTION_TIME = 1000;
/** Resizing the Maglev table remaps every client, so all but the largest Services use this size. */
const AFFINITY_SLOTS = 4093;

/**
 * The ready endpoints or, as in kube-proxy, those that still serve while terminating if none is
 * ready.
 */
export function endpointsOf(
  slices: readonly discovery.EndpointSlice[],
  { port: name, family }: Backend,
): { host: string; port: number }[] {
  const all = slices.flatMap((slice) => {
    const { addressType, endpoints } = slice;
    const port = usablePort(slice, name);
    if (!port || addressType === "FQDN") return [];
    return (endpoints ?? []).map(({ addresses, conditions }) => ({
      host: addresses[0]!,
      port,
      addressType,
      ...conditions,
    }));
  });
  const ready = all.filter((endpoint) => endpoint.ready !== false);
  const usable =
    ready.length > 0 ? ready : all.filter(({ serving, terminating }) => serving && terminating);
  // A dual-stack pod is in a slice of each family.
  const preferred = usable.filter(({ addressType }) => addressType === family);
  return (preferred.length > 0 ? preferred : usable).map(({ host, port }) => ({ host, port }));
}

let maglev: Maglev | undefined;

const ids = new WeakMap<Origin, string>();

/** Returns the opaque ID that identifies an endpoint in a session affinity cookie. */
export function endpointIdOf(origin: Origin): string {
  return ids.getOrInsertComputed(origin, () =>
    createHash("sha256").update(origin.address).digest("hex").slice(0, 32),
  );
}

/** The endpoints behind one Service port, with their connections. */
export class Pool {
  readonly #backend: Backend;
  readonly #openTcp: OpenTcp | undefined;
  /** Sorted by address. */
  #origins: readonly Origin[] = [];
  #slots: Int32Array | undefined;
  #next = 0;

  constructor(backend: Backend, openTcp?: OpenTcp) {
    this.#backend = backend;
    this.#openTcp = openTcp;
  }

  get isEmpty(): boolean {
    return this.#origins.length === 0;
  }

  /** Makes a server outside the cluster the only endpoint. */
  useExternal({ host, port }: NonNullable<Backend["external"]>, resolve: Resolver): void {
    const options = this.#originOptions(isIP(host) ? undefined : host);
    this.#origins = [
      new Origin(host, port, {
        ...options,
        resolve: (failures) => resolveNonLocalAddress(resolve, host, failures),
      }),
    ];
  }

  #originOptions(serverName?: string): OriginOptions {
    const { protocol, connectTimeout = CONNECT_TIMEOUT } = this.#backend;
    // The certificate is not verified, as in other controllers, because no setting gives the
    // backend's CA or name.
    const tls =
      protocol === "https" || protocol === "h2"
        ? { insecureSkipVerify: true, serverName }
        : undefined;
    return { tls, connectTimeout, maxIdle: MAX_IDLE, openTcp: this.#openTcp };
  }

  /** In-flight requests to a removed endpoint are allowed to finish. */
  update(slices: readonly discovery.EndpointSlice[]): void {
    const before = new Map(this.#origins.map((origin) => [origin.address, origin]));
    const after = new Map<string, Origin>();
    for (const { host, port } of endpointsOf(slices, this.#backend)) {
      const origin = new Origin(host, port, this.#originOptions());
      after.set(origin.address, before.get(origin.address) ?? origin);
    }
    for (const [address, origin] of before) if (!after.has(address)) origin.drain();
    this.#origins = [...after.keys()].sort().map((address) => after.get(address)!);
    this.#slots = undefined;
  }

  /** Finds an endpoint by its ID from `endpointIdOf`. */
  findById(id: string): Origin | undefined {
    return this.#origins.find((origin) => endpointIdOf(origin) === id);
  }

  /**
   * Picks by consistent hashing of a key, or round-robin without one.
   * @param failed an endpoint to avoid, unless it is the only one
   */
  pick(key: string | undefined, failed: Origin | undefined): Origin | undefined {
    const origins = this.#origins;
    if (origins.length <= 1) return origins[0];
    const first = key === undefined ? this.#next++ : this.#affinityIndex(key);
    let fallback: Origin | undefined;
    for (let i = 0; i < origins.length; i++) {
      const origin = origins[(first + i) % origins.length]!;
      if (origin === failed) continue;
      if (origin.failedAt === undefined || performance.now() - origin.failedAt > EJECTION_TIME)
        return origin;
      fallback ??= origin;
    }
    return fallback;
  }

  #affinityIndex(key: string): number {
    maglev ??= new Maglev();
    this.#slots ??= maglev.table(
      this.#origins.map(({ address }) => address),
      Math.max(AFFINITY_SLOTS, tableSize(this.#origins.length)),
    );
    return this.#slots[fnv32a(key) % this.#slots.length]!;
  }
}

const keyOf = ({ port, protocol, family, connectTimeout }: Backend) =>
  `${port} ${protocol} ${family} ${connectTimeout}`;

/**
 * Creates a pool for each Service port on its first request. Endpoint changes update the pools, not
 * the routing table.
 */
export class Balancer {
  readonly #slicesOf: (service: string) => readonly discovery.EndpointSlice[];
  readonly #services = new Map<string, Map<string, Pool>>();
  readonly #resolve: Resolver;
  readonly #openTcp: OpenTcp | undefined;
  readonly #external = new Map<string, Pool>();
  #byBackend = new WeakMap<Backend, Pool>();

  constructor(
    slicesOf: (service: string) => readonly discovery.EndpointSlice[],
    resolve: Resolver = systemResolver,
    openTcp?: OpenTcp,
  ) {
    this.#openTcp = openTcp;
    this.#slicesOf = slicesOf;
    this.#resolve = resolve;
  }

  pool(backend: Backend): Pool {
    return this.#byBackend.get(backend) ?? this.#find(backend);
  }

  #findExternal(backend: Backend, server: NonNullable<Backend["external"]>): Pool {
    const key = `${server.host} ${server.port} ${keyOf(backend)}`;
    let pool = this.#external.get(key);
    if (pool) return pool;
    // The pools are capped, because no event reports that a host name is no longer used.
    if (this.#external.size >= MAX_EXTERNAL_POOLS) this.#closeExternal();
    pool = new Pool(backend, this.#openTcp);
    pool.useExternal(server, this.#resolve);
    this.#external.set(key, pool);
    return pool;
  }

  #closeExternal(): void {
    for (const pool of this.#external.values()) pool.update([]);
    this.#external.clear();
  }

  #find(backend: Backend): Pool {
    if (backend.external) return this.#findExternal(backend, backend.external);
    const pools = this.#services.getOrInsertComputed(backend.service, () => new Map());
    let pool = pools.get(keyOf(backend));
    if (!pool) {
      pool = new Pool(backend, this.#openTcp);
      pool.update(this.#slicesOf(backend.service));
      pools.set(keyOf(backend), pool);
    }
    this.#byBackend.set(backend, pool);
    return pool;
  }

  /** Updates a Service's pools after its EndpointSlices have changed. */
  refresh(service: string): void {
    const pools = this.#services.get(service);
    if (!pools) return;
    const slices = this.#slicesOf(service);
    for (const pool of pools.values()) pool.update(slices);
    if (slices.length > 0) return;
    this.#services.delete(service);
    this.#byBackend = new WeakMap();
  }

  close(): void {
    this.#closeExternal();
    for (const pools of this.#services.values()) for (const pool of pools.values()) pool.update([]);
  }
}
