// The descriptors of all controllers. A controller's code is loaded only if it is enabled.
import type { FeatureGates } from "../api/features/gates.ts";
import type { Controller, ControllerContext } from "./framework/context.ts";
import type { ManagerSettings } from "./framework/settings.ts";
import { unimplementedControllers } from "./unimplemented.ts";

export interface ControllerDescriptor {
  /** Aliases that --controllers accepts. */
  readonly aliases?: readonly string[];
  /** The controller's service account in kube-system. Without one, it acts as kube-controller-manager itself. */
  readonly account?: string;
  /** Whether the controller runs only if --controllers names it. */
  readonly isDisabledByDefault?: boolean;
  /** Creates the controller. Returns undefined if a setting or feature gate that the controller requires is not set. */
  make(ctx: ControllerContext, settings: ManagerSettings): Promise<Controller | undefined>;
}

export const controllerDescriptors: Record<string, ControllerDescriptor> = {
  "deployment-controller": {
    account: "deployment-controller",
    aliases: ["deployment"],
    make: async (ctx, s) => (await import("./deployment/controller.ts")).deploymentController(ctx, s.concurrentDeploymentSyncs),
  },
  "replicaset-controller": {
    account: "replicaset-controller",
    aliases: ["replicaset"],
    make: async (ctx, s) => (await import("./replicaset/controller.ts")).replicaSetController(ctx, s.concurrentReplicasetSyncs),
  },
  "replicationcontroller-controller": {
    account: "replication-controller",
    aliases: ["replicationcontroller"],
    make: async (ctx, s) => (await import("./replicaset/controller.ts")).replicationController(ctx, s.concurrentRcSyncs),
  },
  "daemonset-controller": {
    account: "daemon-set-controller",
    aliases: ["daemonset"],
    make: async (ctx, s) => (await import("./daemonset/controller.ts")).daemonSetController(ctx, s.concurrentDaemonsetSyncs),
  },
  "statefulset-controller": {
    account: "statefulset-controller",
    aliases: ["statefulset"],
    make: async (ctx, s) => (await import("./statefulset/controller.ts")).statefulSetController(ctx, s.concurrentStatefulsetSyncs),
  },
  "job-controller": {
    account: "job-controller",
    aliases: ["job"],
    make: async (ctx, s) => (await import("./job/controller.ts")).jobController(ctx, s.concurrentJobSyncs),
  },
  "cronjob-controller": {
    account: "cronjob-controller",
    aliases: ["cronjob"],
    make: async (ctx, s) => (await import("./cronjob/controller.ts")).cronJobController(ctx, s.concurrentCronJobSyncs),
  },
  "disruption-controller": {
    account: "disruption-controller",
    aliases: ["disruption"],
    make: async (ctx, s) => (await import("./disruption/controller.ts")).disruptionController(ctx, s.concurrentDisruptionSyncs),
  },
  "ttl-after-finished-controller": {
    account: "ttl-after-finished-controller",
    aliases: ["ttl-after-finished"],
    make: async (ctx, s) =>
      (await import("./ttlafterfinished/controller.ts")).ttlAfterFinishedController(ctx, s.concurrentTtlAfterFinishedSyncs),
  },
  "endpointslice-controller": {
    account: "endpointslice-controller",
    aliases: ["endpointslice"],
    make: async (ctx, s) =>
      (await import("./endpointslice/controller.ts")).endpointSliceController(ctx, s.concurrentServiceEndpointSyncs, s.components),
  },
  "endpointslice-mirroring-controller": {
    account: "endpointslicemirroring-controller",
    aliases: ["endpointslicemirroring"],
    make: async (ctx, s) =>
      (await import("./endpointslicemirroring/controller.ts")).endpointSliceMirroringController(
        ctx,
        s.mirroringConcurrentServiceEndpointSyncs,
        s.mirroringMaxEndpointsPerSubset,
      ),
  },
  "endpoints-controller": {
    account: "endpoint-controller",
    aliases: ["endpoint"],
    make: async (ctx, s) => (await import("./endpoints/controller.ts")).endpointsController(ctx, s.concurrentEndpointSyncs, s.components),
  },
  "horizontal-pod-autoscaler-controller": {
    account: "horizontal-pod-autoscaler",
    aliases: ["horizontalpodautoscaling"],
    make: async (ctx, s) => (await import("./podautoscaler/controller.ts")).podAutoscaler(ctx, s),
  },
  "namespace-controller": {
    account: "namespace-controller",
    aliases: ["namespace"],
    make: async (ctx, s) => (await import("./namespace/controller.ts")).namespaceController(ctx, s.concurrentNamespaceSyncs),
  },
  "serviceaccount-controller": {
    account: "service-account-controller",
    aliases: ["serviceaccount"],
    make: async (ctx) => (await import("./serviceaccount/controller.ts")).serviceAccountController(ctx),
  },
  "serviceaccount-token-controller": {
    aliases: ["serviceaccount-token"],
    make: async (ctx, { tokenKeyPem, rootCaPem, concurrentServiceaccountTokenSyncs: workers }) =>
      tokenKeyPem
        ? (await import("./serviceaccounttoken/controller.ts")).serviceAccountTokenController(ctx, { tokenKeyPem, rootCaPem, workers })
        : undefined,
  },
  "certificatesigningrequest-signing-controller": {
    account: "certificate-controller",
    aliases: ["csrsigning"],
    make: async (ctx, { signingCaOf, clusterSigningDuration }) =>
      signingCaOf
        ? (await import("./certificates/signer.ts")).certificateSigningController(ctx, signingCaOf, clusterSigningDuration, 5)
        : undefined,
  },
  "certificatesigningrequest-approving-controller": {
    account: "certificate-controller",
    aliases: ["csrapproving"],
    make: async (ctx) => (await import("./certificates/approver.ts")).certificateApprovingController(ctx, 5),
  },
  "certificatesigningrequest-cleaner-controller": {
    account: "certificate-controller",
    aliases: ["csrcleaner"],
    make: async (ctx) => (await import("./certificates/cleaner.ts")).certificateCleanerController(ctx),
  },
  "podcertificaterequest-cleaner-controller": {
    account: "podcertificaterequestcleaner",
    make: async (ctx) =>
      ctx.gates.has("PodCertificatesV1") && ctx.gates.enabled("PodCertificateRequest")
        ? (await import("./certificates/pod-request-cleaner.ts")).podCertificateRequestCleaner(ctx)
        : undefined,
  },
  "kube-apiserver-serving-clustertrustbundle-publisher-controller": {
    account: "kube-apiserver-serving-clustertrustbundle-publisher",
    make: async (ctx, { rootCaPem }) =>
      rootCaPem && ctx.gates.has("PodCertificatesV1") && ctx.gates.enabled("ClusterTrustBundle")
        ? (await import("./rootca/trust-bundle.ts")).trustBundlePublisher(ctx, rootCaPem)
        : undefined,
  },
  "resourcequota-controller": {
    account: "resourcequota-controller",
    aliases: ["resourcequota"],
    make: async (ctx, s) =>
      (await import("./resourcequota/controller.ts")).resourceQuotaController(
        ctx,
        s.concurrentResourceQuotaSyncs,
        s.resourceQuotaSyncPeriod,
      ),
  },
  "clusterrole-aggregation-controller": {
    account: "clusterrole-aggregation-controller",
    aliases: ["clusterrole-aggregation"],
    make: async (ctx) => (await import("./clusterroleaggregation/controller.ts")).clusterRoleAggregationController(ctx),
  },
  "root-ca-certificate-publisher-controller": {
    account: "root-ca-cert-publisher",
    aliases: ["root-ca-cert-publisher"],
    make: async (ctx, s) => (s.rootCaPem ? (await import("./rootca/controller.ts")).rootCaPublisher(ctx, s.rootCaPem) : undefined),
  },
  "persistentvolumeclaim-protection-controller": {
    account: "pvc-protection-controller",
    aliases: ["pvc-protection"],
    make: async (ctx) => (await import("./storageprotection/controller.ts")).pvcProtectionController(ctx),
  },
  "persistentvolume-protection-controller": {
    account: "pv-protection-controller",
    aliases: ["pv-protection"],
    make: async (ctx) => (await import("./storageprotection/controller.ts")).pvProtectionController(ctx),
  },
  "volumeattributesclass-protection-controller": {
    account: "volumeattributesclass-protection-controller",
    make: async (ctx) => (await import("./storageprotection/controller.ts")).vacProtectionController(ctx),
  },
  "service-cidr-controller": {
    account: "service-cidrs-controller",
    make: async (ctx) => (await import("./servicecidr/controller.ts")).serviceCidrController(ctx),
  },
  "service-lb-controller": {
    account: "service-controller",
    aliases: ["service"],
    make: async (ctx, s) =>
      s.loadBalancerCidr
        ? (await import("./loadbalancer/controller.ts")).loadBalancerController(
            ctx,
            s.loadBalancerCidr,
            s.loadBalancerNodeIp,
            s.loadBalancerClaims,
          )
        : undefined,
  },
  "node-ipam-controller": {
    account: "node-controller",
    aliases: ["nodeipam"],
    make: async (ctx, s) => (s.clusterCidr ? (await import("./nodeipam/controller.ts")).nodeIpamController(ctx, s) : undefined),
  },
  "node-lifecycle-controller": {
    account: "node-controller",
    aliases: ["nodelifecycle"],
    make: async (ctx, s) => (await import("./nodelifecycle/controller.ts")).nodeLifecycleController(ctx, s),
  },
  "taint-eviction-controller": {
    account: "node-controller",
    aliases: ["taint-eviction"],
    make: async (ctx) => (await import("./tainteviction/controller.ts")).taintEvictionController(ctx),
  },
  "pod-garbage-collector-controller": {
    account: "pod-garbage-collector",
    aliases: ["podgc"],
    make: async (ctx, s) => (await import("./podgc/controller.ts")).podGcController(ctx, s.terminatedPodGcThreshold),
  },
  "persistentvolume-binder-controller": {
    account: "persistent-volume-binder",
    aliases: ["persistentvolume-binder"],
    make: async (ctx) => (await import("./persistentvolume/controller.ts")).persistentVolumeBinder(ctx),
  },
  "ephemeral-volume-controller": {
    account: "ephemeral-volume-controller",
    aliases: ["ephemeral-volume"],
    make: async (ctx, s) =>
      (await import("./ephemeralvolume/controller.ts")).ephemeralVolumeController(ctx, s.concurrentEphemeralvolumeSyncs),
  },
  "persistentvolume-attach-detach-controller": {
    account: "attachdetach-controller",
    aliases: ["attachdetach"],
    make: async (ctx, s) => (await import("./attachdetach/controller.ts")).attachDetachController(ctx, !s.disableForceDetachOnTimeout),
  },
  "persistentvolume-expander-controller": {
    account: "expand-controller",
    aliases: ["persistentvolume-expander"],
    make: async (ctx) => (await import("./volumeexpand/controller.ts")).volumeExpandController(ctx),
  },
  "resourceclaim-controller": {
    account: "resource-claim-controller",
    aliases: ["resource-claim-controller"],
    make: async (ctx, s) =>
      (await import("./resourceclaim/controller.ts")).resourceClaimController(
        ctx,
        s.concurrentResourceclaimSyncs || s.concurrentResourceClaimSyncs,
      ),
  },
  "device-taint-eviction-controller": {
    account: "device-taint-eviction-controller",
    make: async (ctx, s) =>
      ctx.gates.enabled("DRADeviceTaints")
        ? (await import("./devicetainteviction/controller.ts")).deviceTaintEviction(ctx, s.concurrentDeviceTaintEvictionSyncs)
        : undefined,
  },
  "ttl-controller": {
    account: "ttl-controller",
    aliases: ["ttl"],
    make: async (ctx) => (await import("./ttl/controller.ts")).ttlController(ctx),
  },
  "legacy-serviceaccount-token-cleaner-controller": {
    account: "legacy-service-account-token-cleaner",
    aliases: ["legacy-service-account-token-cleaner"],
    make: async (ctx, s) =>
      (await import("./legacytokens/controller.ts")).legacyTokenCleaner(ctx, s.legacyServiceAccountTokenCleanUpPeriod),
  },
  "kubun-node-join-controller": {
    make: async (ctx, s) => (s.admitsNodes ? (await import("./nodejoin/controller.ts")).nodeJoinController(ctx, s) : undefined),
  },
  "bootstrap-signer-controller": {
    account: "bootstrap-signer",
    aliases: ["bootstrapsigner"],
    isDisabledByDefault: true,
    make: async (ctx) => (await import("./bootstrap/signer.ts")).bootstrapSigner(ctx),
  },
  "token-cleaner-controller": {
    account: "token-cleaner",
    aliases: ["tokencleaner"],
    isDisabledByDefault: true,
    make: async (ctx) => (await import("./bootstrap/cleaner.ts")).tokenCleaner(ctx),
  },
  "storage-version-migrator-controller": {
    account: "storage-version-migrator-controller",
    aliases: ["svm"],
    make: async (ctx) =>
      ctx.gates.enabled("StorageVersionMigrator")
        ? (await import("./storageversionmigrator/controller.ts")).storageVersionMigrator(ctx, 2)
        : undefined,
  },
  "garbage-collector-controller": {
    account: "generic-garbage-collector",
    aliases: ["garbagecollector"],
    make: async (ctx, s) => (await import("./garbagecollector/controller.ts")).garbageCollector(ctx, s.concurrentGcSyncs),
  },
};

type Named = Readonly<Record<string, { readonly aliases?: readonly string[] }>>;

const byName = (of: Named) =>
  new Map(Object.entries(of).flatMap(([name, { aliases = [] }]) => [name, ...aliases].map((n) => [n, name] as const)));

/** The controllers that a --controllers list enables, ignoring unimplemented ones. Throws a RangeError on an unknown name. */
export function enabledControllers(list: readonly string[]): string[] {
  const [names, others] = [byName(controllerDescriptors), byName(unimplementedControllers)];
  const resolve = (name: string): string[] => {
    const found = names.get(name);
    if (found) return [found];
    if (others.has(name)) return [];
    throw new RangeError(
      `${JSON.stringify(name)} is not in the list of known controllers: ${Object.keys(controllerDescriptors).join(", ")}`,
    );
  };
  const on = new Set(list.filter((n) => n !== "*" && !n.startsWith("-")).flatMap(resolve));
  const off = new Set(list.filter((n) => n.startsWith("-")).flatMap((n) => resolve(n.slice(1))));
  const all = list.includes("*");
  return Object.keys(controllerDescriptors).filter(
    (name) => on.has(name) || (all && !off.has(name) && !controllerDescriptors[name]!.isDisabledByDefault),
  );
}

/** Returns a warning for each unimplemented controller that is requested by name or by its feature gates. */
export function unimplementedWarnings(list: readonly string[], gates: FeatureGates): string[] {
  const others = byName(unimplementedControllers);
  const named = new Set(list.map((name) => others.get(name)));
  return Object.entries(unimplementedControllers).flatMap(([name, { why, requiredFeatureGates = [] }]) => {
    const isOn = gates.allEnabled(requiredFeatureGates.join());
    const isRequested = named.has(name) || (requiredFeatureGates.length > 0 && list.includes("*") && !list.includes(`-${name}`));
    if (requiredFeatureGates.length > 0 && !isOn)
      return named.has(name) ? [`${name} is not running: feature gate ${requiredFeatureGates.join(", ")} is disabled`] : [];
    return isRequested ? [`${name} is not running: ${why}`] : [];
  });
}
