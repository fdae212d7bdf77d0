// The options of kube-scheduler, with upstream's names and defaults.
import { controlPlaneGatesOption, kubernetesVersion } from "../api/features/option.ts";
import { duration } from "../api/options/option.ts";
import { rateLimitOptions } from "../client/rate-limit.ts";

export const schedulerOptions = {
  kubernetesVersion,
  featureGates: controlPlaneGatesOption,
  ...rateLimitOptions("the scheduler", 100),
  podMaxInUnschedulablePodsDuration: duration(
    300_000,
    "maximum time before an unschedulable pod is retried",
  ),
};
