import { enableNativeHistograms } from "../api/features/component-metrics.ts";
import { gatesOf } from "../api/features/gates.ts";
import type { Kind } from "../api/kinds/model/kind.ts";
import { type Network, parseNetwork } from "../api/rules/ip.ts";
import type { StoreClient } from "../client/etcd/store-client.ts";
import type { Component } from "../platform/component.ts";
import { logger } from "../platform/log.ts";
import { realClock } from "../platform/time/clock.ts";
import { timeSlicerOf } from "../platform/time/time-slicer.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import { Admission } from "./admission/mod.ts";
import { AvailabilityController } from "./aggregation/controller.ts";
import { Peers } from "./aggregation/peers.ts";
import type { ProxyClient } from "./aggregation/service-resolver.ts";
import { Authenticator } from "./auth/authenticator.ts";
import { nodeRules } from "./auth/bootstrap-roles.ts";
import type { EscalationOptions } from "./auth/escalation.ts";
import { UnionAuthorizer } from "./auth/modes.ts";
import { NodeAuthorizer } from "./auth/node.ts";
import { RbacAuthorizer } from "./auth/rbac.ts";
import { ServiceAccountTokens } from "./auth/service-account-tokens.ts";
import { bootstrapTokens } from "./auth/tokens/bootstrap.ts";
import { CustomResources } from "./customresources/mod.ts";
import { strategies } from "./gen/strategies.ts";
import { DiscoveryDocuments } from "./http/documents.ts";
import { createLegacyTokenTracker } from "./kinds/core/secret-use.ts";
import { ControllerMetrics } from "./model/controller-metrics.ts";
import { nodeSource } from "./node-source.ts";
import type { CompleteOptions } from "./options.ts";
import { admitReview } from "./registry/admit.ts";
import type { Registry, Resources } from "./registry/registry.ts";
import { ResourceTable, virtualKinds } from "./registry/resources.ts";
import { ServiceAllocation } from "./services/services.ts";
import { serviceWarnings } from "./services/warnings.ts";
import { admissionSource, rbacSource, roleGetter, tokenLookup } from "./sources.ts";
import { StorageSizes } from "./storage/sizes.ts";
import { Storage } from "./storage/storage.ts";
import { Storages } from "./storage/storages.ts";
import { protobufSerializer } from "./stored-form.ts";
import { metricsApiResources } from "./usage/mod.ts";
import { Api } from "./verbs/api.ts";
import { coreVirtualResources } from "./verbs/components.ts";
import { reviewResources } from "./verbs/reviews.ts";

export interface ServerComponents {
  storages: Storages;
  registry: Registry;
  api: Api;
  authenticator: Authenticator;
  documents: DiscoveryDocuments;
  services: ServiceAllocation;
  /** The Service CIDRs. */
  serviceCidrs: readonly Network[];
  customResources: CustomResources;
  availability: AvailabilityController;
  peers: Peers;
  storageSizes: StorageSizes;
  /** Read for each connection, so that a renewed certificate takes effect. */
  clientTls: { kubelet: TlsClientOptions; proxy: ProxyClient };
}

/**
 * @param serverAddress returns the HOST:PORT that clients use to reach this server; valid only once
 *   the server is listening
 */
export function createServerComponents(
  options: CompleteOptions,
  serverAddress: () => string,
  colocated: readonly Component[],
): ServerComponents {
  const clientTls = { kubelet: { ...options.kubeletClient }, proxy: { ...options.proxyClient } };
  const { storePrefix = "/registry", storageMediaType: mediaType, leaseReuse } = options;
  const { encryption } = options;
  const open = (client: StoreClient) =>
    new Storage(encryption?.wrap(client, storePrefix) ?? client, storePrefix, protobufSerializer, {
      mediaType,
      leaseReuse,
      recordsAuthors: options.history !== undefined && client === options.store,
    });
  const storages = new Storages(options.store, options.storeOverrides ?? new Map(), open);
  const storage = storages.main;
  const gates = gatesOf(options);
  const resources = new ResourceTable(storages, strategies, gates, options.runtimeConfig);
  resources.settings = options;
  resources.localWebhooks = options.testing?.localWebhooks;
  resources.isOffline = options.isOffline === true;
  const readsAccounts = gates.enabled("KubeletServiceAccountTokenForCredentialProviders");
  const rbac = new RbacAuthorizer(rbacSource(resources));
  const node = new NodeAuthorizer(
    nodeSource(resources),
    nodeRules(gates),
    readsAccounts,
    gates.enabled("PodCertificateRequest"),
  );
  const { authorization, authorizationModes } = options;
  const authorizer = new UnionAuthorizer(
    authorization ? () => authorization.steps : authorizationModes,
    node,
    rbac,
    gates.has("ReasonNamesAuthorizer"),
  );
  const { issuer, signingKeyPem, publicKeysPem, signer, apiAudiences } = options.serviceAccount;
  const maxTokenSeconds = Math.floor(options.serviceAccountMaxTokenExpiration / 1000);
  if (maxTokenSeconds > 0 && maxTokenSeconds < 3600)
    logger("kube-apiserver").warn(
      "--service-account-max-token-expiration is under 1h, which is not supported by upstream's kube-apiserver",
    );
  const serviceAccounts = new ServiceAccountTokens({
    issuer,
    signingKeyPem,
    publicKeysPem,
    signer,
    otherIssuers: options.serviceAccount.otherIssuers,
    audiences: apiAudiences,
    maxSeconds: maxTokenSeconds,
    skipsLegacyLookup: !options.serviceAccountLookup,
    extendsPodTokens: options.serviceAccountExtendTokenExpiration,
    lookup: tokenLookup(resources),
    onLegacyTokenUsed: createLegacyTokenTracker(() => registry),
  });
  const serviceCidrs = options.serviceCidr.split(",").map(parseNetwork);
  const now = options.now ?? Date.now;
  const services = new ServiceAllocation({
    storage,
    resources,
    serviceCidrs,
    nodePorts: options.nodePorts,
    deletesEndpoints: !gates.has("ServiceLeavesEndpoints"),
    warn: serviceWarnings(() => registry),
    now,
  });
  const escalation: EscalationOptions = {
    allowed: authorizer.allowed,
    rulesFor: (user, namespace) => rbac.rulesFor(user, namespace),
    missingRoles: (user, namespace) => rbac.missingRoles(user, namespace),
    getRole: roleGetter(resources),
  };
  const metrics = new ControllerMetrics();
  // Enable native histograms for the work queues now, because the controllers start before the
  // /metrics handler is created.
  enableNativeHistograms(gates, metrics.queues);
  const registry: Registry = {
    storage,
    resources,
    metrics,
    admission: new Admission(
      admissionSource(resources, authorizer, gates, metrics.admission, () => registry),
      options,
      {
        enabled: options.enabledAdmission,
        disabled: [
          ...(options.disabledAdmission ?? []),
          ...(options.isOffline ? ["MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"] : []),
        ],
        configured: options.admissionConfig,
        exemption: options.policyExemption,
      },
    ),
    gates,
    dependencies: {
      services: services,
      tokens: serviceAccounts,
      escalation,
      eventTtlSeconds: Math.ceil(options.eventTtl / 1000),
      minWatchSeconds: options.minRequestTimeout,
      getCrd: (name) =>
        resources
          .mustFind("apiextensions.k8s.io", "v1", "customresourcedefinitions")
          .watchCache.get(name)?.object as never,
      pluralOf: ({ group, version, kind }) =>
        [...resources.all()].find(
          ({ info }) => info.kind === kind && info.group === group && info.version === version,
        )?.info.plural,
      async getPolicy(plural, name) {
        const found = [...resources.all()].find(
          ({ info }) => info.group === "admissionregistration.k8s.io" && info.plural === plural,
        );
        return (await found?.storage.get(found.watchCache, name))?.object;
      },
      getNamespaceLabels: (namespace) =>
        resources.mustFind("", "v1", "namespaces").watchCache.get(namespace)?.object.metadata
          .labels,
    },
    slicer: options.slicer ?? timeSlicerOf(realClock),
    now,
  };
  const customResources = new CustomResources(registry);
  const availability: AvailabilityController = new AvailabilityController(
    registry,
    clientTls.proxy,
    () => documents.invalidate(),
  );
  const peers: Peers = new Peers(registry, {
    client: clientTls.proxy,
    ca: options.peers?.ca ?? "",
    onGroupsChanged: () => documents.invalidatePeerDiscovery(),
  });
  const lookup = tokenLookup(resources);
  const bootstrapSources = options.bootstrapTokens
    ? [bootstrapTokens((name) => lookup.secret("kube-system", name), now)]
    : [];
  const sources = () => [...bootstrapSources, ...(options.authentication?.sources ?? [])];
  const readsCertificateUid = gates.enabled("AllowParsingUserUIDFromCertAuth");
  const authenticator = new Authenticator({
    tokens: options.tokens,
    serviceAccounts,
    sources,
    readsCertificateUid,
  });
  const api = new Api({
    registry: registry,
    authorizer,
    virtual: [
      ...reviewResources({
        authorizer,
        authenticator,
        gates: registry.gates,
        admit: (...review) => admitReview(registry, ...review),
      }),
      ...coreVirtualResources(registry, options, colocated),
      ...metricsApiResources(resources, clientTls.kubelet, now),
    ],
    whenServed: (group) => customResources.whenServed(group),
  });
  resources.onChange(() => documents.invalidate());
  const documents: DiscoveryDocuments = new DiscoveryDocuments({
    version: gates.version,
    resources: () => servedKinds(resources),
    remote: () => availability.remoteVersions(),
    localPriorities: () => availability.localPriorities(),
    peers: () => peers.groups(),
    serverAddress,
    issuer,
    jwksUri: options.serviceAccountJwksUri,
    publicKeysPem,
    signer,
  });
  const storageSizes = new StorageSizes(storages.all.map(({ client }) => client));
  return {
    storages,
    registry,
    api,
    authenticator,
    documents,
    services,
    serviceCidrs,
    customResources,
    availability,
    peers,
    storageSizes,
    clientTls,
  };
}

const servedKinds = (resources: Resources): Kind[] =>
  [...[...resources.all()].map(({ info }) => info), ...virtualKinds].filter(
    (info) => !resources.disabled.has(info),
  );
