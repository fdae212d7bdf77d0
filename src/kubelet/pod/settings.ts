// The kubelet's settings for how pods run.
import { parseDuration } from "../../api/codec/time.ts";
import { bool, duration, type Option } from "../../api/options/option.ts";
import { UNPROBED_READY_DELAY } from "../../pod/probe-results.ts";
import { defaultIfZero } from "../node/settings.ts";

const statsPeriod: Option<number> = {
  ...duration(
    60_000,
    "measure the usage of each volume this often, plus up to as much again; negative disables it",
  ),
  parse: (s) => parseDuration(s) / 1e6,
};

export const podOptions = {
  syncFrequency: defaultIfZero(
    duration(
      60_000,
      "refresh the ConfigMap and Secret volumes of running pods this often, plus up to half",
    ),
  ),
  volumeStatsAggPeriod: defaultIfZero(statsPeriod),
  unprobedReadyDelay: duration(
    UNPROBED_READY_DELAY,
    "how long a container without a readiness or startup probe must run before its status shows it running and ready",
  ),
  allowUnenforcedLimits: bool(
    false,
    "run pods although this machine lacks the cgroups that enforce their CPU and memory limits",
  ),
};
