// An API server that listens only on loopback and the cluster's links also listens on the machine's address once
// `kubun token create` has published the cluster for other machines. Deleting that ConfigMap ends it at the next start.

import type * as core from "../../api/gen/core/v1.ts";
import { MACHINE_ADDRESS } from "../../api/rules/node-join.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import { isOwnAddress } from "../machine/address.ts";
import { hostOf } from "../machine/uplink.ts";
import { clusterInfo, readClusterInfo } from "../tokens/published.ts";

const log = logger("kubun");

/** Milliseconds between checks of the machine's address, which may come late or change. */
const INTERVAL = 2000;

/** Resolves with a function that closes the listener. */
type Listen = (host: string) => Promise<() => Promise<void>>;

export class JoinListener {
  readonly name = "join listener";
  readonly #informer: Informer<core.ConfigMap>;
  readonly #node: Informer<core.Node>;
  readonly #address: () => string | undefined;
  readonly #listen: Listen;
  readonly #listening: Set<string>;
  readonly #added = new Map<string, () => Promise<void>>();
  #timer: ReturnType<typeof setInterval> | undefined;

  /** @param hosts the addresses that the API server already listens on */
  constructor(api: ApiTransport, nodeName: string, hosts: readonly string[], address: () => string | undefined, listen: Listen) {
    const { namespace, name } = clusterInfo;
    this.#informer = new Informer<core.ConfigMap>(api, configMaps, { namespace, fieldSelector: `metadata.name=${name}` });
    this.#node = new Informer<core.Node>(api, nodes, { fieldSelector: `metadata.name=${nodeName}` });
    this.#listening = new Set(hosts);
    this.#address = address;
    this.#listen = listen;
  }

  async start(): Promise<void> {
    const onPublished = (configMap: core.ConfigMap): void => {
      if (!readClusterInfo(configMap)) return;
      this.#node.start();
      this.#timer ??= setInterval(() => void this.sync(), INTERVAL);
      void this.sync();
    };
    this.#informer.on({ add: onPublished, update: (_, configMap) => onPublished(configMap) });
    this.#informer.start();
  }

  notReady(): undefined {}

  async stop(): Promise<void> {
    await Promise.all([this.#informer.stop(), this.#node.stop()]);
    clearInterval(this.#timer);
  }

  /** Follows the machine's addresses. A listener on a lost address is closed, since it could not take a renewed certificate. */
  async sync(): Promise<void> {
    if (!this.#timer) return;
    for (const [host, close] of this.#added) {
      if (isOwnAddress(host)) continue;
      this.#added.delete(host);
      this.#listening.delete(host);
      await close();
    }
    const published = readClusterInfo(this.#informer.lister.list()[0])?.server;
    // The route to the other machines need not be the default route.
    const toPeers = this.#node.lister.list()[0]?.metadata.annotations?.[MACHINE_ADDRESS]?.split(",")[0];
    for (const host of [this.#address(), published && URL.canParse(published) && hostOf(published), toPeers])
      if (host && !this.#listening.has(host) && isOwnAddress(host)) await this.#listenOn(host);
  }

  async #listenOn(host: string): Promise<void> {
    this.#listening.add(host);
    try {
      this.#added.set(host, await this.#listen(host));
      log.info("Listening for machines that join", { host });
    } catch (error) {
      this.#listening.delete(host);
      log.warn("Failed to listen for machines that join; will retry", { host, err: error });
    }
  }
}
