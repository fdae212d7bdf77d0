// The apiserver: the parts put together, their start and their end.

import { createRequire } from "node:module";
import { setTimeout as delay } from "node:timers/promises";
import { FeatureGates } from "../api/features/gates.ts";
import type { Kind } from "../api/kinds/model/kind.ts";
import { withDefaults } from "../api/options/settings.ts";
import { type Network, parseNetwork } from "../api/rules/ip.ts";
import type { StoreClient } from "../client/etcd.ts";
import { HttpTransport } from "../client/http.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import { isDeno } from "../platform/runtime/runtime.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import { Admission } from "./admission/mod.ts";
import type { PluginConfigurations } from "./admission/model/configuration.ts";
import { PolicyStatus } from "./admission/policies/status.ts";
import { AvailabilityController } from "./aggregation/controller.ts";
import { type ProxyClient, remoteServiceOf } from "./aggregation/reach.ts";
import { Registration } from "./aggregation/registration.ts";
import type { App, AppOptions } from "./app.ts";
import type { Audit, AuditOptions } from "./audit/mod.ts";
import { Authenticator, type StaticToken } from "./auth/authenticator.ts";
import { nodeRules } from "./auth/bootstrap-roles.ts";
import type { EscalationOptions } from "./auth/escalation.ts";
import { ModesAuthorizer } from "./auth/modes.ts";
import { NodeAuthorizer } from "./auth/node.ts";
import { RbacAuthorizer } from "./auth/rbac.ts";
import { ServiceAccountTokens } from "./auth/service-account-tokens.ts";
import { bootstrapTokens } from "./auth/tokens/bootstrap.ts";
import type { Authentication } from "./auth/tokens/mod.ts";
import type { Authorization } from "./auth/webhooks/mod.ts";
import { bootstrap } from "./bootstrap.ts";
import { CustomResources } from "./customresources/mod.ts";
import type { Encryption } from "./encryption/mod.ts";
import type { Fairness } from "./fairness/fairness.ts";
import { strategies } from "./gen/strategies.ts";
import type { ConsoleHandler } from "./http/console.ts";
import { Documents } from "./http/documents.ts";
import type { Check, HealthChecks } from "./http/health.ts";
import type { InFlight } from "./http/inflight.ts";
import type { Listener } from "./http/listener.ts";
import { StallMonitor } from "./http/stalls.ts";
import { secretUse } from "./kinds/core/secret-use.ts";
import { ControllerMetrics } from "./model/controller-metrics.ts";
import type { Explainers } from "./model/explainers.ts";
import { loopback, type UserInfo } from "./model/request.ts";
import type { RequestHeaders } from "./model/request-headers.ts";
import { type ApiServerSettings, apiServerOptions } from "./model/settings.ts";
import { nodeSource } from "./node-source.ts";
import { OwnObjects } from "./own-objects.ts";
import type { Registry, Resources } from "./registry/registry.ts";
import { ResourceTable, virtualKinds } from "./registry/resources.ts";
import { EndpointLeases } from "./services/endpoint-leases.ts";
import { ServiceAllocation } from "./services/services.ts";
import { admissionSource, fairnessSource, rbacSource, storedRole, tokenLookup } from "./sources.ts";
import type { StorageMediaType } from "./storage/codec.ts";
import { Compactor } from "./storage/compactor.ts";
import { StorageSizes } from "./storage/sizes.ts";
import { Storage } from "./storage/storage.ts";
import { Storages } from "./storage/storages.ts";
import { protobufForm } from "./stored-form.ts";
import { usage } from "./usage/mod.ts";
import { Recorder } from "./usage/recorder.ts";
import { Api } from "./verbs/api.ts";
import { components } from "./verbs/components.ts";
import { DirectTransport } from "./verbs/direct.ts";
import { reviews } from "./verbs/reviews.ts";

/** What an apiserver needs to be told; the other settings have upstream's defaults. */
export interface ApiServerOptions extends Partial<ApiServerSettings> {
  store: StoreClient;
  /** Stores of resources that lie elsewhere, by "group/resource"; not of Services and their addresses. */
  storeOverrides?: ReadonlyMap<string, StoreClient>;
  /** Where objects begin in the store; "/registry". */
  storePrefix?: string;
  /** How new objects are stored; JSON, which the start is fastest with. */
  storageMediaType?: StorageMediaType;
  /** Port 0 takes a free one. */
  listen: { host: string; port: number }[];
  /** PEM. */
  tls: { cert: string; key: string; clientCa: string };
  /** Where other machines reach it: an endpoint of the service "kubernetes". */
  advertiseAddress?: string;
  serviceAccount: {
    issuer: string;
    signingKeyPem?: string;
    publicKeysPem: string[];
    /** By default the issuer alone. */
    apiAudiences?: string[];
  };
  serviceCidr: string;
  tokens?: StaticToken[];
  /** The apiserver's certificate and what it trusts, towards kubelets. */
  kubeletClient?: TlsClientOptions;
  /** The certificate that API servers behind this one know it by. */
  proxyClient?: ProxyClient;
  /** How proxies say who asks: those in front of this server, and this one to those behind it. */
  requestHeaders?: RequestHeaders;
  /** Whether a proxy may lead to an address of a pod; to those that are global unicast, as upstream's. */
  mayReach?: (ip: string) => boolean;
  /** Whether requests without credentials are anonymous rather than refused; true. */
  anonymous?: boolean;
  /** Issuers of tokens and a webhook that know more users, and where anonymous requests are served. Ends with the server. */
  authentication?: Authentication | undefined;
  /** Who decides what users may do, where a webhook does too; in place of `authorizationModes`. Ends with the server. */
  authorization?: Authorization | undefined;
  /** Whether tokens of Secrets in kube-system, by which nodes join, are taken; false. */
  bootstrapTokens?: boolean;
  /** Names of admission plugins to have beside those that are on by default. */
  enabledAdmission?: readonly string[];
  /** Names of admission plugins to leave out. */
  disabledAdmission?: readonly string[];
  /** What admission plugins are told, by their names. */
  configuredAdmission?: PluginConfigurations;
  /** Who tells why pods are where they are, and who may reach whom; nobody. */
  explainers?: Explainers;
  /** Serves /console; without it that path is not found. */
  console?: ConsoleHandler;
  /** Which requests that come over a socket the audit log keeps, and where; none. */
  audit?: AuditOptions | undefined;
  /** Encrypts what lies in the store; values lie there as they are without it. Ends with the server. */
  encryption?: Encryption | undefined;
  now?: () => number;
}

export class ApiServer implements Component {
  readonly name = "kube-apiserver";
  readonly #options: ApiServerOptions & ApiServerSettings;
  readonly #storages: Storages;
  readonly #registry: Registry;
  readonly #api: Api;
  readonly #authenticator: Authenticator;
  readonly #documents: Documents;
  readonly #services: ServiceAllocation;
  readonly #networks: readonly Network[];
  readonly #compactors: readonly Compactor[];
  readonly #sizes: StorageSizes;
  readonly #customResources: CustomResources;
  readonly #availability: AvailabilityController;
  readonly #registration: Registration;
  readonly #policyStatus: PolicyStatus;
  readonly #endpoints: EndpointLeases | undefined;
  readonly #stalls = new StallMonitor();
  #clientCa: string;
  #requestHeaders: RequestHeaders | undefined;
  /** Read for each connection, so that a renewed certificate takes effect. */
  readonly #clientTls: { kubelet: TlsClientOptions; proxy: ProxyClient };
  #own: OwnObjects | undefined;
  #app: Promise<App> | undefined;
  #audit: Audit | undefined;
  #recorder: Recorder | undefined;
  #listeners: Listener[] = [];
  #problem: string | undefined = "not started";
  #address: string | undefined;

  constructor(given: ApiServerOptions) {
    const options = { ...given, ...withDefaults(apiServerOptions, given) };
    this.#options = options;
    this.#clientCa = options.tls.clientCa;
    this.#requestHeaders = options.requestHeaders;
    this.#clientTls = { kubelet: { ...options.kubeletClient }, proxy: { ...options.proxyClient } };
    const { storePrefix = "/registry", storageMediaType: mediaType, leaseReuse } = options;
    const { encryption } = options;
    const open = (client: StoreClient) =>
      new Storage(encryption?.wrap(client, storePrefix) ?? client, storePrefix, protobufForm, { mediaType, leaseReuse });
    const storages = new Storages(options.store, options.storeOverrides ?? new Map(), open);
    const storage = storages.main;
    const gates = new FeatureGates(options.featureGates);
    const resources = new ResourceTable(storages, strategies, gates, options.runtimeConfig);
    const readsAccounts = gates.enabled("KubeletServiceAccountTokenForCredentialProviders");
    const rbac = new RbacAuthorizer(rbacSource(resources));
    const node = new NodeAuthorizer(nodeSource(resources), nodeRules, readsAccounts);
    const { authorization, authorizationModes } = options;
    const authorizer = new ModesAuthorizer(authorization ? () => authorization.steps : authorizationModes, node, rbac);
    this.#storages = storages;
    const clients = storages.all.map((s) => s.client);
    this.#compactors = clients.map((client) => new Compactor(client));
    this.#sizes = new StorageSizes(clients);
    const { issuer, signingKeyPem, publicKeysPem, apiAudiences } = options.serviceAccount;
    const serviceAccounts = new ServiceAccountTokens({
      issuer,
      signingKeyPem,
      publicKeysPem,
      audiences: apiAudiences,
      lookup: tokenLookup(resources),
      usedSecret: secretUse(() => this.#registry),
    });
    const networks = options.serviceCidr.split(",").map(parseNetwork);
    this.#networks = networks;
    const now = options.now ?? Date.now;
    this.#services = new ServiceAllocation({ storage, resources, networks, nodePorts: options.nodePorts, now });
    const rights: EscalationOptions = {
      allowed: authorizer.allowed,
      held: (user, namespace) => rbac.held(user, namespace),
      role: storedRole(resources),
    };
    this.#registry = {
      storage,
      resources,
      metrics: new ControllerMetrics(),
      admission: new Admission(
        admissionSource(resources, authorizer, gates, () => this.#registry),
        options,
        {
          enabled: options.enabledAdmission,
          disabled: options.disabledAdmission,
          configured: options.configuredAdmission,
        },
      ),
      gates,
      parts: {
        services: this.#services,
        tokens: serviceAccounts,
        rights,
        labelsOf: (namespace) => resources.need("", "v1", "namespaces").bucket.get(namespace)?.object.metadata.labels,
      },
      now,
    };
    this.#customResources = new CustomResources(this.#registry);
    this.#registration = new Registration(this.#registry);
    this.#policyStatus = new PolicyStatus(resources);
    this.#availability = new AvailabilityController(this.#registry, this.#clientTls.proxy, () => this.#documents.changed());
    const { advertiseAddress: address, endpointReconciler } = options;
    if (address && endpointReconciler === "lease") this.#endpoints = new EndpointLeases({ registry: this.#registry, address });
    const lookup = tokenLookup(resources);
    const joining = options.bootstrapTokens ? [bootstrapTokens((name) => lookup.secret("kube-system", name), now)] : [];
    const sources = () => [...joining, ...(options.authentication?.sources ?? [])];
    this.#authenticator = new Authenticator({ tokens: options.tokens, serviceAccounts, sources });
    this.#api = new Api({
      registry: this.#registry,
      authorizer,
      virtual: [
        ...reviews({ authorizer, authenticator: this.#authenticator }),
        ...components(this.#registry, options.store),
        ...usage(resources, this.#clientTls.kubelet),
      ],
      arrival: (target) => this.#customResources.arrival(target),
    });
    resources.onChange(() => this.#documents.changed());
    this.#documents = new Documents({
      resources: () => served(resources),
      remote: () => this.#availability.served(),
      serverAddress: () => this.#reachable,
      issuer,
      publicKeysPem,
    });
  }

  async start(): Promise<void> {
    const { listen } = this.#options;
    // The sockets' code loads while the cache does.
    const opened = listen.length ? this.#http() : undefined;
    opened?.catch(() => undefined);
    await this.#storages.start();
    // Whoever gets through has to find the roles: without them everybody would be refused.
    await bootstrap(this.#registry.resources, this.#registry.now(), this.#registry.gates);
    await this.#customResources.start();
    await opened;
    // The free port that the first address got is that of all.
    for (const { host, port } of listen)
      await this.#listen({ host, port: port || Number(this.#address ? new URL(this.#address).port : 0) });
    await this.#services.start();
    const address = this.#address ?? "https://127.0.0.1:6443";
    const trusted = () => [this.#clientCa, this.#requestHeaders] as const;
    this.#own = new OwnObjects({ registry: this.#registry, networks: this.#networks, address, trusted });
    const written = Promise.all([this.#own.start(), this.#endpoints?.start(Number(new URL(address).port || 443))]);
    // A webhook may run in a pod that cannot start before this server is ready.
    await (hasWebhooks(this.#registry.resources) ? Promise.race([written, delay(WEBHOOK_WAIT)]) : written);
    this.#availability.start();
    this.#registration.start();
    this.#policyStatus.start();
    const { compactionInterval, sizeInterval } = this.#options;
    if (compactionInterval !== 0) for (const compactor of this.#compactors) compactor.start(compactionInterval);
    if (sizeInterval !== 0) this.#sizes.start(sizeInterval);
    this.#recorder?.start();
    if (listen.length > 0) this.#stalls.start();
    this.#problem = undefined;
  }

  #http(): Promise<App> {
    this.#app ??= import("./sockets.ts").then(
      async ({ AggregationProxy, App, Connect, Fairness, FrontProxy, InFlight, KubeletClient }) =>
        new App({
          api: this.#api,
          audit: await this.#openAudit(),
          encryption: this.#options.encryption,
          authenticator: this.#authenticator,
          frontProxy:
            this.#requestHeaders && new FrontProxy(this.#requestHeaders, this.#registry.now, () => this.#requestHeaders!.clientCa),
          anonymous: (path) => this.#options.authentication?.allowsAnonymous(path) ?? this.#options.anonymous ?? true,
          ...this.#gate(InFlight, Fairness),
          health: this.#checks(),
          documents: this.#documents,
          metrics: { countObjects: this.#options.countPeriod > 0, sizes: this.#sizes },
          stalls: this.#stalls,
          aggregation: new AggregationProxy(this.#api, this.#clientTls.proxy),
          connect: new Connect(
            this.#api,
            new KubeletClient({ tls: this.#clientTls.kubelet, tunnels: this.#registry.resources.tunnels }),
            this.#options.mayReach,
          ),
        }),
    );
    return this.#app;
  }

  /** With fairness, the two limits are what its levels share, and nothing else sends requests away. */
  #gate(makeInFlight: typeof InFlight, makeFairness: typeof Fairness): Pick<AppOptions, "inflight" | "fairness"> {
    const { maxRequestsInFlight: reads, maxMutatingRequestsInFlight: writes, fairness, requestTimeout } = this.#options;
    if (!fairness) return { inflight: new makeInFlight(reads, writes), fairness: undefined };
    const source = fairnessSource(this.#registry.resources, this.#registry.now);
    return {
      inflight: new makeInFlight(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY),
      fairness: new makeFairness(source, { seats: reads + writes, patience: requestTimeout / 4 }),
    };
  }

  async #openAudit(): Promise<Audit | undefined> {
    const { audit } = this.#options;
    if (audit) this.#audit = new (await import("./audit/mod.ts")).Audit(audit);
    return this.#audit;
  }

  /** Listens on one more address, with the same port. */
  listenAlso(host: string): Promise<void> {
    return this.#listen({ host, port: Number(new URL(this.#address!).port) });
  }

  /** Shows new connections another certificate. Throws where it does not listen yet, or the key is not that one's. */
  async useCertificate(pair: KeyPair): Promise<void> {
    if (this.#listeners.length === 0) throw new Error("the API server is not listening");
    for (const listener of this.#listeners) await listener.useCertificate(pair);
  }

  /** Presents another certificate in new connections to kubelets, or to extension API servers. */
  useClientCertificate(to: "kubelet" | "proxy", { cert, key }: KeyPair): void {
    Object.assign(this.#clientTls[to], { cert, key });
  }

  /** Believes the certificates of other authorities to be users'. Throws where it does not listen yet. */
  async useClientCa(clientCa: string): Promise<void> {
    if (this.#listeners.length === 0) throw new Error("the API server is not listening");
    for (const listener of this.#listeners) await listener.useClientCa(clientCa);
    this.#clientCa = clientCa;
    this.#own?.trustChanged();
  }

  /** The same for the certificates of proxies in front. */
  useProxyCa(clientCa: string): void {
    this.#requestHeaders &&= { ...this.#requestHeaders, clientCa };
    this.#own?.trustChanged();
  }

  async #listen({ host, port }: { host: string; port: number }): Promise<void> {
    const [app, { Listener, withConsole }] = await Promise.all([this.#http(), import("./sockets.ts")]);
    const recorder = this.#recorderOf(app);
    const listener = new Listener({
      host,
      port,
      tls: this.#options.tls,
      maxStreams: this.#options.maxStreams,
      goawayChance: this.#options.goawayChance,
      requestTimeout: this.#options.requestTimeout,
      handler: withConsole(this.#options.console, (request) => app.fetch(request)),
      late: (request) => app.late(request),
      handshakeFailed: () => app.metrics.handshakeFailed(),
      upgrade: (request, socket, head) => void app.upgrade(request, socket, head),
      calls: (port) =>
        loadCalls().createCalls({
          rest: app,
          api: this.#api,
          documents: this.#documents,
          timeout: this.#options.requestTimeout,
          port,
          explainers: this.#options.explainers,
          store: this.#options.store,
          recorder,
        }),
    });
    const bound = await listener.listen();
    this.#listeners.push(listener);
    const local = host === "0.0.0.0" || host === "::" ? "127.0.0.1" : host;
    this.#address ??= `https://${local.includes(":") ? `[${local}]` : local}:${bound}`;
  }

  /** Whoever can ask for what was measured comes over a socket. */
  #recorderOf(app: App): Recorder {
    const sizeOf = (plural: string) => () => this.#registry.resources.need("", "v1", plural).bucket.size;
    this.#recorder ??= new Recorder({
      store: this.#options.store,
      api: this.transport(loopback),
      nodes: sizeOf("nodes"),
      pods: sizeOf("pods"),
      requests: () => ({ ...app.metrics.total }),
    });
    return this.#recorder;
  }

  get #reachable(): string {
    const { host, port } = new URL(this.#address ?? "https://127.0.0.1:6443");
    return this.#options.advertiseAddress ? `${this.#options.advertiseAddress}:${port}` : host;
  }

  #checks(): HealthChecks {
    const ping = () => undefined;
    const { healthcheckTimeout, readycheckTimeout, encryption } = this.#options;
    const [main, ...others] = this.#storages.all;
    const informers = () => (this.#storages.ready ? undefined : "the watch cache is loading");
    const live = new Map<string, Check>([
      ["ping", ping],
      ["log", ping],
      ["etcd", () => main!.check(healthcheckTimeout)],
      ...others.map((s, i): [string, Check] => [`etcd-override-${i}`, () => s.check(healthcheckTimeout)]),
      ...(encryption ? [["kms-providers", () => encryption.problem()] as const] : []),
    ]);
    return {
      live,
      ready: new Map<string, Check>([
        ...live,
        ["etcd-readiness", () => main!.check(readycheckTimeout)],
        ...others.map((s, i): [string, Check] => [`etcd-override-readiness-${i}`, () => s.check(readycheckTimeout)]),
        ["informer-sync", informers],
        ["shutdown", () => this.#problem],
      ]),
    };
  }

  notReady(): string | undefined {
    return this.#problem;
  }

  /** The kinds that are served. Others can come and go while the server runs. */
  get resources(): Resources {
    return this.#registry.resources;
  }

  get address(): string | undefined {
    return this.#address;
  }

  /**
   * Answers a request of this user that came over no socket.
   * @param url begins with http://apiserver
   * @throws StatusError what it refuses by itself
   */
  async fetchAs(user: UserInfo, url: string, init: RequestInit): Promise<Response> {
    const [app, { localFetch }] = await Promise.all([this.#http(), import("./sockets.ts")]);
    return localFetch(app, user)(url, init);
  }

  /** The API as a user sees it, without sockets. */
  transport(user: UserInfo): ApiTransport {
    const { resources } = this.#registry;
    const raw = async (path: string): Promise<unknown> => {
      const [, group, version] = /^\/apis\/([^/]+)\/([^/?]+)/.exec(path) ?? [];
      if (group && version && remoteServiceOf(resources, group, version)) return toOthers().raw(path);
      const [app, { Incoming, contentOf }] = await Promise.all([this.#http(), import("./sockets.ts")]);
      return contentOf(await app.fetchAs(user, Incoming.local(path)));
    };
    // Other servers are asked as they are for a client that comes over a socket.
    let others: ApiTransport | undefined;
    const toOthers = () => {
      others ??= new HttpTransport({ server: "http://apiserver" }, { fetch: (url, init) => this.fetchAs(user, url, init) });
      return others;
    };
    return new DirectTransport(this.#api, user, raw, ({ group, version }) =>
      remoteServiceOf(resources, group, version) ? toOthers() : undefined,
    );
  }

  /** As upstream: /readyz first, clients with time to notice, watches, requests under way, and only then what they stand on. */
  async stop(): Promise<void> {
    const { shutdownDelay, requestTimeout } = this.#options;
    const listeners = this.#listeners.splice(0);
    this.#problem = "process is shutting down";
    await Promise.all([
      this.#own?.stop(),
      this.#endpoints?.stop(),
      this.#availability.stop(),
      this.#registration.stop(),
      this.#policyStatus.stop(),
    ]);
    if (shutdownDelay > 0 && listeners.length > 0) await delay(shutdownDelay);
    // Requests that wait for a store that has gone would hold everybody up, and come to nothing.
    const stored = listeners.length === 0 || (await this.#storages.main.check(STORE_ANSWERS)) === undefined;
    await Promise.all(listeners.map((l) => l.close(stored ? requestTimeout : CUT_OFF)));
    this.#registry.resources.tunnels.close();
    for (const compactor of this.#compactors) compactor.stop();
    await this.#audit?.close();
    this.#options.encryption?.close();
    this.#options.authentication?.close();
    this.#options.authorization?.close();
    this.#sizes.stop();
    this.#recorder?.stop();
    this.#stalls.stop();
    this.#services.stop();
    this.#customResources.stop();
    this.#storages.stop();
  }
}

/** Loaded at the first call of gRPC. */
const loadCalls = () =>
  (isDeno ? createRequire(import.meta.url)("./grpc/mod.ts") : require("./grpc/mod.ts")) as typeof import("./grpc/mod.ts");

/** Milliseconds that the start waits for the server's own writes if webhooks can delay them. */
const WEBHOOK_WAIT = 1000;

const hasWebhooks = (resources: Resources): boolean =>
  ["mutatingwebhookconfigurations", "validatingwebhookconfigurations"].some(
    (plural) => resources.need("admissionregistration.k8s.io", "v1", plural).bucket.size > 0,
  );

/** Milliseconds in which a store that works answers a server that ends. */
const STORE_ANSWERS = 1000;
/** Milliseconds that requests have where it does not. */
const CUT_OFF = 200;

const served = (resources: Resources): Kind[] =>
  [...[...resources.all()].map(({ info }) => info), ...virtualKinds].filter((info) => !resources.off.has(info));
