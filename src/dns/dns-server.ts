// The DNS server: feeds the zone from informers, loads the configuration, and opens the listeners.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { withDefaults } from "../api/options/settings.ts";
import { serviceKeyOf } from "../api/rules/endpoint-slices.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { Informer, InformerFactory } from "../client/informer.ts";
import {
  configMaps,
  endpointSlices,
  keyOf,
  namespaces,
  pods,
  services,
} from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component, ComponentFinding } from "../platform/component.ts";
import { type Logger, logger } from "../platform/log.ts";
import {
  type Configuration,
  defaultConfiguration,
  loadCorefile,
  loadFromConfigMap,
} from "./configuration.ts";
import type { Locate } from "./files.ts";
import type { Forwarder } from "./forwarder.ts";
import { Handler } from "./handler.ts";
import { type ListenAddress, Listener } from "./listener.ts";
import { Metrics } from "./metrics.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { RELOAD_INTERVAL, ReloadingFile } from "./reloading-file.ts";
import { newServerBlock } from "./server-block.ts";
import { type DnsSettings, dnsOptions } from "./settings.ts";
import { Zone } from "./zone.ts";

export interface DnsServerOptions extends Partial<DnsSettings> {
  transport: ApiTransport;
  /** Informers that other components share. Their owner starts and stops them. */
  informers?: InformerFactory;
  /** The cluster domain, such as "cluster.local". */
  domain: string;
  listen: readonly ListenAddress[];
  /**
   * The upstream servers for names outside the cluster. Without them, `resolvConf` is read, and
   * reloaded when it changes.
   */
  upstreams?: readonly UpstreamAddress[];
  resolvConf?: string;
  /**
   * The Corefile's location: a file, or the key "Corefile" of a ConfigMap. While it exists, it
   * overrides the upstream settings.
   */
  corefile?: { path: string; locate?: Locate } | { namespace: string; name: string };
  /** The timeout of one attempt at one upstream server, in milliseconds. Default: 1500. */
  upstreamTimeout?: number;
  log?: Logger;
}

/** The ConfigMap with which k3s and AKS extend their Corefile. */
const CUSTOM_CONFIG_MAP = "coredns-custom";
const CUSTOM_IGNORED = `the ConfigMap ${CUSTOM_CONFIG_MAP} has no effect in kubun: move its entries into the Corefile of the ConfigMap coredns`;

const hasEntries = ({ data = {} }: coreV1.ConfigMap): boolean => Object.keys(data).length > 0;

export class DnsServer implements Component {
  readonly name = "kube-dns";
  readonly metrics = new Metrics();
  /** Whether the Corefile restricts the metrics to a loopback address. */
  hasLocalMetrics = false;
  readonly #options: DnsServerOptions & DnsSettings;
  readonly #informers: InformerFactory;
  readonly #zone: Zone;
  readonly #listeners: Listener[] = [];
  readonly #removeHandlers: (() => void)[] = [];
  readonly #log: Logger;
  readonly #handler: Handler;
  #reloadError: string | undefined;
  #forwarders: readonly Forwarder[] = [];
  readonly #events: EventRecorder;
  #reloadTimer: ReturnType<typeof setInterval> | undefined;
  #customConfigMap: Informer<coreV1.ConfigMap> | undefined;
  #podsSynced: Promise<void> | undefined;
  #ready = false;
  #stopped = false;

  constructor(given: DnsServerOptions) {
    const options = { ...given, ...withDefaults(dnsOptions, given) };
    this.#options = options;
    this.#log = options.log ?? logger("kube-dns");
    this.#informers =
      options.informers ?? new InformerFactory(options.transport, { log: this.#log });
    this.#zone = new Zone({ domain: options.domain, ttl: options.ttl, pods: options.pods });
    this.#handler = new Handler(this.#zone, [], this.#log);
    this.#events = new EventRecorder(options.transport, { component: "kube-dns", log: this.#log });
  }

  /** The first listening address, such as "dns://10.0.0.1:53". Set after the start. */
  get address(): string {
    const { host } = this.#options.listen[0] ?? { host: "" };
    return `dns://${host.includes(":") ? `[${host}]` : host}:${this.#listeners[0]?.port ?? 0}`;
  }

  async start(): Promise<void> {
    const serviceInformer = this.#informers.for(services);
    const sliceInformer = this.#informers.for(endpointSlices).addIndex("service", (s) => {
      const key = serviceKeyOf(s);
      return key ? [key] : [];
    });
    const namespaceInformer = this.#informers.for(namespaces);
    const refresh = (key: string | undefined) => {
      if (key)
        this.#zone.setService(
          key,
          serviceInformer.lister.get(key),
          sliceInformer.lister.byIndex("service", key),
        );
    };
    this.#removeHandlers.push(
      namespaceInformer.on({
        add: (n) => this.#zone.setNamespace(n.metadata.name!, true),
        delete: (n) => this.#zone.setNamespace(n.metadata.name!, false),
      }),
      serviceInformer.on({
        add: (s) => refresh(keyOf(s)),
        update: (_, s) => refresh(keyOf(s)),
        delete: (s) => refresh(keyOf(s)),
      }),
      sliceInformer.on({
        add: (s) => refresh(serviceKeyOf(s)),
        update: (before, s) => {
          refresh(serviceKeyOf(s));
          if (serviceKeyOf(before) !== serviceKeyOf(s)) refresh(serviceKeyOf(before));
        },
        delete: (s) => refresh(serviceKeyOf(s)),
      }),
    );
    if (this.#options.informers === undefined) this.#informers.start();
    // Serving before the caches have synced could return NXDOMAIN for an existing name.
    await Promise.all([
      namespaceInformer.synced,
      serviceInformer.synced,
      sliceInformer.synced,
      this.#configure(),
    ]);
    if (this.#stopped) return;
    for (const listen of this.#options.listen) {
      const listener = new Listener(this.#handler, this.#zone, this.metrics, this.#log);
      await listener.open(listen);
      this.#listeners.push(listener);
    }
    this.#ready = true;
  }

  get #defaultConfiguration(): Configuration {
    const { upstreams, resolvConf } = this.#options;
    return defaultConfiguration(
      this.#options,
      upstreams ?? (resolvConf === undefined ? undefined : { file: resolvConf }),
    );
  }

  /**
   * Applies the initial configuration, and watches for changes. Throws if a Corefile on disk is
   * invalid.
   */
  async #configure(): Promise<void> {
    const { corefile, domain } = this.#options;
    if (!corefile) return await this.#apply(this.#defaultConfiguration);
    if ("path" in corefile) {
      const { path, locate } = corefile;
      const file = new ReloadingFile(locate?.(path) ?? path);
      let lastText = file.text(Date.now());
      await this.#apply(loadCorefile(path, domain, locate));
      this.#reloadTimer = setInterval(() => {
        const text = file.text(Date.now());
        if (text === lastText) return;
        lastText = text;
        void this.#reload(() => loadCorefile(path, domain, locate));
      }, RELOAD_INTERVAL);
      this.#reloadTimer.unref?.();
      return;
    }
    const { namespace, name } = corefile;
    const informer = this.#informers.for(configMaps, {
      namespace,
      fieldSelector: `metadata.name=${name}`,
    });
    await Promise.all([this.#apply(this.#defaultConfiguration), informer.synced]);
    const reloadFrom = (map: coreV1.ConfigMap) =>
      this.#reload(
        () =>
          loadFromConfigMap(map.data ?? {}, domain, this.#options.resolvConf ?? "/etc/resolv.conf"),
        map,
      );
    if (name === "coredns") this.#watchCustomConfigMap(namespace);
    this.#removeHandlers.push(
      informer.on({
        add: (map) => void reloadFrom(map),
        update: (_, map) => void reloadFrom(map),
        delete: () => void this.#reload(() => this.#defaultConfiguration),
      }),
    );
  }

  /** Its informer is separate, so that the server is healthy without the permission to read it. */
  #watchCustomConfigMap(namespace: string): void {
    if (this.#stopped) return;
    const informer = new Informer<coreV1.ConfigMap>(this.#options.transport, configMaps, {
      namespace,
      fieldSelector: `metadata.name=${CUSTOM_CONFIG_MAP}`,
      log: this.#log,
    });
    const warn = (map: coreV1.ConfigMap): void => {
      if (!hasEntries(map)) return;
      this.#log.warn(CUSTOM_IGNORED);
      this.#events.event(referenceTo(map, configMaps), "Warning", "Ignored", CUSTOM_IGNORED);
    };
    informer.on({ add: warn, update: (_, map) => warn(map) });
    informer.start();
    this.#customConfigMap = informer;
  }

  /** Keeps the previous configuration, and reports the error, if the new one is invalid. */
  async #reload(read: () => Configuration, map?: coreV1.ConfigMap): Promise<void> {
    try {
      await this.#apply(read());
      this.#reloadError = undefined;
      this.#log.info("Reloaded Corefile");
    } catch (error) {
      const { message } = error as Error;
      this.#reloadError = message;
      this.#log.error("Failed to reload Corefile; keeping the previous configuration", undefined, {
        err: message,
      });
      if (map)
        this.#events.event(
          referenceTo(map, configMaps),
          "Warning",
          "InvalidCorefile",
          `Failed to reload Corefile; keeping the previous configuration: ${message}`,
        );
    }
  }

  async #apply({ servers, files, warnings }: Configuration): Promise<void> {
    this.hasLocalMetrics = servers.some((server) => server.hasLocalMetrics);
    for (const warning of warnings)
      this.#log.warn("Ignoring Corefile directive", { what: warning });
    const kubernetes = servers.find((s) => s.kubernetes)?.kubernetes;
    if (kubernetes?.pods === "verified") await this.#watchPods();
    if (kubernetes) this.#zone.configure(kubernetes);
    const context = {
      text: (path: string) => files.text(path),
      servers: (path: string, now: number) => files.servers(path, now),
      timeout: this.#options.upstreamTimeout,
      metrics: this.metrics,
      log: this.#log,
    };
    const blocks = servers.map((server) => newServerBlock(server, context));
    this.#forwarders = blocks.flatMap(({ forwarders }) => forwarders);
    this.metrics.caches = this.#forwarders.map(({ cache }) => cache);
    this.#handler.configure(blocks);
  }

  /** Starts watching pods, and resolves when the zone has all of them. */
  #watchPods(): Promise<void> {
    if (this.#podsSynced) return this.#podsSynced;
    const informer = this.#informers.for(pods);
    const count = (pod: coreV1.Pod, by: 1 | -1) => {
      for (const { ip } of pod.status?.podIPs ?? [])
        if (ip) this.#zone.adjustPodIpCount(pod.metadata.namespace!, ip, by);
    };
    this.#removeHandlers.push(
      informer.on({
        add: (p) => count(p, 1),
        update: (before, p) => {
          count(p, 1);
          count(before, -1);
        },
        delete: (p) => count(p, -1),
      }),
    );
    this.#podsSynced = informer.synced;
    return this.#podsSynced;
  }

  get findings(): ComponentFinding[] {
    const findings = this.#forwarders.flatMap(({ problem }): ComponentFinding[] =>
      problem ? [{ code: "UpstreamDnsFailing", detail: problem }] : [],
    );
    if (this.#reloadError)
      findings.push({
        code: "EditIgnored",
        detail: `kube-dns ignores its invalid Corefile: ${this.#reloadError}`,
      });
    if (this.#customConfigMap?.lister.list().some(hasEntries))
      findings.push({ code: "EditIgnored", detail: CUSTOM_IGNORED });
    return findings;
  }

  apiProblem(): string | undefined {
    return this.#informers.trouble;
  }

  notReady(): string | undefined {
    if (this.#stopped) return "stopped";
    if (!this.#ready)
      return this.#informers.trouble ?? "waiting for the Service and endpoint caches to sync";
    return undefined;
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    clearInterval(this.#reloadTimer);
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    for (const remove of this.#removeHandlers) remove();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await this.#customConfigMap?.stop();
    await this.#events.stop();
  }
}
