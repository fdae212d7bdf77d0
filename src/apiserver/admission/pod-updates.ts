// Refuses changes of a running pod that its node could never carry out: the plugins
// NodeDeclaredFeatureValidator and PodResizeValidator.
import type * as core from "../../api/gen/core/v1.ts";
import { featuresRequiredByUpdate, missingFeatures } from "../../api/rules/declared-features.ts";
import { podRequests, resourceAmount } from "../../api/rules/resources.ts";
import { forbidden, StatusError } from "../../api/status.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "./model/admission.ts";

/** The pod, if the request changes the spec of a scheduled pod. */
function changedPod({ kind, operation, object, old }: AdmissionRequest): core.Pod | undefined {
  if (operation !== "update" || kind.group !== "" || kind.kind !== "Pod") return undefined;
  const pod = object as core.Pod;
  return pod.spec.nodeName && pod.metadata.generation !== old?.metadata.generation
    ? pod
    : undefined;
}

function forbiddenError(pod: core.Pod, why: string, cause?: string): StatusError {
  const { status } = forbidden({ resource: "pods" }, pod.metadata.name ?? "", why);
  return new StatusError(
    cause ? { ...status, details: { ...status.details, causes: [{ reason: cause }] } } : status,
  );
}

async function nodeOf(pod: core.Pod, source: AdmissionSource): Promise<core.Node> {
  const node = await source.get("", "nodes", undefined, pod.spec.nodeName!);
  if (!node) throw forbiddenError(pod, `node ${JSON.stringify(pod.spec.nodeName)} not found`);
  return node as core.Node;
}

async function checkFeatures(
  pod: core.Pod,
  needed: readonly string[],
  source: AdmissionSource,
): Promise<void> {
  const missing = missingFeatures(needed, (await nodeOf(pod, source)).status?.declaredFeatures);
  if (missing.length > 0)
    throw forbiddenError(
      pod,
      `pod update requires features ${missing.join(", ")} which are not available on node ${JSON.stringify(pod.spec.nodeName)}`,
    );
}

export const nodeDeclaredFeatureValidator: AdmissionPluginFactory = (source) => ({
  validate(request) {
    const pod =
      request.subresource === "resize" &&
      source.gates.enabled("NodeDeclaredFeatures") &&
      changedPod(request);
    const needed = pod ? featuresRequiredByUpdate((request.old as core.Pod).spec, pod.spec) : [];
    if (pod && needed.length > 0) return checkFeatures(pod, needed, source);
  },
});

async function checkResize(pod: core.Pod, source: AdmissionSource): Promise<void> {
  const { metadata, status } = await nodeOf(pod, source);
  const os = metadata.labels?.["kubernetes.io/os"] ?? "linux";
  if (os !== "linux")
    throw forbiddenError(
      pod,
      `pod resize is only supported on linux nodes, node ${JSON.stringify(metadata.name)} is ${JSON.stringify(os)}`,
      "UnsupportedPlatform",
    );
  const requests = podRequests(pod.spec);
  const exceeded = ["cpu", "memory"].flatMap((name) => {
    const [requested, allocatable] = [
      requests.get(name) ?? 0,
      resourceAmount(name, status?.allocatable?.[name] ?? 0),
    ];
    return requested > allocatable
      ? [`${name}, requested: ${requested}, allocatable: ${allocatable}`]
      : [];
  });
  if (exceeded.length > 0)
    throw forbiddenError(
      pod,
      `node didn't have enough allocatable resources: ${exceeded.join("; ")}`,
      "NodeCapacity",
    );
}

export const podResizeValidator: AdmissionPluginFactory = (source) => ({
  validate(request) {
    const pod =
      request.subresource === "resize" &&
      source.gates.has("PodResizeValidator") &&
      changedPod(request);
    if (pod) return checkResize(pod, source);
  },
});
