// Publishes each API server's address to its peers in a lease (k8s.io/apiserver/pkg/reconcilers).
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { BootstrapTask } from "../post-start/bootstrap-controller.ts";
import type { Registry } from "../registry/registry.ts";
import type { WatchCache } from "../storage/watch-cache.ts";

/** The lease's TTL in seconds, and the renewal interval in milliseconds, as upstream. */
const TTL = 15;
const INTERVAL = 10_000;

export interface PeerAddress {
  readonly ip: string;
  readonly port: number;
}

/**
 * Returns the watch cache of peer leases, keyed by API server identity. Must first be called before
 * the caches are loaded.
 */
export const peerLeases = ({ storage }: Registry): WatchCache =>
  storage.addWatchCache("peerserverleases");

export const hostPortOf = ({ ip, port }: PeerAddress): string =>
  `${ip.includes(":") ? `[${ip}]` : ip}:${port}`;

export function originOf(lease: KubeObject): string | undefined {
  const { addresses, ports } = (lease as core.Endpoints).subsets?.[0] ?? {};
  const [ip, port] = [addresses?.[0]?.ip, ports?.[0]?.port];
  return ip && port ? `https://${hostPortOf({ ip, port })}` : undefined;
}

export class PeerLease implements BootstrapTask {
  readonly name = "peer endpoint lease";
  readonly interval: number = INTERVAL;
  readonly #registry: Registry;
  readonly #identity: string;
  readonly #address: PeerAddress;

  constructor(registry: Registry, identity: string, address: PeerAddress) {
    this.#registry = registry;
    this.#identity = identity;
    this.#address = address;
  }

  async run(): Promise<void> {
    const { ip, port } = this.#address;
    const labels = { apiserverIdentity: this.#identity };
    const subsets = [{ addresses: [{ ip }], ports: [{ name: "https", port, protocol: "TCP" }] }];
    await this.#registry.storage.update(peerLeases(this.#registry), this.#identity, (current) => {
      const generation = (current?.object.metadata.generation ?? 0) + 1;
      return {
        put: {
          kind: "Endpoints",
          apiVersion: "v1",
          metadata: { generation, labels },
          subsets,
        } as KubeObject,
        ttl: TTL,
      };
    });
  }

  async release(): Promise<void> {
    await this.#registry.storage.update(peerLeases(this.#registry), this.#identity, (current) =>
      current ? { delete: true } : { keep: true },
    );
  }
}
