// The rules between the kubelet's settings (upstream's ValidateKubeletConfiguration). A setting's
// parser has its own rules, and node/reserved.ts checks the node's capacity when the kubelet starts.
import { formatDuration } from "../api/codec/time.ts";
import { thresholdsOf } from "./model/thresholds.ts";
import { nodeIPProblem } from "./node/addresses.ts";
import { reservedCgroups } from "./node/reserved-cgroups.ts";
import type { KubeletSettings } from "./settings.ts";
import { shutdownGroups } from "./shutdown/groups.ts";
import { machineCpus } from "./topology/machine.ts";

type Rule = (settings: KubeletSettings) => string | false;

const rules: readonly Rule[] = [
  ({ nodeIP }) => {
    const problem = nodeIPProblem(nodeIP);
    return problem !== undefined && `bad --node-ip ${JSON.stringify(nodeIP)}: ${problem}`;
  },
  ({ imageGCLowThresholdPercent: low, imageGCHighThresholdPercent: high }) =>
    low >= high &&
    `imageGCLowThresholdPercent (--image-gc-low-threshold) ${low} must be less than imageGCHighThresholdPercent (--image-gc-high-threshold) ${high}`,
  ({ imageMinimumGCAge: min, imageMaximumGCAge: max }) =>
    max > 0 &&
    max <= min &&
    `imageMaximumGCAge ${formatDuration(max * 1e6)} must be greater than imageMinimumGCAge ${formatDuration(min * 1e6)}`,
  (settings) =>
    settings.preloadedImagesVerificationAllowlist.length > 0 &&
    settings.imagePullCredentialsVerificationPolicy !== "NeverVerifyAllowlistedImages" &&
    "preloadedImagesVerificationAllowlist needs the imagePullCredentialsVerificationPolicy NeverVerifyAllowlistedImages",
  ({ serializeImagePulls, maxParallelImagePulls }) =>
    serializeImagePulls &&
    maxParallelImagePulls > 1 &&
    "maxParallelImagePulls must not be larger than 1 with serializeImagePulls (--serialize-image-pulls)",
  ({ reservedMemory }) =>
    Object.values(reservedMemory).some((byNode) => Object.values(byNode).includes(0)) &&
    "reservedMemory (--reserved-memory) may not be zero",
  ({ reservedSystemCPUs: reserved }) => {
    const online = reserved.length > 0 ? machineCpus().map(({ id }) => id) : [];
    const unknown = reserved.find((id) => !online.includes(id));
    return unknown !== undefined && `--reserved-cpus: this machine has no CPU ${unknown}`;
  },
];

/** Throws for settings with which upstream's kubelet would not start on this machine. */
export function validateSettings(settings: KubeletSettings): void {
  const broken = rules.flatMap((rule) => rule(settings) || []);
  if (broken.length > 0) throw new Error(`invalid configuration: ${broken.join("; ")}`);
  reservedCgroups(settings);
  shutdownGroups(settings);
  thresholdsOf(settings);
}
