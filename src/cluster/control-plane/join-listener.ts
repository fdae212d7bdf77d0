// An API server that listens only on loopback and the cluster's links also listens on the machine's address once
// `kubun token create` has published the cluster for other machines. Deleting that ConfigMap ends it at the next start.
import type * as core from "../../api/gen/core/v1.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import { clusterInfo, readClusterInfo } from "../tokens/published.ts";

const log = logger("kubun");

/** Milliseconds between checks of the machine's address, which may come late or change. */
const INTERVAL = 5000;

export class JoinListener {
  readonly name = "join listener";
  readonly #informer: Informer<core.ConfigMap>;
  readonly #address: () => string | undefined;
  readonly #listen: (host: string) => Promise<void>;
  readonly #listening: Set<string>;
  #timer: ReturnType<typeof setInterval> | undefined;

  /** @param hosts those that the API server listens on already */
  constructor(api: ApiTransport, hosts: readonly string[], address: () => string | undefined, listen: (host: string) => Promise<void>) {
    const { namespace, name } = clusterInfo;
    this.#informer = new Informer<core.ConfigMap>(api, configMaps, { namespace, fieldSelector: `metadata.name=${name}` });
    this.#listening = new Set(hosts);
    this.#address = address;
    this.#listen = listen;
  }

  async start(): Promise<void> {
    const onPublished = (configMap: core.ConfigMap): void => {
      if (!readClusterInfo(configMap)) return;
      this.#timer ??= setInterval(() => void this.#check(), INTERVAL);
      void this.#check();
    };
    this.#informer.on({ add: onPublished, update: (_, configMap) => onPublished(configMap) });
    this.#informer.start();
  }

  notReady(): undefined {}

  async stop(): Promise<void> {
    await this.#informer.stop();
    clearInterval(this.#timer);
  }

  async #check(): Promise<void> {
    const host = this.#address();
    if (host === undefined || this.#listening.has(host)) return;
    this.#listening.add(host);
    try {
      await this.#listen(host);
      log.info("Listening for machines that join", { host });
    } catch (error) {
      this.#listening.delete(host);
      log.warn("Failed to listen for machines that join; will retry", { host, err: error });
    }
  }
}
