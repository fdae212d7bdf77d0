import { expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { defaultGates } from "../testing/default-version.ts";
import { controllerDescriptors, enabledControllers, unimplementedWarnings } from "./table.ts";
import { unimplementedControllers } from "./unimplemented.ts";

/** The controllers in `kube-controller-manager --help`, and their names before 1.28. */
const upstream = (
  "bootstrap-signer-controller certificatesigningrequest-approving-controller certificatesigningrequest-cleaner-controller " +
  "certificatesigningrequest-signing-controller cloud-node-lifecycle-controller clusterrole-aggregation-controller cronjob-controller " +
  "daemonset-controller deployment-controller device-taint-eviction-controller disruption-controller endpoints-controller " +
  "endpointslice-controller endpointslice-mirroring-controller ephemeral-volume-controller garbage-collector-controller " +
  "horizontal-pod-autoscaler-controller job-controller kube-apiserver-serving-clustertrustbundle-publisher-controller " +
  "legacy-serviceaccount-token-cleaner-controller namespace-controller node-ipam-controller node-lifecycle-controller " +
  "node-route-controller persistentvolume-attach-detach-controller persistentvolume-binder-controller persistentvolume-expander-controller " +
  "persistentvolume-protection-controller persistentvolumeclaim-protection-controller pod-garbage-collector-controller " +
  "podcertificaterequest-cleaner-controller replicaset-controller replicationcontroller-controller resourceclaim-controller " +
  "resourcequota-controller root-ca-certificate-publisher-controller selinux-warning-controller service-cidr-controller " +
  "service-lb-controller serviceaccount-controller serviceaccount-token-controller statefulset-controller " +
  "storage-version-migrator-controller storageversion-garbage-collector-controller taint-eviction-controller token-cleaner-controller " +
  "ttl-after-finished-controller ttl-controller validatingadmissionpolicy-status-controller volumeattributesclass-protection-controller " +
  "attachdetach bootstrapsigner cloud-node-lifecycle clusterrole-aggregation cronjob csrapproving csrcleaner csrsigning daemonset deployment " +
  "disruption endpoint endpointslice endpointslicemirroring ephemeral-volume garbagecollector horizontalpodautoscaling job " +
  "legacy-service-account-token-cleaner namespace nodeipam nodelifecycle persistentvolume-binder persistentvolume-expander podgc " +
  "pv-protection pvc-protection replicaset replicationcontroller resource-claim-controller resourcequota root-ca-cert-publisher route " +
  "service serviceaccount serviceaccount-token statefulset storage-version-gc svm taint-eviction tokencleaner ttl ttl-after-finished"
).split(" ");

test("every upstream controller name is accepted, and either runs or has a reason not to", () => {
  for (const name of upstream) {
    const summary = unimplementedWarnings([name], defaultGates);
    expect([name, enabledControllers([name]).length + summary.length]).toEqual([name, 1]);
    expect(enabledControllers(["*", `-${name}`])).not.toContain(name);
  }
  expect(
    Object.keys(controllerDescriptors).filter((name) => name in unimplementedControllers),
  ).toEqual([]);
  expect(() => enabledControllers(["*", "-nonsense"])).toThrow(
    '"nonsense" is not in the list of known controllers: ',
  );
});

test("kubeadm's bootstrap controllers run when named, and are off by default", () => {
  const kubeadm = ["*", "bootstrapsigner", "tokencleaner"];
  expect(
    enabledControllers(kubeadm).filter((name) => !enabledControllers(["*"]).includes(name)),
  ).toEqual(["bootstrap-signer-controller", "token-cleaner-controller"]);
  expect(unimplementedWarnings(kubeadm, defaultGates)).toEqual([]);
});

test("an unimplemented controller is reported when its feature gate is enabled", () => {
  const gates = new FeatureGates({ StorageVersionAPI: true }, DEFAULT_VERSION);
  const reason =
    "storageversion-garbage-collector-controller is not running: StorageVersions are not served";
  expect([unimplementedWarnings(["*"], gates), unimplementedWarnings(["job"], gates)]).toEqual([
    [reason],
    [],
  ]);
  expect(
    unimplementedWarnings(["storageversion-garbage-collector-controller"], defaultGates),
  ).toEqual([
    "storageversion-garbage-collector-controller is not running: feature gate StorageVersionAPI is disabled",
  ]);
});
