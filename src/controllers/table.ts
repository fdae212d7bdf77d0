// The descriptors of all controllers. A controller's code is loaded only if it is enabled.
import type { FeatureGates } from "../api/features/gates.ts";
import type { Controller, ControllerContext } from "./framework/context.ts";
import type { ManagerSettings } from "./framework/settings.ts";
import { unimplementedControllers } from "./unimplemented.ts";

export interface ControllerDescriptor {
  /** Aliases that --controllers accepts. */
  readonly aliases?: readonly string[];
  /**
   * The controller's service account in kube-system. Without one, it acts as
   * kube-controller-manager itself.
   */
  readonly serviceAccount?: string;
  /** Whether the controller runs only if --controllers names it. */
  readonly isDisabledByDefault?: boolean;
  /**
   * Creates the controller. Returns undefined if a setting or feature gate that the controller
   * requires is not set.
   */
  create(ctx: ControllerContext, settings: ManagerSettings): Promise<Controller | undefined>;
}

export const controllerDescriptors: Record<string, ControllerDescriptor> = {
  "deployment-controller": {
    serviceAccount: "deployment-controller",
    aliases: ["deployment"],
    create: async (ctx, s) =>
      (await import("./deployment/controller.ts")).deploymentController(
        ctx,
        s.concurrentDeploymentSyncs,
      ),
  },
  "replicaset-controller": {
    serviceAccount: "replicaset-controller",
    aliases: ["replicaset"],
    create: async (ctx, s) =>
      (await import("./replicaset/controller.ts")).replicaSetController(
        ctx,
        s.concurrentReplicasetSyncs,
      ),
  },
  "replicationcontroller-controller": {
    serviceAccount: "replication-controller",
    aliases: ["replicationcontroller"],
    create: async (ctx, s) =>
      (await import("./replicaset/controller.ts")).replicationController(ctx, s.concurrentRcSyncs),
  },
  "daemonset-controller": {
    serviceAccount: "daemon-set-controller",
    aliases: ["daemonset"],
    create: async (ctx, s) =>
      (await import("./daemonset/controller.ts")).daemonSetController(
        ctx,
        s.concurrentDaemonsetSyncs,
      ),
  },
  "statefulset-controller": {
    serviceAccount: "statefulset-controller",
    aliases: ["statefulset"],
    create: async (ctx, s) =>
      (await import("./statefulset/controller.ts")).statefulSetController(
        ctx,
        s.concurrentStatefulsetSyncs,
      ),
  },
  "job-controller": {
    serviceAccount: "job-controller",
    aliases: ["job"],
    create: async (ctx, s) =>
      (await import("./job/controller.ts")).jobController(ctx, s.concurrentJobSyncs),
  },
  "cronjob-controller": {
    serviceAccount: "cronjob-controller",
    aliases: ["cronjob"],
    create: async (ctx, s) =>
      (await import("./cronjob/controller.ts")).cronJobController(ctx, s.concurrentCronJobSyncs),
  },
  "disruption-controller": {
    serviceAccount: "disruption-controller",
    aliases: ["disruption"],
    create: async (ctx, s) =>
      (await import("./disruption/controller.ts")).disruptionController(
        ctx,
        s.concurrentDisruptionSyncs,
      ),
  },
  "ttl-after-finished-controller": {
    serviceAccount: "ttl-after-finished-controller",
    aliases: ["ttl-after-finished"],
    create: async (ctx, s) =>
      (await import("./ttlafterfinished/controller.ts")).ttlAfterFinishedController(
        ctx,
        s.concurrentTtlAfterFinishedSyncs,
      ),
  },
  "endpointslice-controller": {
    serviceAccount: "endpointslice-controller",
    aliases: ["endpointslice"],
    create: async (ctx, s) =>
      (await import("./endpointslice/controller.ts")).endpointSliceController(
        ctx,
        s.concurrentServiceEndpointSyncs,
        s.components,
      ),
  },
  "endpointslice-mirroring-controller": {
    serviceAccount: "endpointslicemirroring-controller",
    aliases: ["endpointslicemirroring"],
    create: async (ctx, s) =>
      (await import("./endpointslicemirroring/controller.ts")).endpointSliceMirroringController(
        ctx,
        s.mirroringConcurrentServiceEndpointSyncs,
        s.mirroringMaxEndpointsPerSubset,
      ),
  },
  "endpoints-controller": {
    serviceAccount: "endpoint-controller",
    aliases: ["endpoint"],
    create: async (ctx, s) =>
      (await import("./endpoints/controller.ts")).endpointsController(
        ctx,
        s.concurrentEndpointSyncs,
        s.components,
      ),
  },
  "horizontal-pod-autoscaler-controller": {
    serviceAccount: "horizontal-pod-autoscaler",
    aliases: ["horizontalpodautoscaling"],
    create: async (ctx, s) => (await import("./podautoscaler/controller.ts")).podAutoscaler(ctx, s),
  },
  "namespace-controller": {
    serviceAccount: "namespace-controller",
    aliases: ["namespace"],
    create: async (ctx, s) =>
      (await import("./namespace/controller.ts")).namespaceController(ctx, s),
  },
  "serviceaccount-controller": {
    serviceAccount: "service-account-controller",
    aliases: ["serviceaccount"],
    create: async (ctx) =>
      (await import("./serviceaccount/controller.ts")).serviceAccountController(ctx),
  },
  "serviceaccount-token-controller": {
    aliases: ["serviceaccount-token"],
    create: async (ctx, { tokenKeyPem, rootCaPem, concurrentServiceaccountTokenSyncs: workers }) =>
      tokenKeyPem
        ? (await import("./serviceaccounttoken/controller.ts")).serviceAccountTokenController(ctx, {
            tokenKeyPem,
            rootCaPem,
            workers,
          })
        : undefined,
  },
  "certificatesigningrequest-signing-controller": {
    serviceAccount: "certificate-controller",
    aliases: ["csrsigning"],
    create: async (ctx, { signingCaOf, clusterSigningDuration }) =>
      signingCaOf
        ? (await import("./certificates/signer.ts")).certificateSigningController(
            ctx,
            signingCaOf,
            clusterSigningDuration,
            5,
          )
        : undefined,
  },
  "certificatesigningrequest-approving-controller": {
    serviceAccount: "certificate-controller",
    aliases: ["csrapproving"],
    create: async (ctx) =>
      (await import("./certificates/approver.ts")).certificateApprovingController(ctx, 5),
  },
  "certificatesigningrequest-cleaner-controller": {
    serviceAccount: "certificate-controller",
    aliases: ["csrcleaner"],
    create: async (ctx) =>
      (await import("./certificates/cleaner.ts")).certificateCleanerController(ctx),
  },
  "podcertificaterequest-cleaner-controller": {
    serviceAccount: "podcertificaterequestcleaner",
    create: async (ctx) =>
      ctx.gates.has("PodCertificatesV1") && ctx.gates.enabled("PodCertificateRequest")
        ? (await import("./certificates/pod-request-cleaner.ts")).podCertificateRequestCleaner(ctx)
        : undefined,
  },
  "kube-apiserver-serving-clustertrustbundle-publisher-controller": {
    serviceAccount: "kube-apiserver-serving-clustertrustbundle-publisher",
    create: async (ctx, { rootCaPem }) =>
      rootCaPem && ctx.gates.enabled("ClusterTrustBundle")
        ? (await import("./rootca/trust-bundle.ts")).trustBundlePublisher(ctx, rootCaPem)
        : undefined,
  },
  "resourcequota-controller": {
    serviceAccount: "resourcequota-controller",
    aliases: ["resourcequota"],
    create: async (ctx, s) =>
      (await import("./resourcequota/controller.ts")).resourceQuotaController(
        ctx,
        s.concurrentResourceQuotaSyncs,
        s.resourceQuotaSyncPeriod,
      ),
  },
  "clusterrole-aggregation-controller": {
    serviceAccount: "clusterrole-aggregation-controller",
    aliases: ["clusterrole-aggregation"],
    create: async (ctx) =>
      (await import("./clusterroleaggregation/controller.ts")).clusterRoleAggregationController(
        ctx,
      ),
  },
  "root-ca-certificate-publisher-controller": {
    serviceAccount: "root-ca-cert-publisher",
    aliases: ["root-ca-cert-publisher"],
    create: async (ctx, s) =>
      s.rootCaPem
        ? (await import("./rootca/controller.ts")).rootCaPublisher(ctx, s.rootCaPem)
        : undefined,
  },
  "persistentvolumeclaim-protection-controller": {
    serviceAccount: "pvc-protection-controller",
    aliases: ["pvc-protection"],
    create: async (ctx) =>
      (await import("./storageprotection/controller.ts")).pvcProtectionController(ctx),
  },
  "persistentvolume-protection-controller": {
    serviceAccount: "pv-protection-controller",
    aliases: ["pv-protection"],
    create: async (ctx) =>
      (await import("./storageprotection/controller.ts")).pvProtectionController(ctx),
  },
  "volumeattributesclass-protection-controller": {
    serviceAccount: "volumeattributesclass-protection-controller",
    create: async (ctx) =>
      ctx.gates.has("VolumeAttributesClassV1") || ctx.gates.enabled("VolumeAttributesClass")
        ? (await import("./storageprotection/controller.ts")).vacProtectionController(ctx)
        : undefined,
  },
  "service-cidr-controller": {
    serviceAccount: "service-cidrs-controller",
    create: async (ctx) => (await import("./servicecidr/controller.ts")).serviceCidrController(ctx),
  },
  "service-lb-controller": {
    serviceAccount: "service-controller",
    aliases: ["service"],
    create: async (ctx, s) =>
      s.loadBalancerCidr
        ? (await import("./loadbalancer/controller.ts")).loadBalancerController(
            ctx,
            s.loadBalancerCidr,
            s.loadBalancerNodeIp,
            s.externalLoadBalancers,
            s.loadBalancerSeed,
          )
        : undefined,
  },
  "node-ipam-controller": {
    serviceAccount: "node-controller",
    aliases: ["nodeipam"],
    create: async (ctx, s) =>
      s.clusterCidr
        ? (await import("./nodeipam/controller.ts")).nodeIpamController(ctx, s)
        : undefined,
  },
  "node-lifecycle-controller": {
    serviceAccount: "node-controller",
    aliases: ["nodelifecycle"],
    create: async (ctx, s) =>
      (await import("./nodelifecycle/controller.ts")).nodeLifecycleController(ctx, s),
  },
  "taint-eviction-controller": {
    serviceAccount: "node-controller",
    aliases: ["taint-eviction"],
    create: async (ctx) =>
      (await import("./tainteviction/controller.ts")).taintEvictionController(ctx),
  },
  "pod-garbage-collector-controller": {
    serviceAccount: "pod-garbage-collector",
    aliases: ["podgc"],
    create: async (ctx, s) =>
      (await import("./podgc/controller.ts")).podGcController(ctx, s.terminatedPodGcThreshold),
  },
  "persistentvolume-binder-controller": {
    serviceAccount: "persistent-volume-binder",
    aliases: ["persistentvolume-binder"],
    create: async (ctx, settings) =>
      (await import("./persistentvolume/controller.ts")).persistentVolumeBinder(ctx, settings),
  },
  "ephemeral-volume-controller": {
    serviceAccount: "ephemeral-volume-controller",
    aliases: ["ephemeral-volume"],
    create: async (ctx, s) =>
      (await import("./ephemeralvolume/controller.ts")).ephemeralVolumeController(
        ctx,
        s.concurrentEphemeralvolumeSyncs,
      ),
  },
  "persistentvolume-attach-detach-controller": {
    serviceAccount: "attachdetach-controller",
    aliases: ["attachdetach"],
    create: async (ctx, s) =>
      (await import("./attachdetach/controller.ts")).attachDetachController(
        ctx,
        !s.disableForceDetachOnTimeout,
      ),
  },
  "persistentvolume-expander-controller": {
    serviceAccount: "expand-controller",
    aliases: ["persistentvolume-expander"],
    create: async (ctx) =>
      (await import("./volumeexpand/controller.ts")).volumeExpandController(ctx),
  },
  "resourceclaim-controller": {
    serviceAccount: "resource-claim-controller",
    aliases: ["resource-claim-controller"],
    create: async (ctx, s) =>
      ctx.gates.enabled("DynamicResourceAllocation")
        ? (await import("./resourceclaim/controller.ts")).resourceClaimController(
            ctx,
            s.concurrentResourceclaimSyncs || s.concurrentResourceClaimSyncs,
          )
        : undefined,
  },
  "device-taint-eviction-controller": {
    serviceAccount: "device-taint-eviction-controller",
    create: async (ctx, s) =>
      ctx.gates.enabled("DRADeviceTaints")
        ? (await import("./devicetainteviction/controller.ts")).deviceTaintEviction(
            ctx,
            s.concurrentDeviceTaintEvictionSyncs,
          )
        : undefined,
  },
  "ttl-controller": {
    serviceAccount: "ttl-controller",
    aliases: ["ttl"],
    create: async (ctx) => (await import("./ttl/controller.ts")).ttlController(ctx),
  },
  "legacy-serviceaccount-token-cleaner-controller": {
    serviceAccount: "legacy-service-account-token-cleaner",
    aliases: ["legacy-service-account-token-cleaner"],
    create: async (ctx, s) =>
      (await import("./legacytokens/controller.ts")).legacyTokenCleaner(
        ctx,
        s.legacyServiceAccountTokenCleanUpPeriod,
      ),
  },
  "kubun-node-join-controller": {
    create: async (ctx, s) =>
      s.approvesNodeJoins
        ? (await import("./nodejoin/controller.ts")).nodeJoinController(ctx, s)
        : undefined,
  },
  "bootstrap-signer-controller": {
    serviceAccount: "bootstrap-signer",
    aliases: ["bootstrapsigner"],
    isDisabledByDefault: true,
    create: async (ctx) => (await import("./bootstrap/signer.ts")).bootstrapSigner(ctx),
  },
  "token-cleaner-controller": {
    serviceAccount: "token-cleaner",
    aliases: ["tokencleaner"],
    isDisabledByDefault: true,
    create: async (ctx) => (await import("./bootstrap/cleaner.ts")).tokenCleaner(ctx),
  },
  "storage-version-migrator-controller": {
    serviceAccount: "storage-version-migrator-controller",
    aliases: ["svm"],
    create: async (ctx) =>
      ctx.gates.enabled("StorageVersionMigrator")
        ? (await import("./storageversionmigrator/controller.ts")).storageVersionMigrator(ctx, 2)
        : undefined,
  },
  "garbage-collector-controller": {
    serviceAccount: "generic-garbage-collector",
    aliases: ["garbagecollector"],
    create: async (ctx, s) =>
      (await import("./garbagecollector/controller.ts")).garbageCollector(ctx, s.concurrentGcSyncs),
  },
};

type DescriptorsByName = Readonly<Record<string, { readonly aliases?: readonly string[] }>>;

const canonicalNames = (of: DescriptorsByName) =>
  new Map(
    Object.entries(of).flatMap(([name, { aliases = [] }]) =>
      [name, ...aliases].map((n) => [n, name] as const),
    ),
  );

/**
 * The controllers that a --controllers list enables, ignoring unimplemented ones. Throws a
 * RangeError on an unknown name.
 */
export function enabledControllers(list: readonly string[]): string[] {
  const [names, unimplemented] = [
    canonicalNames(controllerDescriptors),
    canonicalNames(unimplementedControllers),
  ];
  const resolve = (name: string): string[] => {
    const found = names.get(name);
    if (found) return [found];
    if (unimplemented.has(name)) return [];
    throw new RangeError(
      `${JSON.stringify(name)} is not in the list of known controllers: ${Object.keys(controllerDescriptors).join(", ")}`,
    );
  };
  const on = new Set(list.filter((n) => n !== "*" && !n.startsWith("-")).flatMap(resolve));
  const off = new Set(list.filter((n) => n.startsWith("-")).flatMap((n) => resolve(n.slice(1))));
  const all = list.includes("*");
  return Object.keys(controllerDescriptors).filter(
    (name) =>
      on.has(name) || (all && !off.has(name) && !controllerDescriptors[name]!.isDisabledByDefault),
  );
}

/**
 * Returns a warning for each unimplemented controller that is requested by name or by its feature
 * gates.
 */
export function unimplementedWarnings(list: readonly string[], gates: FeatureGates): string[] {
  const unimplemented = canonicalNames(unimplementedControllers);
  const named = new Set(list.map((name) => unimplemented.get(name)));
  return Object.entries(unimplementedControllers).flatMap(
    ([name, { reason, requiredFeatureGates = [] }]) => {
      const isOn = gates.allEnabled(requiredFeatureGates.join());
      const isRequested =
        named.has(name) ||
        (requiredFeatureGates.length > 0 && list.includes("*") && !list.includes(`-${name}`));
      if (requiredFeatureGates.length > 0 && !isOn)
        return named.has(name)
          ? [`${name} is not running: feature gate ${requiredFeatureGates.join(", ")} is disabled`]
          : [];
      return isRequested ? [`${name} is not running: ${reason}`] : [];
    },
  );
}
