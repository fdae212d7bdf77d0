// Counts the decisions of Pod Security, with upstream's labels.
import { type KubernetesVersion, minorOf } from "../../../api/version.ts";
import type { Labels } from "../../../platform/metrics.ts";
import type { AdmissionMetrics } from "../../model/admission-metrics.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { Policy, Standard } from "./standards.ts";

const requestLabels = ({ operation, kind, subresource = "" }: AdmissionRequest): Labels => ({
  request_operation: operation,
  resource: kind.kind === "Pod" ? "pod" : "controller",
  subresource,
});

/** Later versions share one label, because a namespace can name any number. */
function versionLabel({ level, minor }: Standard, version: KubernetesVersion): string {
  if (level === "privileged" || minor === Number.POSITIVE_INFINITY) return "latest";
  return minor > minorOf(version) ? "future" : `v1.${minor}`;
}

export class PodSecurityMetrics {
  readonly #metrics: AdmissionMetrics;

  constructor(metrics: AdmissionMetrics) {
    this.#metrics = metrics;
    // As upstream, the usual series exist from the start, so that rate() sees their first request.
    for (const operation of ["create", "update"]) {
      const pod = { request_operation: operation, resource: "pod", subresource: "" };
      metrics.podSecurityExemptions.inc(0, pod);
      metrics.podSecurityExemptions.inc(0, { ...pod, resource: "controller" });
      metrics.podSecurityEvaluations.inc(0, {
        decision: "allow",
        mode: "enforce",
        policy_level: "privileged",
        policy_version: "latest",
        ...pod,
      });
    }
  }

  evaluated(
    request: AdmissionRequest,
    policy: Policy,
    mode: keyof Policy,
    decision: "allow" | "deny",
  ): void {
    this.#metrics.podSecurityEvaluations.inc(1, {
      decision,
      mode,
      policy_level: policy[mode].level,
      policy_version: versionLabel(policy[mode], request.gates.version),
      ...requestLabels(request),
    });
  }

  exempted(request: AdmissionRequest): void {
    this.#metrics.podSecurityExemptions.inc(1, requestLabels(request));
  }

  foundInvalidLabels(request: AdmissionRequest): void {
    this.#metrics.podSecurityErrors.inc(1, { fatal: "false", ...requestLabels(request) });
  }
}
