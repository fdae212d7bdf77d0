// Opens the API server to joining machines. A local API server listens only on loopback and the
// cluster's own interfaces. When `kubun token create` publishes the cluster-info ConfigMap, this
// adds a listener on the machine's address. If the ConfigMap is deleted, the listener stays open
// until the cluster restarts.

import type * as core from "../../api/gen/core/v1.ts";
import { MACHINE_ADDRESS_ANNOTATION } from "../../api/rules/node-join.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import { clusterInfo, readClusterInfo } from "../credentials/tokens/published.ts";
import { isOwnAddress } from "../machine/address.ts";
import { hostOf } from "../machine/uplink.ts";

const log = logger("kubun");

/** Milliseconds between checks of the machine's address, which may come late or change. */
const INTERVAL = 2000;

/** Resolves with a function that closes the listener. */
type Listen = (host: string) => Promise<() => Promise<void>>;

export class JoinListener {
  readonly name = "join listener";
  readonly #informer: Informer<core.ConfigMap>;
  readonly #nodeInformer: Informer<core.Node>;
  readonly #address: () => string | undefined;
  readonly #listen: Listen;
  readonly #listening: Set<string>;
  readonly #closeByHost = new Map<string, () => Promise<void>>();
  #timer: ReturnType<typeof setInterval> | undefined;

  /** @param hosts the addresses that the API server already listens on */
  constructor(
    api: ApiTransport,
    nodeName: string,
    hosts: readonly string[],
    address: () => string | undefined,
    listen: Listen,
  ) {
    const { namespace, name } = clusterInfo;
    this.#informer = new Informer<core.ConfigMap>(api, configMaps, {
      namespace,
      fieldSelector: `metadata.name=${name}`,
    });
    this.#nodeInformer = new Informer<core.Node>(api, nodes, {
      fieldSelector: `metadata.name=${nodeName}`,
    });
    this.#listening = new Set(hosts);
    this.#address = address;
    this.#listen = listen;
  }

  async start(): Promise<void> {
    const onPublished = (configMap: core.ConfigMap): void => {
      if (!readClusterInfo(configMap)) return;
      this.#nodeInformer.start();
      this.#timer ??= setInterval(() => void this.sync(), INTERVAL);
      void this.sync();
    };
    this.#informer.on({ add: onPublished, update: (_, configMap) => onPublished(configMap) });
    this.#informer.start();
  }

  notReady(): undefined {}

  async stop(): Promise<void> {
    await Promise.all([this.#informer.stop(), this.#nodeInformer.stop()]);
    clearInterval(this.#timer);
  }

  /**
   * Syncs the listeners with the machine's addresses. A listener on a removed address is closed, as
   * its certificate can't be reloaded.
   */
  async sync(): Promise<void> {
    if (!this.#timer) return;
    for (const [host, close] of this.#closeByHost) {
      if (isOwnAddress(host)) continue;
      this.#closeByHost.delete(host);
      this.#listening.delete(host);
      await close();
    }
    const published = readClusterInfo(this.#informer.lister.list()[0])?.server;
    // Also listen on the address that the Node publishes to other machines, which may differ from
    // the default route's address.
    const peerFacingAddress = this.#nodeInformer.lister
      .list()[0]
      ?.metadata.annotations?.[MACHINE_ADDRESS_ANNOTATION]?.split(",")[0];
    for (const host of [
      this.#address(),
      published && URL.canParse(published) && hostOf(published),
      peerFacingAddress,
    ])
      if (host && !this.#listening.has(host) && isOwnAddress(host)) await this.#listenOn(host);
  }

  async #listenOn(host: string): Promise<void> {
    this.#listening.add(host);
    try {
      this.#closeByHost.set(host, await this.#listen(host));
      log.info("Listening for machines that join", { host });
    } catch (error) {
      this.#listening.delete(host);
      log.warn("Failed to listen for machines that join; will retry", { host, err: error });
    }
  }
}
