import { nativeHistograms } from "../api/features/component-metrics.ts";
import { gatesOf } from "../api/features/gates.ts";
import type { Kind } from "../api/kinds/model/kind.ts";
import { type Network, parseNetwork } from "../api/rules/ip.ts";
import type { StoreClient } from "../client/etcd.ts";
import type { Component } from "../platform/component.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import { Admission } from "./admission/mod.ts";
import { AvailabilityController } from "./aggregation/controller.ts";
import { Peers } from "./aggregation/peers.ts";
import type { ProxyClient } from "./aggregation/service-resolver.ts";
import { Authenticator } from "./auth/authenticator.ts";
import { nodeRules } from "./auth/bootstrap-roles.ts";
import type { EscalationOptions } from "./auth/escalation.ts";
import { ModesAuthorizer } from "./auth/modes.ts";
import { NodeAuthorizer } from "./auth/node.ts";
import { RbacAuthorizer } from "./auth/rbac.ts";
import { ServiceAccountTokens } from "./auth/service-account-tokens.ts";
import { bootstrapTokens } from "./auth/tokens/bootstrap.ts";
import { CustomResources } from "./customresources/mod.ts";
import { strategies } from "./gen/strategies.ts";
import { Documents } from "./http/documents.ts";
import { secretUse } from "./kinds/core/secret-use.ts";
import { ControllerMetrics } from "./model/controller-metrics.ts";
import { nodeSource } from "./node-source.ts";
import type { CompleteOptions } from "./options.ts";
import type { Registry, Resources } from "./registry/registry.ts";
import { ResourceTable, virtualKinds } from "./registry/resources.ts";
import { ServiceAllocation } from "./services/services.ts";
import { admissionSource, rbacSource, storedRole, tokenLookup } from "./sources.ts";
import { StorageSizes } from "./storage/sizes.ts";
import { Storage } from "./storage/storage.ts";
import { Storages } from "./storage/storages.ts";
import { protobufForm } from "./stored-form.ts";
import { usage } from "./usage/mod.ts";
import { Api } from "./verbs/api.ts";
import { components } from "./verbs/components.ts";
import { reviews } from "./verbs/reviews.ts";

export interface Parts {
  storages: Storages;
  registry: Registry;
  api: Api;
  authenticator: Authenticator;
  documents: Documents;
  services: ServiceAllocation;
  /** The Service CIDRs. */
  networks: readonly Network[];
  customResources: CustomResources;
  availability: AvailabilityController;
  peers: Peers;
  sizes: StorageSizes;
  /** Read for each connection, so that a renewed certificate takes effect. */
  clientTls: { kubelet: TlsClientOptions; proxy: ProxyClient };
}

/** @param serverAddress returns the HOST:PORT that clients use to reach this server; valid only once the server is listening */
export function createParts(options: CompleteOptions, serverAddress: () => string, colocated: readonly Component[]): Parts {
  const clientTls = { kubelet: { ...options.kubeletClient }, proxy: { ...options.proxyClient } };
  const { storePrefix = "/registry", storageMediaType: mediaType, leaseReuse } = options;
  const { encryption } = options;
  const open = (client: StoreClient) =>
    new Storage(encryption?.wrap(client, storePrefix) ?? client, storePrefix, protobufForm, {
      mediaType,
      leaseReuse,
      recordsAuthors: options.history !== undefined && client === options.store,
    });
  const storages = new Storages(options.store, options.storeOverrides ?? new Map(), open);
  const storage = storages.main;
  const gates = gatesOf(options);
  const resources = new ResourceTable(storages, strategies, gates, options.runtimeConfig);
  const readsAccounts = gates.enabled("KubeletServiceAccountTokenForCredentialProviders");
  const rbac = new RbacAuthorizer(rbacSource(resources));
  const node = new NodeAuthorizer(nodeSource(resources), nodeRules(gates), readsAccounts);
  const { authorization, authorizationModes } = options;
  const authorizer = new ModesAuthorizer(authorization ? () => authorization.steps : authorizationModes, node, rbac);
  const { issuer, signingKeyPem, publicKeysPem, signer, apiAudiences } = options.serviceAccount;
  const serviceAccounts = new ServiceAccountTokens({
    issuer,
    signingKeyPem,
    publicKeysPem,
    signer,
    otherIssuers: options.serviceAccount.otherIssuers,
    audiences: apiAudiences,
    maxSeconds: Math.floor(options.serviceAccountMaxTokenExpiration / 1000),
    lookup: tokenLookup(resources),
    usedSecret: secretUse(() => registry),
  });
  const networks = options.serviceCidr.split(",").map(parseNetwork);
  const now = options.now ?? Date.now;
  const services = new ServiceAllocation({ storage, resources, networks, nodePorts: options.nodePorts, now });
  const escalation: EscalationOptions = {
    allowed: authorizer.allowed,
    held: (user, namespace) => rbac.held(user, namespace),
    role: storedRole(resources),
  };
  const metrics = new ControllerMetrics();
  // Enable native histograms for the work queues now, because the controllers start before the /metrics handler is created.
  nativeHistograms(gates, metrics.queues);
  const registry: Registry = {
    storage,
    resources,
    metrics,
    admission: new Admission(
      admissionSource(resources, authorizer, gates, metrics.admission, () => registry),
      options,
      {
        enabled: options.enabledAdmission,
        disabled: options.disabledAdmission,
        configured: options.configuredAdmission,
      },
    ),
    gates,
    parts: {
      services: services,
      tokens: serviceAccounts,
      escalation,
      eventTtlSeconds: Math.ceil(options.eventTtl / 1000),
      minWatchSeconds: options.minRequestTimeout,
      definitionOf: (name) =>
        resources.mustFind("apiextensions.k8s.io", "v1", "customresourcedefinitions").watchCache.get(name)?.object as never,
      labelsOf: (namespace) => resources.mustFind("", "v1", "namespaces").watchCache.get(namespace)?.object.metadata.labels,
    },
    now,
  };
  const customResources = new CustomResources(registry);
  const availability: AvailabilityController = new AvailabilityController(registry, clientTls.proxy, () => documents.changed());
  const peers: Peers = new Peers(registry, {
    client: clientTls.proxy,
    ca: options.peers?.ca ?? "",
    changed: () => documents.peersChanged(),
  });
  const lookup = tokenLookup(resources);
  const bootstrapSources = options.bootstrapTokens ? [bootstrapTokens((name) => lookup.secret("kube-system", name), now)] : [];
  const sources = () => [...bootstrapSources, ...(options.authentication?.sources ?? [])];
  const readsCertificateUid = gates.enabled("AllowParsingUserUIDFromCertAuth");
  const authenticator = new Authenticator({ tokens: options.tokens, serviceAccounts, sources, readsCertificateUid });
  const api = new Api({
    registry: registry,
    authorizer,
    virtual: [
      ...reviews({ authorizer, authenticator, gates: registry.gates }),
      ...components(registry, options.store, colocated),
      ...usage(resources, clientTls.kubelet, now),
    ],
    whenServed: (target) => customResources.whenServed(target),
  });
  resources.onChange(() => documents.changed());
  const documents: Documents = new Documents({
    version: gates.version,
    resources: () => served(resources),
    remote: () => availability.served(),
    peers: () => peers.groups(),
    serverAddress,
    issuer,
    publicKeysPem,
    signer,
  });
  const sizes = new StorageSizes(storages.all.map(({ client }) => client));
  return { storages, registry, api, authenticator, documents, services, networks, customResources, availability, peers, sizes, clientTls };
}

const served = (resources: Resources): Kind[] =>
  [...[...resources.all()].map(({ info }) => info), ...virtualKinds].filter((info) => !resources.disabled.has(info));
