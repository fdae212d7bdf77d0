// The shell of the name server: informers feed the zone, sockets ask it.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { withDefaults } from "../api/options/settings.ts";
import { serviceOf } from "../api/rules/endpoint-slices.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import { configMaps, endpointSlices, keyOf, namespaces, pods, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { type Logger, logger } from "../platform/log.ts";
import { Answerer } from "./answerer.ts";
import { makeBlock } from "./block.ts";
import { type Configuration, configurationOfConfigMap, configurationOfFile, usualConfiguration } from "./configuration.ts";
import { FollowedFile, LOOK_INTERVAL } from "./followed-file.ts";
import { Metrics } from "./metrics.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { type DnsSettings, dnsOptions } from "./settings.ts";
import { Endpoint, type Listen } from "./sockets.ts";
import { Zone } from "./zone.ts";

export interface DnsServerOptions extends Partial<DnsSettings> {
  transport: ApiTransport;
  /** Shared with other systems of the process; its owner starts and stops it. */
  informers?: InformerFactory;
  /** "cluster.local" */
  domain: string;
  listen: readonly Listen[];
  /** Resolvers for all other names; or the file that lists them, which is read again when it changes. */
  upstreams?: readonly UpstreamAddress[];
  resolvConf?: string;
  /** Says all of that, and more, as CoreDNS reads it: a file, or the key "Corefile" of a ConfigMap while there is one. */
  corefile?: { path: string } | { namespace: string; name: string };
  /** Milliseconds for one try at one resolver; default 1500. */
  upstreamTimeout?: number;
  log?: Logger;
}

export class DnsServer implements Component {
  readonly name = "kube-dns";
  readonly metrics = new Metrics();
  readonly #options: DnsServerOptions & DnsSettings;
  readonly #informers: InformerFactory;
  readonly #zone: Zone;
  readonly #endpoints: Endpoint[] = [];
  readonly #undo: (() => void)[] = [];
  readonly #log: Logger;
  readonly #answerer: Answerer;
  readonly #events: EventRecorder;
  #follower: ReturnType<typeof setInterval> | undefined;
  #podsKnown: Promise<void> | undefined;
  #ready = false;
  #stopped = false;

  constructor(given: DnsServerOptions) {
    const options = { ...given, ...withDefaults(dnsOptions, given) };
    this.#options = options;
    this.#log = options.log ?? logger("kube-dns");
    this.#informers = options.informers ?? new InformerFactory(options.transport, { log: this.#log });
    this.#zone = new Zone({ domain: options.domain, ttl: options.ttl, pods: options.pods });
    this.#answerer = new Answerer(this.#zone, [], this.#log);
    this.#events = new EventRecorder(options.transport, { component: "kube-dns", log: this.#log });
  }

  /** "dns://10.0.0.1:53": the first address it listens on, once it does. */
  get address(): string {
    const { host } = this.#options.listen[0] ?? { host: "" };
    return `dns://${host.includes(":") ? `[${host}]` : host}:${this.#endpoints[0]?.port ?? 0}`;
  }

  async start(): Promise<void> {
    const serviceInformer = this.#informers.for(services);
    const sliceInformer = this.#informers.for(endpointSlices).addIndex("service", (s) => {
      const key = serviceOf(s);
      return key ? [key] : [];
    });
    const namespaceInformer = this.#informers.for(namespaces);
    const refresh = (key: string | undefined) => {
      if (key) this.#zone.setService(key, serviceInformer.lister.get(key), sliceInformer.lister.byIndex("service", key));
    };
    this.#undo.push(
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
        add: (s) => refresh(serviceOf(s)),
        update: (before, s) => {
          refresh(serviceOf(s));
          if (serviceOf(before) !== serviceOf(s)) refresh(serviceOf(before));
        },
        delete: (s) => refresh(serviceOf(s)),
      }),
    );
    if (this.#options.informers === undefined) this.#informers.start();
    // An answer before all is known could say that a name is not there which is.
    await Promise.all([namespaceInformer.synced, serviceInformer.synced, sliceInformer.synced, this.#configure()]);
    if (this.#stopped) return;
    for (const listen of this.#options.listen) {
      const endpoint = new Endpoint(this.#answerer, this.#zone, this.metrics, this.#log);
      await endpoint.open(listen);
      this.#endpoints.push(endpoint);
    }
    this.#ready = true;
  }

  get #usual(): Configuration {
    const { upstreams, resolvConf } = this.#options;
    return usualConfiguration(this.#options, upstreams ?? (resolvConf === undefined ? undefined : { file: resolvConf }));
  }

  /** Resolves with the first configuration in force. Throws for a Corefile that can't be followed. */
  async #configure(): Promise<void> {
    const { corefile, domain } = this.#options;
    if (!corefile) return await this.#follow(this.#usual);
    if ("path" in corefile) {
      const file = new FollowedFile(corefile.path);
      let seen = file.text(Date.now());
      await this.#follow(configurationOfFile(corefile.path, domain));
      this.#follower = setInterval(() => {
        const text = file.text(Date.now());
        if (text === seen) return;
        seen = text;
        void this.#change(() => configurationOfFile(corefile.path, domain));
      }, LOOK_INTERVAL);
      this.#follower.unref?.();
      return;
    }
    const { namespace, name } = corefile;
    const informer = this.#informers.for(configMaps, { namespace, fieldSelector: `metadata.name=${name}` });
    await Promise.all([this.#follow(this.#usual), informer.synced]);
    const changed = (map: coreV1.ConfigMap) =>
      this.#change(() => configurationOfConfigMap(map.data ?? {}, domain, this.#options.resolvConf ?? "/etc/resolv.conf"), map);
    this.#undo.push(
      informer.on({
        add: (map) => void changed(map),
        update: (_, map) => void changed(map),
        delete: () => void this.#change(() => this.#usual),
      }),
    );
  }

  /** Follows another configuration, or keeps to the one before and says why. */
  async #change(read: () => Configuration, map?: coreV1.ConfigMap): Promise<void> {
    try {
      await this.#follow(read());
      this.#log.info("Reloaded Corefile");
    } catch (error) {
      const { message } = error as Error;
      this.#log.error("Failed to reload Corefile; keeping the previous configuration", undefined, { err: message });
      if (map)
        this.#events.event(
          referenceTo(map, configMaps),
          "Warning",
          "InvalidCorefile",
          `Failed to reload Corefile; keeping the previous configuration: ${message}`,
        );
    }
  }

  async #follow({ servers, files, notes }: Configuration): Promise<void> {
    for (const note of notes) this.#log.warn("Ignoring Corefile directive", { what: note });
    const own = servers.find((s) => s.kubernetes)?.kubernetes;
    if (own?.pods === "verified") await this.#knowPods();
    if (own) this.#zone.configure(own);
    const context = {
      text: (path: string) => files.text(path),
      servers: (path: string, now: number) => files.servers(path, now),
      timeout: this.#options.upstreamTimeout,
      metrics: this.metrics,
      log: this.#log,
    };
    const blocks = servers.map((server) => makeBlock(server, context));
    this.metrics.caches = blocks.flatMap(({ forwarders }) => forwarders.map(({ cache }) => cache));
    this.#answerer.configure(blocks);
  }

  /** Resolves when the zone has all pods, which are followed from then on. */
  #knowPods(): Promise<void> {
    if (this.#podsKnown) return this.#podsKnown;
    const informer = this.#informers.for(pods);
    const count = (pod: coreV1.Pod, by: 1 | -1) => {
      for (const { ip } of pod.status?.podIPs ?? []) if (ip) this.#zone.countPod(pod.metadata.namespace!, ip, by);
    };
    this.#undo.push(
      informer.on({
        add: (p) => count(p, 1),
        update: (before, p) => {
          count(p, 1);
          count(before, -1);
        },
        delete: (p) => count(p, -1),
      }),
    );
    this.#podsKnown = informer.synced;
    return this.#podsKnown;
  }

  notReady(): string | undefined {
    if (this.#stopped) return "stopped";
    if (!this.#ready) return this.#informers.trouble ?? "waiting for the Service and endpoint caches to sync";
    return undefined;
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    clearInterval(this.#follower);
    await Promise.all(this.#endpoints.map((endpoint) => endpoint.close()));
    for (const undo of this.#undo) undo();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await this.#events.stop();
  }
}
