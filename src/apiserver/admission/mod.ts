// Admission control mutates or rejects authorized requests before they are stored. Start with the
// table of plugins below.

import { generateName } from "../../api/rules/generated-names.ts";
import type { ApiServerSettings } from "../model/settings.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import { checkCalicoRelations } from "./calico.ts";
import {
  certificateApproval,
  certificateSigning,
  certificateSubjectRestriction,
  clusterTrustBundleAttest,
} from "./certificates.ts";
import { Chain } from "./chain.ts";
import { eventRateLimit } from "./event-rate-limit.ts";
import { imagePolicyWebhook } from "./image-policy.ts";
import { limitRanger } from "./limit-ranger.ts";
import type {
  AdmissionPlugin,
  AdmissionPluginFactory,
  AdmissionSource,
  PolicyExemption,
} from "./model/admission.ts";
import type { PluginConfigurations } from "./model/configuration.ts";
import { namespaceLifecycle } from "./namespace-lifecycle.ts";
import { checkPolicyIsEnforced } from "./network-policies.ts";
import { nodeRestriction } from "./node-restriction/mod.ts";
import { taintNodesByCondition } from "./nodes.ts";
import {
  alwaysDeny,
  alwaysPullImages,
  denyServiceExternalIPs,
  extendedResourceToleration,
  limitPodHardAntiAffinityTopology,
  namespaceAutoProvision,
  namespaceExists,
} from "./optional.ts";
import { ownerReferencesPermissionEnforcement } from "./owners.ts";
import { podNodeSelector, podTolerationRestriction } from "./placement.ts";
import { podSecurity } from "./pod-security/mod.ts";
import { nodeDeclaredFeatureValidator, podResizeValidator } from "./pod-updates.ts";
import { defaultTolerationSeconds, podGroupProtection, priority, runtimeClass } from "./pods.ts";
import { mutatingAdmissionPolicy, validatingAdmissionPolicy } from "./policies/mod.ts";
import { resourceQuota } from "./quota/mod.ts";
import { serviceAccount } from "./service-account.ts";
import {
  defaultStorageClass,
  persistentVolumeClaimResize,
  storageObjectInUseProtection,
} from "./storage.ts";
import { defaultIngressClass, podTopologyLabels } from "./topology.ts";
import { mutatingAdmissionWebhook, validatingAdmissionWebhook } from "./webhooks/mod.ts";

/**
 * Every plugin by upstream's name, as --enable-admission-plugins takes it, and in upstream's order.
 */
const table: Readonly<Record<string, AdmissionPluginFactory>> = {
  AlwaysAdmit: () => ({}),
  NamespaceAutoProvision: namespaceAutoProvision,
  NamespaceLifecycle: namespaceLifecycle,
  NamespaceExists: namespaceExists,
  LimitPodHardAntiAffinityTopology: limitPodHardAntiAffinityTopology,
  LimitRanger: limitRanger,
  ServiceAccount: serviceAccount,
  NodeRestriction: nodeRestriction,
  TaintNodesByCondition: taintNodesByCondition,
  AlwaysPullImages: alwaysPullImages,
  ImagePolicyWebhook: imagePolicyWebhook,
  PodSecurity: podSecurity,
  PodNodeSelector: podNodeSelector,
  Priority: priority,
  DefaultTolerationSeconds: defaultTolerationSeconds,
  PodTolerationRestriction: podTolerationRestriction,
  EventRateLimit: eventRateLimit,
  ExtendedResourceToleration: extendedResourceToleration,
  DefaultStorageClass: defaultStorageClass,
  StorageObjectInUseProtection: storageObjectInUseProtection,
  PodGroupProtection: podGroupProtection,
  OwnerReferencesPermissionEnforcement: ownerReferencesPermissionEnforcement,
  PersistentVolumeClaimResize: persistentVolumeClaimResize,
  RuntimeClass: runtimeClass,
  DefaultIngressClass: defaultIngressClass,
  DenyServiceExternalIPs: denyServiceExternalIPs,
  PodTopologyLabels: podTopologyLabels,
  CertificateApproval: certificateApproval,
  CertificateSigning: certificateSigning,
  ClusterTrustBundleAttest: clusterTrustBundleAttest,
  CertificateSubjectRestriction: certificateSubjectRestriction,
  NodeDeclaredFeatureValidator: nodeDeclaredFeatureValidator,
  PodResizeValidator: podResizeValidator,
  MutatingAdmissionPolicy: mutatingAdmissionPolicy,
  MutatingAdmissionWebhook: mutatingAdmissionWebhook,
  ValidatingAdmissionPolicy: validatingAdmissionPolicy,
  ValidatingAdmissionWebhook: validatingAdmissionWebhook,
  ResourceQuota: resourceQuota,
  AlwaysDeny: alwaysDeny,
};

const offByDefault: readonly string[] = [
  ...[
    "AlwaysAdmit",
    "AlwaysDeny",
    "AlwaysPullImages",
    "DenyServiceExternalIPs",
    "ExtendedResourceToleration",
  ],
  ...[
    "EventRateLimit",
    "ImagePolicyWebhook",
    "LimitPodHardAntiAffinityTopology",
    "NamespaceAutoProvision",
    "NamespaceExists",
  ],
  ...[
    "NodeRestriction",
    "OwnerReferencesPermissionEnforcement",
    "PodNodeSelector",
    "PodTolerationRestriction",
  ],
];

/** The plugins that apply the rules of a cluster's users. */
const policyPlugins: readonly string[] = [
  "LimitRanger",
  "ImagePolicyWebhook",
  "PodSecurity",
  "PodNodeSelector",
  "PodTolerationRestriction",
  "MutatingAdmissionPolicy",
  "MutatingAdmissionWebhook",
  "ValidatingAdmissionPolicy",
  "ValidatingAdmissionWebhook",
  "ResourceQuota",
];

const skippedIf = (
  isExempt: (request: AdmissionRequest) => boolean,
  plugin: AdmissionPlugin,
): AdmissionPlugin => ({
  admit: plugin.admit && ((request) => (isExempt(request) ? undefined : plugin.admit!(request))),
  validate:
    plugin.validate && ((request) => (isExempt(request) ? undefined : plugin.validate!(request))),
});

export const admissionPlugins: readonly string[] = Object.keys(table);

export class Admission {
  readonly #source: AdmissionSource;
  readonly #mutating: Chain;
  readonly #validating: Chain;
  /** The phases for token and access reviews. */
  readonly #reviewPhases: readonly Chain[];

  /** Runs the default plugins plus `enabled`, minus `disabled`. */
  constructor(
    source: AdmissionSource,
    settings: ApiServerSettings,
    {
      enabled = [],
      disabled = [],
      configured = {},
      exemption,
    }: {
      enabled?: readonly string[];
      disabled?: readonly string[];
      configured?: PluginConfigurations;
      exemption?: PolicyExemption | undefined;
    } = {},
  ) {
    const isOn = (name: string) =>
      !disabled.includes(name) && (enabled.includes(name) || !offByDefault.includes(name));
    const create = (name: string): AdmissionPlugin => {
      const plugin = table[name]!(source, settings, configured);
      if (!exemption || !policyPlugins.includes(name)) return plugin;
      return skippedIf((request) => exemption(request, source), plugin);
    };
    const plugins = admissionPlugins.filter(isOn).map((name) => [name, create(name)] as const);
    this.#source = source;
    this.#mutating = new Chain("admit", plugins, source.metrics);
    this.#validating = new Chain("validate", plugins, source.metrics);
    const webhooks = plugins.filter(([name]) => name.endsWith("AdmissionWebhook"));
    const phases = ["admit", "validate"] as const;
    this.#reviewPhases = source.gates.enabled("ExcludeAdmissionWebhookVirtualResources")
      ? []
      : phases.map((phase) => new Chain(phase, webhooks, source.metrics));
  }

  /** Both phases for a token or access review, to which only webhooks apply. */
  async admitReview(request: AdmissionRequest): Promise<void> {
    for (const phase of this.#reviewPhases) await phase.run(request);
  }

  /** The mutating phase, which changes `request.object`. Throws a StatusError to refuse. */
  async admit(request: AdmissionRequest): Promise<void> {
    if (request.context.skipAdmission) return;
    if (!request.hasGeneratedName) return this.#mutating.run(request);
    // A mutator may choose the name or its prefix, so it does not see the generated one.
    const { name, generateName: prefix } = request.object.metadata;
    request.object.metadata.name = undefined;
    await this.#mutating.run(request);
    const { metadata } = request.object;
    if (!metadata.name && metadata.generateName)
      metadata.name = metadata.generateName === prefix ? name : generateName(metadata.generateName);
  }

  /** The validating phase, which sees the final object. Throws a StatusError to deny. */
  async validate(request: AdmissionRequest): Promise<void> {
    checkPolicyIsEnforced(this.#source, request);
    if (request.context.skipAdmission) return;
    checkCalicoRelations(this.#source, request);
    await this.#validating.run(request);
  }
}
