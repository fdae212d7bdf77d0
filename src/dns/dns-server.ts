// The DNS server: feeds the zone from informers, loads the configuration, and opens the listeners.

import { setTimeout as delay } from "node:timers/promises";
import { deepEqual } from "../api/equal.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { withDefaults } from "../api/options/settings.ts";
import { UsageError } from "../api/options/usage-error.ts";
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
import { readJson, writeDurable } from "../platform/files.ts";
import { type Logger, logger } from "../platform/log.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import {
  type Configuration,
  DiskCorefile,
  defaultConfiguration,
  loadFromConfigMap,
} from "./configuration.ts";
import type { Locate } from "./files.ts";
import type { Forwarder } from "./forwarder.ts";
import { Handler } from "./handler.ts";
import { type ListenAddress, Listener } from "./listener.ts";
import { Metrics } from "./metrics.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { RELOAD_INTERVAL } from "./reloading-file.ts";
import { newServerBlock } from "./server-block.ts";
import { type DnsSettings, dnsOptions } from "./settings.ts";
import { Zone } from "./zone.ts";

type ConfigMapData = Readonly<Record<string, string>> | null;

interface ConfigMapSource {
  namespace: string;
  name: string;
  /** Keeps the last valid data, for a start while the API server is down or the data is invalid. */
  copyFile?: string;
  /** What to do if neither the ConfigMap nor the copy is valid at the start. */
  remedy?: string;
}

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
  corefile?: { path: string; locate?: Locate } | ConfigMapSource;
  /** Whether `stop` waits for the `lameduck` period of the Corefile. */
  hasLameDuck?: boolean;
  /** See `ForwarderOptions.timeout`. */
  upstreamTimeout?: number;
  log?: Logger;
}

/** Milliseconds after the start for which queries wait for the caches. Clients retry after 5 s. */
const SYNC_WAIT = 3000;

const DEFAULT_SERVED =
  "the default configuration, which forwards all names outside the cluster to the machine's DNS servers";

/** The ConfigMap with which k3s and AKS extend their Corefile. */
const CUSTOM_CONFIG_MAP = "coredns-custom";
const CUSTOM_IGNORED = `the ConfigMap ${CUSTOM_CONFIG_MAP} has no effect in kubun: move its entries into the Corefile of the ConfigMap coredns`;

/** A pod in one of these keeps in its status an IP that another pod may have by now. */
const ENDED_PHASES: readonly unknown[] = ["Succeeded", "Failed", "Unknown"];

const hasEntries = ({ data = {} }: coreV1.ConfigMap): boolean => Object.keys(data).length > 0;

export class DnsServer implements Component {
  readonly name = "kube-dns";
  readonly metrics = new Metrics(() => this.apiProblem());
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
  /** Milliseconds. */
  #lameDuck = 0;
  /** The configuration in force, once there is one. */
  #configuration: Configuration | undefined;
  /** What `copyFile` holds. */
  #copy: ConfigMapData | undefined;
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

  /** Listens at once, and resolves when the zone is complete. */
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
    const { corefile } = this.#options;
    const inConfigMap = corefile && "name" in corefile ? corefile : undefined;
    await (inConfigMap ? this.#applyCopy(inConfigMap) : this.#configure());
    const synced = Promise.all([
      namespaceInformer.synced,
      serviceInformer.synced,
      sliceInformer.synced,
      inConfigMap && this.#watchConfigMap(inConfigMap),
    ])
      .then(() => this.#podsSynced)
      .then(() => (this.#handler.awaitSync = undefined));
    const deadline = performance.now() + SYNC_WAIT;
    this.#handler.awaitSync = () =>
      waitAtMost(synced, this.#informers.trouble ? 0 : Math.max(0, deadline - performance.now()));
    await this.#listen();
    await synced;
    this.#ready = true;
  }

  async #listen(): Promise<void> {
    for (const address of this.#options.listen) {
      if (this.#stopped) return;
      const listener = new Listener(this.#handler, this.#zone, this.metrics, this.#log);
      await listener.open(address);
      if (this.#stopped) await listener.close();
      else this.#listeners.push(listener);
    }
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
    if (!corefile || !("path" in corefile)) return await this.#apply(this.#defaultConfiguration);
    const file = new DiskCorefile(corefile.path, domain, corefile.locate);
    await this.#apply(file.load());
    if (this.#stopped) return;
    this.#reloadTimer = setInterval(() => {
      if (file.hasChanged()) void this.#reload(() => file.load());
    }, RELOAD_INTERVAL);
    this.#reloadTimer.unref?.();
  }

  /** @param data null if the ConfigMap does not exist */
  #fromConfigMap(data: ConfigMapData): Configuration {
    const { domain, resolvConf = "/etc/resolv.conf" } = this.#options;
    return data ? loadFromConfigMap(data, domain, resolvConf) : this.#defaultConfiguration;
  }

  /** Without a copy nothing is forwarded, because the default servers lack the stub domains. */
  async #applyCopy({ copyFile }: ConfigMapSource): Promise<void> {
    try {
      this.#copy = copyFile === undefined ? undefined : readJson<ConfigMapData>(copyFile);
      if (this.#copy !== undefined) await this.#apply(this.#fromConfigMap(this.#copy));
    } catch (err) {
      this.#log.warn("Ignoring the copy of the Corefile", { file: copyFile, err });
    }
  }

  /**
   * Resolves when the ConfigMap, or its absence, is in effect.
   * @throws UsageError if neither it nor the copy is valid
   */
  async #watchConfigMap(source: ConfigMapSource): Promise<void> {
    const { namespace, name, copyFile, remedy = "correct it" } = source;
    const informer = this.#informers.for(configMaps, {
      namespace,
      fieldSelector: `metadata.name=${name}`,
    });
    await informer.synced;
    const saveCopy = (data: ConfigMapData): void => {
      if (!copyFile || deepEqual(data, this.#copy)) return;
      try {
        writeDurable(copyFile, JSON.stringify(data), 0o600);
        this.#copy = data;
      } catch (err) {
        this.#log.warn("Failed to save a copy of the Corefile", { file: copyFile, err });
      }
    };
    const reloadFrom = async (map?: coreV1.ConfigMap): Promise<void> => {
      const data = map ? (map.data ?? {}) : null;
      if (await this.#reload(() => this.#fromConfigMap(data), map)) saveCopy(data);
    };
    const [initial] = informer.lister.list();
    // An invalid Corefile leaves the previous configuration in force, so there has to be one. The
    // default would send names to servers that the Corefile keeps them from.
    if (initial && !this.#configuration) {
      try {
        this.#fromConfigMap(initial.data ?? {});
      } catch (cause) {
        const where = `the Corefile in the ConfigMap ${name} of ${namespace}`;
        throw new UsageError(`${where} is invalid: ${(cause as Error).message}; ${remedy}`);
      }
    }
    if (!initial) {
      void this.#apply(this.#defaultConfiguration);
      saveCopy(null);
    }
    if (name === "coredns") this.#watchCustomConfigMap(namespace);
    this.#removeHandlers.push(
      informer.on({
        add: (map) => void reloadFrom(map),
        update: (_, map) => void reloadFrom(map),
        delete: () => void reloadFrom(),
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

  /** If the new configuration is invalid, keeps the previous one, reports that and returns false. */
  async #reload(read: () => Configuration, map?: coreV1.ConfigMap): Promise<boolean> {
    try {
      await this.#apply(read());
      this.#reloadError = undefined;
      this.#log.info("Reloaded Corefile");
      return true;
    } catch (error) {
      const { message } = error as Error;
      this.#reloadError = message;
      const outcome = this.#configuration?.isDefault
        ? `Failed to load Corefile; serving ${DEFAULT_SERVED}`
        : "Failed to reload Corefile; keeping the previous configuration";
      this.#log.error(outcome, undefined, { err: message });
      if (map)
        this.#events.event(
          referenceTo(map, configMaps),
          "Warning",
          "InvalidCorefile",
          `${outcome}: ${message}`,
        );
      return false;
    }
  }

  async #apply(configuration: Configuration): Promise<void> {
    const { servers, files, warnings } = configuration;
    this.hasLocalMetrics = servers.some((server) => server.hasLocalMetrics);
    for (const warning of warnings)
      this.#log.warn("Ignoring Corefile directive", { what: warning });
    const kubernetes = servers.find((s) => s.kubernetes)?.kubernetes;
    this.#lameDuck = Math.max(0, ...servers.map((server) => server.lameDuck ?? 0));
    const podsSynced = kubernetes?.pods === "verified" ? this.#watchPods() : undefined;
    // During the start, only the queries for the zone wait.
    if (podsSynced && this.#ready) await podsSynced;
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
    this.#configuration = configuration;
  }

  /** Starts watching pods, and resolves when the zone has all of them. */
  #watchPods(): Promise<void> {
    if (this.#podsSynced) return this.#podsSynced;
    const informer = this.#informers.for(pods);
    const count = (pod: coreV1.Pod, by: 1 | -1) => {
      if (ENDED_PHASES.includes(pod.status?.phase)) return;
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
    const instead = this.#configuration?.isDefault ? ` and serves ${DEFAULT_SERVED}` : "";
    if (this.#reloadError)
      findings.push({
        code: "EditIgnored",
        detail: `kube-dns ignores its invalid Corefile${instead}: ${this.#reloadError}`,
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
    // Clients keep sending until they have learned that this server is going away.
    if (this.#options.hasLameDuck && this.#ready && this.#lameDuck > 0) await delay(this.#lameDuck);
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    for (const remove of this.#removeHandlers) remove();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await this.#customConfigMap?.stop();
    await this.#events.stop();
  }
}
