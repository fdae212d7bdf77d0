// The named selections of upstream's specs.

export interface SpecSet {
  description: string;
  /** Ginkgo's --label-filter. */
  labels: string;
  /** Ginkgo's --focus. */
  focus?: string;
  upFlags?: readonly string[];
  /** Whether its specs disturb each other, although upstream does not label them Serial. */
  isSerial?: boolean;
  /** Whether every spec must pass. */
  allowsNoExceptions?: boolean;
}

/** Matches the names of the specs that mount NFS. */
export const NFS = "NFS|Driver: nfs";

const SAFE = "!Disruptive && !Flaky";
const PARALLEL = `!Slow && !Serial && ${SAFE}`;
const KIND_JOB = `Feature: isEmpty && ${PARALLEL}`;

export const sets: Readonly<Record<string, SpecSet>> = {
  conformance: {
    description: "the conformance suite",
    labels: "Conformance",
    allowsNoExceptions: true,
  },
  "kind-job": {
    description: "what upstream runs on kind before each merge",
    labels: KIND_JOB,
  },
  networking: {
    description: "that job's networking specs, and those of NetworkPolicy",
    labels: `sig-network && Feature: isSubsetOf { NetworkPolicy, Networking-DNS } && ${PARALLEL}`,
  },
  "dual-stack": {
    description: "the specs for IPv4 beside IPv6",
    labels: `Feature: consistsOf IPv6DualStack && ${SAFE}`,
    upFlags: ["--pod-cidr=10.244.0.0/16,fd44::/48", "--service-cidr=10.96.0.0/12,fd96::/112"],
  },
  nfs: { description: "the specs for NFS volumes", labels: KIND_JOB, focus: NFS },
  snapshots: {
    description: "volume snapshots; pass their CRDs and controller with --manifests",
    labels: `Feature: consistsOf VolumeSnapshotDataSource && !Serial && ${SAFE}`,
  },
  autoscaling: {
    description: "the HorizontalPodAutoscaler",
    labels: `Feature: consistsOf HPA && ${SAFE}`,
  },
  "pod-groups": {
    description: "Workloads, gangs and their preemption",
    labels: "FeatureGate: consistsOf GenericWorkload",
    // The specs of preemption all add one extended resource to a node, and remove it.
    isSerial: true,
    upFlags: [
      "--feature-gates=GenericWorkload=true",
      "--apiserver-arg=runtime-config=scheduling.k8s.io/v1beta1=true",
    ],
  },
  serial: {
    description: "the specs that must run alone, apart from conformance",
    labels: `Feature: isEmpty && Serial && !Conformance && !Slow && ${SAFE}`,
  },
  slow: {
    description: "the slow specs, apart from conformance",
    labels: `Feature: isEmpty && Slow && !Conformance && !Serial && ${SAFE}`,
  },
};

/** These contact hosts on the internet or in a cloud. None is part of conformance. */
export const OUTSIDE_HOSTS = "Internet connection|Provider:gce|DNS configMap nameserver";
