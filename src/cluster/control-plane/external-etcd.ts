// An external etcd as a cluster component. kubun checks its health but never starts or stops it.
import { UsageError } from "../../api/options/usage-error.ts";
import { etcdTls } from "../../client/etcd/external.ts";
import { EtcdClient } from "../../client/etcd/grpc.ts";
import { pingStore } from "../../client/etcd/ping.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { Cause, Component } from "../../platform/component.ts";
import type { EtcdSettings } from "../model/spec.ts";
import { isWiped, openExternalStore } from "../processes/external-store.ts";

/** The timeouts of the first health check and of later checks, in milliseconds. */
const STARTUP_TIMEOUT = 4000;
const PROBE_TIMEOUT = 2000;

export const isLocalUrl = (url: string): boolean =>
  /^unixs?:|^https?:\/\/(localhost|127\.[\d.]+|\[::1\])(:|\/|$)/.test(url);

const probeClient = (
  settings: EtcdSettings,
  endpoints: readonly string[],
  timeout: number,
): EtcdClient =>
  new EtcdClient({
    endpoints,
    tls: etcdTls(settings),
    requestTimeout: timeout,
    connectTimeout: timeout,
  });

/** A failover between unrelated etcds would swap all objects. Members that are down are skipped. */
async function checkIsOneCluster(settings: EtcdSettings): Promise<void> {
  const urlOfCluster = new Map<bigint, string>();
  await Promise.allSettled(
    settings.servers.map(async (url) => {
      const client = probeClient(settings, [url], PROBE_TIMEOUT);
      urlOfCluster.set(await client.clusterId().finally(() => client.close()), url);
    }),
  );
  if (urlOfCluster.size <= 1) return;
  const urls = [...urlOfCluster.values()].sort().join(" and ");
  throw new UsageError(
    `--etcd-servers: ${urls} belong to different etcd clusters: list the members of one`,
  );
}

/** Rejects within seconds if etcd does not respond. */
export async function probeEtcd(settings: EtcdSettings): Promise<void> {
  await new ExternalEtcd(settings).checkResponds();
  if (settings.servers.length > 1) await checkIsOneCluster(settings);
}

export class ExternalEtcd implements Component {
  readonly name = "etcd";
  readonly address: string;
  readonly #settings: EtcdSettings;
  #client: StoreClient | undefined;
  #version = "";
  #problem: string | undefined = "not checked yet";
  cause: Cause | undefined;

  constructor(settings: EtcdSettings) {
    this.#settings = settings;
    this.address = settings.servers.join(",");
  }

  get externalVersion(): string {
    return this.#version;
  }

  /** Rejects within seconds if etcd does not respond. */
  async checkResponds(): Promise<void> {
    try {
      await this.#probe(STARTUP_TIMEOUT);
    } catch (error) {
      throw new Error(
        `etcd at ${this.address} can't be used: ${(error as Error).message} (--etcd-servers)`,
      );
    }
  }

  async start(): Promise<void> {
    await this.checkResponds();
    this.#client = await openExternalStore(this.#settings, true);
  }

  client(): StoreClient {
    if (!this.#client) throw new Error("the etcd client was not started");
    return this.#client;
  }

  async refresh(): Promise<void> {
    await this.#probe(PROBE_TIMEOUT).catch((error: Error) => {
      this.#problem = error.message;
      this.cause = undefined;
    });
  }

  notReady(): string | undefined {
    return this.#problem;
  }

  async stop(): Promise<void> {
    this.#problem = "stopped";
    await this.#client?.close();
  }

  /**
   * Checks etcd's health on a new connection, since the certificates may have changed. Throws
   * StoreError, or UsageError for a bad file.
   */
  async #probe(requestTimeout: number): Promise<void> {
    const client = probeClient(this.#settings, this.#settings.servers, requestTimeout);
    try {
      await pingStore(client);
      const { version, errors } = await client.status();
      this.#version = version;
      // Before the start, a new cluster has no objects yet.
      const hasLostObjects = this.#client !== undefined && (await isWiped(client, this.#settings));
      this.cause = hasLostObjects ? "ObjectsLost" : undefined;
      this.#problem = hasLostObjects ? "it does not have the cluster's objects" : errors[0];
    } finally {
      await client.close();
    }
  }
}
