// kube-controller-manager's flags that kubun does not implement.
import { each, refuses, restricts, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";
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
  ...each("allow-untagged-cloud configure-cloud-routes", toggles(NO_CLOUD, "false")),
  "route-reconciliation-period": tunes(NO_CLOUD),
  "cluster-domain": tunes(NO_SERVING_SIGNER, "cluster.local"),
  "cluster-name": tunes(NO_CLOUD, "kubernetes"),
  "concurrent-certificate-syncs": tunes("the certificate controllers have a fixed number of workers"),
  ...each(
    "concurrent-eviction-request-syncs concurrent-imperative-eviction-responder-syncs",
    tunes("EvictionRequests are not implemented"),
  ),
  "concurrent-validating-admission-policy-status-syncs": tunes("the API server writes the status of these policies"),
  "concurrent-service-syncs": tunes("load balancer addresses are assigned one Service at a time", "1"),
  "controller-shutdown-timeout": tunes("a shutdown waits until every controller has stopped"),
  "controller-start-interval": tunes("controllers start together", "0s", "0"),
  "disable-attach-detach-reconcile-sync": toggles(WATCHED, "true"),
  "attach-detach-reconcile-sync-period": tunes(WATCHED),
  "enable-dynamic-provisioning": toggles("use a StorageClass without a provisioner instead", "true"),
  "enable-hostpath-provisioner": toggles("'kubun provisioner' provisions local volumes", "false"),
  "flex-volume-plugin-dir": tunes("FlexVolume is not supported"),
  "pvclaimbinder-sync-period": tunes("PVCs are bound when they or their volumes change"),
  ...each(
    "pv-recycler-increment-timeout-nfs pv-recycler-minimum-timeout-hostpath " +
      "pv-recycler-minimum-timeout-nfs pv-recycler-pod-template-filepath-hostpath pv-recycler-pod-template-filepath-nfs " +
      "pv-recycler-timeout-increment-hostpath",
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
  "max-endpoints-per-slice": tunes("a slice has up to 100 endpoints", "100"),
  ...each("horizontal-pod-autoscaler-downscale-delay horizontal-pod-autoscaler-upscale-delay", tunes(NO_DELAY)),
  "kubernetes-service-account-token-cleanup-period": restricts(tunes("use --legacy-service-account-token-clean-up-period")),
  "large-cluster-size-threshold": tunes("a zone is large if it has more than 50 nodes", "50"),
  "min-resync-period": tunes("informers do not resync while their watches are open"),
  "namespace-sync-period": tunes("informers do not resync while their watches are open"),
  ...each(
    "node-cidr-mask-size-ipv4 node-cidr-mask-size-ipv6",
    tunes("--node-cidr-mask-size applies to the IP family of --cluster-cidr", "24", "64"),
  ),
  "secondary-node-eviction-rate": tunes("a large unhealthy zone evicts 0.01 nodes a second", "0.01"),
  ...each("service-serving-signer-cert service-serving-signer-key service-serving-trust-bundle", refuses(NO_SERVING_SIGNER)),
  "unhealthy-zone-threshold": tunes("a zone is unhealthy if 55% of its nodes are", "0.55"),
};
