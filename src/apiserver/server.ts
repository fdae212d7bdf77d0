import { withDefaults } from "../api/options/settings.ts";
import { UsageError } from "../api/options/usage-error.ts";
import { joinHostPort } from "../api/rules/ip.ts";
import { nodeNameOf } from "../api/rules/node-name.ts";
import { HttpTransport } from "../client/http.ts";
import type { OnWarning } from "../client/server-warnings.ts";
import type { ApiTransport } from "../client/transport.ts";
import { migrateObjects } from "../migrations/apiserver/mod.ts";
import type { Component } from "../platform/component.ts";
import { ComponentGroup, type Member } from "../platform/component-group.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import { sleep } from "../platform/time/timers.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { urlPort } from "../platform/url-port.ts";
import { PolicyStatusController } from "./admission/policies/status.ts";
import { type PeerAddress, peerLeases } from "./aggregation/peer-lease.ts";
import { AutoRegisterController } from "./aggregation/registration.ts";
import { remoteServiceOf } from "./aggregation/service-resolver.ts";
import { bootstrap } from "./bootstrap.ts";
import type { FetchOptions } from "./fetch-handler.ts";
import { healthChecks } from "./health-checks.ts";
import { loopbackUser, type UserInfo } from "./model/request.ts";
import { apiServerOptions } from "./model/settings.ts";
import type { ApiServerOptions, CompleteOptions } from "./options.ts";
import { SystemObjects } from "./own-objects.ts";
import { createServerComponents, type ServerComponents } from "./parts.ts";
import { identityOf } from "./post-start/identity.ts";
import type { Resources } from "./registry/registry.ts";
import { whyUnknown, withPluralName } from "./registry/resource-names.ts";
import { EndpointLeases } from "./services/endpoint-leases.ts";
import { SecureServing } from "./serving.ts";
import { Codec } from "./storage/codec.ts";
import { Compactor } from "./storage/compactor.ts";
import { EarlyCompactor } from "./storage/early-compactor.ts";
import { protobufSerializer } from "./stored-form.ts";
import { DirectTransport } from "./verbs/direct.ts";

const groupMember = (name: string, part: Pick<Member, "start" | "stop">): Member => ({
  name,
  start: () => part.start(),
  stop: () => part.stop(),
});

export class ApiServer implements Component {
  readonly name = "kube-apiserver";
  /** The other components in this process, whose health `componentstatuses` reports. */
  readonly colocatedComponents: Component[] = [];
  readonly #options: CompleteOptions;
  readonly #components: ServerComponents;
  readonly #serving: SecureServing;
  /** Components that requests depend on. They stop after the last request. */
  readonly #coreComponents = new ComponentGroup<Member>();
  /** The loops that write through the API. They stop first. */
  readonly #writers = new ComponentGroup<Member>();
  #clientCa: string;
  #systemObjects: SystemObjects | undefined;
  #notReadyReason: string | undefined = "not started";
  #hasStarted = false;

  constructor(given: ApiServerOptions) {
    const options = { ...given, ...withDefaults(apiServerOptions, given) };
    if (options.fairness && options.maxRequestsInFlight + options.maxMutatingRequestsInFlight === 0)
      throw new UsageError(
        "--max-requests-inflight and --max-mutating-requests-inflight must add up to something positive with --enable-priority-and-fairness",
      );
    this.#options = options;
    this.#clientCa = options.tls.clientCa;
    this.#components = createServerComponents(
      options,
      () => this.#externalHostPort,
      this.colocatedComponents,
    );
    if (this.#hasPeers) peerLeases(this.#components.registry);
    const health = healthChecks(
      options,
      this.#components.registry.gates,
      this.#components.storages,
      () => this.#notReadyReason,
      () => this.#hasStarted,
    );
    if (options.testing) {
      const { resources } = this.#components.registry;
      options.testing.faults.withPluralName = (text) => withPluralName(resources, text);
      options.testing.faults.whyUnknown = (text) => whyUnknown(resources, text);
    }
    this.#serving = new SecureServing(options, this.#components, health, () =>
      this.transport(loopbackUser),
    );
  }

  /** Whether it is establishing a CRD, or writing the status of one. */
  get isSyncingCrds(): boolean {
    return this.#components.customResources.isSyncing;
  }

  async start(): Promise<void> {
    const { listen } = this.#options;
    const { storages, registry, customResources, services, availability, peers } = this.#components;
    // Import the HTTP layer while the cache loads.
    const appLoaded = listen.length ? this.#serving.app() : undefined;
    appLoaded?.catch(() => undefined);
    await this.#options.encryption?.waitForStart();
    const finishMigration = await this.#migrate();
    await this.#coreComponents.start(groupMember("watch cache", storages));
    // The RBAC roles must exist before the first request, or it would be denied.
    const controllerRules = this.#options.controllerRules?.(registry.gates);
    await bootstrap(registry.resources, registry.now(), registry.gates, controllerRules);
    if (this.#options.history) await this.#startHistory(this.#options.history);
    await this.#coreComponents.start(groupMember("custom resources", customResources));
    await appLoaded;
    for (const at of listen) await this.#serving.listen(at);
    await this.#coreComponents.start(groupMember("service allocation", services));
    const written = this.#writers.startTogether(this.#systemObjectWriters());
    // Limit the wait: these writes may call a webhook whose pod cannot start until this server is
    // ready.
    await (hasWebhooks(registry.resources) ? waitAtMost(written, WEBHOOK_WAIT) : written);
    await this.#writers.startTogether([
      groupMember("APIService availability", availability),
      groupMember("APIService registration", new AutoRegisterController(registry)),
      groupMember(
        "admission policy status",
        new PolicyStatusController(registry.resources, this.transport(loopbackUser)),
      ),
    ]);
    if (this.#hasPeers && this.#options.peers?.ca)
      await this.#coreComponents.start({
        name: "peers",
        start: async () => peers.start(identityOf(nodeNameOf(), this.#url)),
        stop: async () => peers.stop(),
      });
    await this.#coreComponents.startTogether(this.#etcdMaintenance());
    await finishMigration();
    this.#serving.startMonitoring();
    this.#notReadyReason = undefined;
    this.#hasStarted = true;
  }

  #migrate(): ReturnType<typeof migrateObjects> {
    const { storages, registry } = this.#components;
    const { storePrefix = "registry", storageMediaType = "application/json" } = this.#options;
    const stores = {
      prefix: `/${storePrefix.replace(/^\/+|\/+$/g, "")}/`,
      codec: new Codec(protobufSerializer, storageMediaType),
      clients: storages.all.map(({ client }) => client),
    };
    return migrateObjects(stores, registry.gates, this.#options.recordFormat);
  }

  async #startHistory(historyOptions: NonNullable<CompleteOptions["history"]>): Promise<void> {
    const { HistoryRecorder } = await import("./history/recorder.ts");
    const { store, storePrefix, encryption } = this.#options;
    const history = new HistoryRecorder({
      ...historyOptions,
      store,
      storePrefix,
      encryption,
      codec: new Codec(protobufSerializer, "application/json"),
    });
    this.#serving.history = history;
    await this.#coreComponents.start({
      name: "history",
      start: () => history.start(this.#components.storages.main.revision),
      stop: () => history.stop(),
    });
  }

  /**
   * The loops that publish this server: the Service `kubernetes`, its endpoints, and the CAs that
   * it trusts.
   */
  #systemObjectWriters(): Member[] {
    const { registry, serviceCidrs } = this.#components;
    const { advertiseAddress, endpointReconciler } = this.#options;
    const address = this.#url;
    const trustedCas = () => [this.#clientCa, this.#serving.requestHeaders] as const;
    this.#systemObjects = new SystemObjects({
      registry,
      serviceCidrs,
      address,
      peerAddress: this.#peerAddress,
      trustedCas,
      settings: this.#options,
    });
    const systemObjects = groupMember("own objects", this.#systemObjects);
    if (!advertiseAddress || endpointReconciler === "none") return [systemObjects];
    const leases = new EndpointLeases({ registry, address: advertiseAddress });
    return [
      systemObjects,
      {
        name: "endpoint leases",
        start: () => leases.start(urlPort(address)),
        stop: () => leases.stop(),
      },
    ];
  }

  #etcdMaintenance(): Member[] {
    const { storages, storageSizes } = this.#components;
    const { compactionInterval, sizeInterval } = this.#options;
    type Part = Pick<Compactor, "start" | "stop">;
    const periodic = (interval: number, name: string, part: Part): Member[] =>
      interval === 0 ? [] : [{ name, start: () => part.start(interval), stop: () => part.stop() }];
    return [
      ...storages.all.flatMap((storage) => {
        const compactors: Part[] = [new Compactor(storage.client)];
        if (storage.client.space) compactors.push(new EarlyCompactor(storage));
        return periodic(compactionInterval, "compaction", {
          start: (interval) => {
            for (const each of compactors) each.start(interval);
          },
          stop: () => {
            for (const each of compactors) each.stop();
          },
        });
      }),
      ...periodic(sizeInterval, "etcd size", storageSizes),
    ];
  }

  /**
   * Listens on one more address, with the same port. Resolves with a function that closes that
   * listener.
   */
  addListenAddress(host: string): Promise<() => Promise<void>> {
    return this.#serving.listen({ host, port: 0 });
  }

  /**
   * Replaces the serving certificate for new connections. Throws if the server is not listening or
   * the key does not match.
   */
  async useCertificate(pair: KeyPair): Promise<void> {
    for (const listener of this.#serving.listeners) await listener.useCertificate(pair);
    Object.assign(this.#serving.renewedTls, pair);
  }

  /**
   * Replaces the client certificate used for new connections to kubelets or to aggregated API
   * servers.
   */
  useClientCertificate(to: "kubelet" | "proxy", { cert, key }: KeyPair): void {
    Object.assign(this.#components.clientTls[to], { cert, key });
  }

  /** Replaces the client CAs. Throws if the server is not listening. */
  async useClientCa(clientCa: string): Promise<void> {
    for (const listener of this.#serving.listeners) await listener.useClientCa(clientCa);
    this.#serving.renewedTls.clientCa = clientCa;
    this.#clientCa = clientCa;
    this.#systemObjects?.onTrustedCasChanged();
  }

  /** Replaces the front proxy CAs. */
  useProxyCa(clientCa: string): void {
    this.#serving.requestHeaders &&= { ...this.#serving.requestHeaders, clientCa };
    this.#systemObjects?.onTrustedCasChanged();
  }

  get #url(): string {
    return this.address ?? "https://127.0.0.1:6443";
  }

  get #hasPeers(): boolean {
    return this.#components.registry.gates.enabled("UnknownVersionInteroperabilityProxy");
  }

  get #peerAddress(): PeerAddress | undefined {
    const { peers, advertiseAddress } = this.#options;
    const ip = peers?.ip ?? advertiseAddress;
    return this.#hasPeers && ip ? { ip, port: peers?.port || urlPort(this.#url) } : undefined;
  }

  get #externalHostPort(): string {
    const port = urlPort(this.#url);
    const { externalHostname: name } = this.#options;
    if (name) return /^(\[.*\]|[^:]*):\d+$/.test(name) ? name : joinHostPort(name, port);
    return this.#options.advertiseAddress
      ? joinHostPort(this.#options.advertiseAddress, port)
      : `${new URL(this.#url).hostname}:${port}`;
  }

  notReady(): string | undefined {
    return this.#notReadyReason;
  }

  /** The served kinds. Kinds can be added and removed while the server runs. */
  get resources(): Resources {
    return this.#components.registry.resources;
  }

  get address(): string | undefined {
    return this.#serving.address;
  }

  /**
   * Handles an in-process request as this user.
   * @param url begins with http://apiserver
   */
  async fetchAs(user: UserInfo, url: string, init: RequestInit): Promise<Response> {
    const [app, { localFetch }] = await Promise.all([this.#serving.app(), import("./sockets.ts")]);
    return localFetch(app, user)(url, init);
  }

  /** Serves a Fetch API request through the whole handler chain, as a listener would. */
  async fetch(request: Request, options: FetchOptions): Promise<Response> {
    return (await this.#serving.fetchHandler()).fetch(request, options);
  }

  /** Returns an in-process transport that acts as this user. */
  transport(user: UserInfo, onWarning?: OnWarning): ApiTransport {
    const { resources } = this.#components.registry;
    const raw = async (path: string): Promise<unknown> => {
      const [, group, version] = /^\/apis\/([^/]+)\/([^/?]+)/.exec(path) ?? [];
      const isProxied = /^\/api\/v1\/[^?]+\/proxy\//.test(path);
      if (isProxied || (group && version && remoteServiceOf(resources, group, version)))
        return aggregatedTransport().raw(path);
      const [app, { Incoming, parseReplyBody }] = await Promise.all([
        this.#serving.app(),
        import("./sockets.ts"),
      ]);
      return parseReplyBody(await app.fetchAs(user, Incoming.local(path)));
    };
    // Requests for aggregated APIs, logs and proxies go through the HTTP handlers.
    let httpTransport: ApiTransport | undefined;
    const aggregatedTransport = () => {
      httpTransport ??= new HttpTransport(
        { server: "http://apiserver" },
        { bigInts: true, onWarning, fetch: (url, init) => this.fetchAs(user, url, init) },
      );
      return httpTransport;
    };
    return new DirectTransport(
      this.#components.api,
      user,
      raw,
      ({ group, version, subresource }) =>
        subresource === "log" || remoteServiceOf(resources, group, version)
          ? aggregatedTransport()
          : undefined,
      onWarning,
    );
  }

  /**
   * Closes the listeners and their connections without waiting for requests. `stop` must still be
   * called.
   */
  closeConnections(): Promise<void> {
    return this.#serving.close(0);
  }

  /**
   * Shuts down in upstream's order: fail /readyz, wait for the delay, end watches, drain requests,
   * then stop storage.
   */
  async stop(): Promise<void> {
    const { shutdownDelay, requestTimeout, encryption, authentication, authorization } =
      this.#options;
    const { isListening } = this.#serving;
    this.#notReadyReason = "process is shutting down";
    await this.#writers.stop();
    if (shutdownDelay > 0 && isListening) await sleep(shutdownDelay);
    // If etcd is down, in-flight requests cannot succeed and would only delay the shutdown.
    const isStoreHealthy =
      !isListening ||
      (await this.#components.storages.main.checkHealth(STORE_CHECK_TIMEOUT)) === undefined;
    await this.#serving.close(isStoreHealthy ? requestTimeout : SHORT_GRACE_PERIOD);
    for (const closable of [encryption, authentication, authorization]) closable?.close();
    await this.#coreComponents.stop();
  }
}

/**
 * How long startup waits for the server to write its own objects if the cluster has admission
 * webhooks, in milliseconds.
 */
const WEBHOOK_WAIT = 1000;

const hasWebhooks = (resources: Resources): boolean =>
  ["mutatingwebhookconfigurations", "validatingwebhookconfigurations"].some(
    (plural) =>
      resources.mustFind("admissionregistration.k8s.io", "v1", plural).watchCache.size > 0,
  );

/** Milliseconds for the etcd health check at shutdown. */
const STORE_CHECK_TIMEOUT = 1000;
/** Milliseconds that in-flight requests get if that check fails. */
const SHORT_GRACE_PERIOD = 200;
