// kube-controller-manager's flags that have nothing to do here.
import { each, refuses, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";
import { client, common, delegated, leader, serving, versioned } from "./common.ts";

const NO_CLOUD = "there are no cloud providers";
const NO_DELAY = "upstream ignores it too; use --horizontal-pod-autoscaler-downscale-stabilization";
const NO_VOLUMES = "volume recycling is not supported";
const NO_SERVING_SIGNER = "there is no signer of serving certificates for Services";
const WATCHED = "nodes are reconciled when their volumes change";
const AT_ONCE = "changes are written immediately";

export const unusedManagerFlags: UnusedFlags = {
  ...common,
  ...versioned,
  ...serving,
  ...delegated,
  ...client,
  ...leader,
  "cidr-allocator-type": refuses("all nodes get equal-sized parts of --cluster-cidr", "RangeAllocator"),
  ...each("cloud-config cloud-provider external-cloud-volume-plugin", refuses(NO_CLOUD, "external")),
  ...each("allow-untagged-cloud configure-cloud-routes", toggles(NO_CLOUD, "true", "false")),
  "route-reconciliation-period": tunes(NO_CLOUD),
  "cluster-domain": tunes(NO_SERVING_SIGNER, "cluster.local"),
  "cluster-name": tunes(NO_CLOUD, "kubernetes"),
  ...each(
    ["certificate", "eviction-request", "imperative-eviction-responder", "validating-admission-policy-status"]
      .map((what) => `concurrent-${what}-syncs`)
      .join(" "),
    tunes("kubun has no such controller"),
  ),
  "concurrent-service-syncs": tunes("load balancer addresses are assigned one Service at a time", "1"),
  "controller-shutdown-timeout": tunes("this timeout cannot be configured"),
  "controller-start-interval": tunes("controllers start together", "0s", "0"),
  "disable-attach-detach-reconcile-sync": toggles(WATCHED, "true", "false"),
  "attach-detach-reconcile-sync-period": tunes(WATCHED),
  "enable-dynamic-provisioning": toggles("use a StorageClass without a provisioner instead", "true"),
  "enable-hostpath-provisioner": toggles(NO_VOLUMES, "false"),
  ...each(
    "flex-volume-plugin-dir pv-recycler-increment-timeout-nfs pv-recycler-minimum-timeout-hostpath " +
      "pv-recycler-minimum-timeout-nfs pv-recycler-pod-template-filepath-hostpath pv-recycler-pod-template-filepath-nfs " +
      "pv-recycler-timeout-increment-hostpath pvclaimbinder-sync-period",
    tunes(NO_VOLUMES),
  ),
  "enable-garbage-collector": toggles("use --controllers=-garbage-collector-controller to disable it", "true"),
  "enable-leader-migration": toggles(NO_CLOUD, "false"),
  "leader-elect-recovery-deadline": tunes("a leader gives up after --leader-elect-renew-deadline", "0s", "0"),
  "leader-migration-config": refuses(NO_CLOUD),
  ...each(
    "endpoint-updates-batch-period endpointslice-updates-batch-period mirroring-endpointslice-updates-batch-period",
    tunes(AT_ONCE, "0s", "0"),
  ),
  ...each("max-endpoints-per-slice mirroring-max-endpoints-per-subset", tunes("a slice has up to 100 endpoints", "100", "1000")),
  "mirroring-concurrent-service-endpoint-syncs": tunes("kubun has no such controller"),
  ...each("horizontal-pod-autoscaler-downscale-delay horizontal-pod-autoscaler-upscale-delay", tunes(NO_DELAY)),
  "kubernetes-service-account-token-cleanup-period": tunes("kubun has no such controller"),
  "large-cluster-size-threshold": tunes("upstream's default is always used", "50"),
  "min-resync-period": tunes("informers do not resync while their watches are open"),
  "namespace-sync-period": tunes("informers do not resync while their watches are open"),
  ...each(
    "node-cidr-mask-size-ipv4 node-cidr-mask-size-ipv6",
    tunes("--node-cidr-mask-size applies to the IP family of --cluster-cidr", "24", "64"),
  ),
  "secondary-node-eviction-rate": tunes("upstream's default is always used", "0.01"),
  ...each("service-serving-signer-cert service-serving-signer-key service-serving-trust-bundle", refuses(NO_SERVING_SIGNER)),
  "unhealthy-zone-threshold": tunes("upstream's default is always used", "0.55"),
};
