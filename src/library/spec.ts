// The options of `Cluster.start` that describe the cluster as `kubun up` would.

import { refusalOfGate, unscheduledGates } from "../api/features/refused.ts";
import { DEFAULT_VERSION, parseKubernetesVersion } from "../api/version.ts";
import { checkClusterCidrs } from "../cluster/model/cidr.ts";
import { environmentVersion } from "../cluster/model/default-version.ts";
import { isIPv6Only, parseCidrPair } from "../cluster/model/dual-stack.ts";
import type { ClusterSpec } from "../cluster/model/spec.ts";
import { specFromValues } from "../cluster/model/spec-values.ts";

const addons = ["load-balancers", "console", "provisioner", "runtime-class", "gateway"] as const;

export interface SpecOptions {
  /** Like `--pod-cidr`. The default, "10.244.0.0/16", has a /24 for each of 256 nodes. */
  podCidr?: string;
  /** Like `--service-cidr`. Default "10.96.0.0/16". */
  serviceCidr?: string;
  /**
   * Like `--kubernetes-version`: "1.36", "v1.36.2" or "latest". Default $KUBUN_KUBERNETES_VERSION,
   * or else 1.37.
   */
  kubernetesVersion?: string;
  /** For all components: `{ MutatingAdmissionPolicy: true }`. */
  featureGates?: Readonly<Record<string, boolean>>;
  /** As `--apiserver-arg`: `["enable-admission-plugins=AlwaysPullImages"]`. */
  apiServerArgs?: readonly string[];
  /** As `--controller-manager-arg`: `["controllers=*,-ttl-after-finished"]`. */
  controllerManagerArgs?: readonly string[];
  /** As `--scheduler-arg`. */
  schedulerArgs?: readonly string[];
  /** The fields of a KubeSchedulerConfiguration, such as `profiles`. */
  schedulerConfig?: object;
  /** As `--disable`. */
  disable?: readonly (typeof addons)[number][];
}

/** Throws for a CIDR, a version, a feature gate or an add-on that is not valid. */
export function specOf({
  podCidr = "10.244.0.0/16",
  serviceCidr = "10.96.0.0/16",
  ...rest
}: SpecOptions): ClusterSpec {
  const [pods, services] = [parseCidrPair(podCidr), parseCidrPair(serviceCidr)];
  if (isIPv6Only({ podCidr: pods.primary }))
    throw new RangeError(
      "podCidr must begin with an IPv4 CIDR: simulated pods have IPv4 addresses",
    );
  checkClusterCidrs(pods.primary, services.primary);
  const kubernetesVersion = parseKubernetesVersion(
    rest.kubernetesVersion ?? environmentVersion() ?? DEFAULT_VERSION,
  );
  const features = { ...rest, kubernetesVersion };
  const refusals = unscheduledGates(features).map((name) => refusalOfGate(name, features));
  if (refusals.length > 0) throw new RangeError(`featureGates: ${refusals.join("\n")}`);
  const unknown = rest.disable?.find((name) => !addons.includes(name));
  if (unknown !== undefined)
    throw new RangeError(`disable must be among ${addons.join(", ")}: got ${unknown}`);
  return specFromValues({ ...rest, kubernetesVersion, podCidr, serviceCidr });
}
