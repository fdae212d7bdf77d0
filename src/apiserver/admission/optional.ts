// Admission plugins that are disabled by default.

import type * as core from "../../api/gen/core/v1.ts";
import { allContainers } from "../../api/rules/pods.ts";
import { aggregateMessages, ClientMistakeError, forbidden, StatusError } from "../../api/status.ts";
import { isExtendedResource } from "../../api/validation/resource-names.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import { type AdmissionPluginFactory, mustGetNamespace, refusal } from "./model/admission.ts";

const HOSTNAME_LABEL = "kubernetes.io/hostname";

const isPod = ({ kind, subresource }: AdmissionRequest) =>
  kind.group === "" && kind.kind === "Pod" && !subresource;
const forbiddenError = (pod: core.Pod, why: string) =>
  forbidden({ resource: "pods" }, pod.metadata.name ?? "", why);

export const alwaysDeny: AdmissionPluginFactory = () => ({
  validate(request) {
    throw refusal(request, "admission control is denying all modifications");
  },
});

/** Whether the request creates a pod, or gives it an image that it did not have. */
function addsImage(request: AdmissionRequest): boolean {
  if (!isPod(request) || request.operation === "delete") return false;
  if (!request.old) return true;
  const oldImages = new Set(allContainers((request.old as core.Pod).spec).map((c) => c.image));
  return allContainers((request.object as core.Pod).spec).some((c) => !oldImages.has(c.image));
}

const pullPolicies = (spec: core.PodSpec): { path: string; policy: string | undefined }[] => [
  ...(["initContainers", "containers", "ephemeralContainers"] as const).flatMap((list) =>
    (spec[list] ?? []).map((c, i) => ({
      path: `spec.${list}[${i}].imagePullPolicy`,
      policy: c.imagePullPolicy,
    })),
  ),
  ...(spec.volumes ?? []).flatMap(({ image }, i) =>
    image ? { path: `spec.volumes[${i}].image.pullPolicy`, policy: image.pullPolicy } : [],
  ),
];

/** Keeps users from running cached images for which they have no pull credentials. */
export const alwaysPullImages: AdmissionPluginFactory = () => ({
  admit(request) {
    if (!addsImage(request)) return;
    const { spec } = request.object as core.Pod;
    for (const c of allContainers(spec)) c.imagePullPolicy = "Always";
    for (const v of spec.volumes ?? []) if (v.image) v.image.pullPolicy = "Always";
  },
  // A mutating webhook or policy runs after `admit`, and can change the pull policy again.
  validate(request) {
    if (!addsImage(request)) return;
    const pod = request.object as core.Pod;
    const messages = pullPolicies(pod.spec)
      .filter(({ policy }) => policy !== "Always")
      .map(
        ({ path, policy }) =>
          forbiddenError(pod, `${path}: Unsupported value: "${policy}": supported values: "Always"`)
            .message,
      );
    // Upstream aggregates the errors, which turns their status 403 into 500.
    if (messages.length > 0) throw new ClientMistakeError(aggregateMessages(messages));
  },
});

export const limitPodHardAntiAffinityTopology: AdmissionPluginFactory = () => ({
  validate(request) {
    if (!isPod(request) || request.operation === "delete") return;
    const pod = request.object as core.Pod;
    const other =
      pod.spec.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.find(
        (term) => term.topologyKey !== HOSTNAME_LABEL,
      );
    if (other)
      throw forbiddenError(
        pod,
        `affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey ${other.topologyKey} but only key ${HOSTNAME_LABEL} is allowed`,
      );
  },
});

export const denyServiceExternalIPs: AdmissionPluginFactory = () => ({
  validate({ kind, subresource, operation, object, old }) {
    if (kind.group !== "" || kind.kind !== "Service" || subresource || operation === "delete")
      return;
    const before = (old as core.Service | undefined)?.spec.externalIPs ?? [];
    if ((object as core.Service).spec.externalIPs?.some((ip) => !before.includes(ip)))
      throw forbidden(
        { resource: "services" },
        object.metadata.name ?? "",
        "Use of external IPs is denied by admission control",
      );
  },
});

/** Tolerates taints that are named after the pod's extended resources. */
export const extendedResourceToleration: AdmissionPluginFactory = () => ({
  admit(request) {
    if (!isPod(request) || request.operation === "delete") return;
    const { spec } = request.object as core.Pod;
    const containers = [...(spec.containers ?? []), ...(spec.initContainers ?? [])];
    const names = new Set(
      containers
        .flatMap((c) => Object.keys(c.resources?.requests ?? {}))
        .filter(isExtendedResource),
    );
    const existing = spec.tolerations ?? [];
    const missing = [...names]
      .sort()
      .filter(
        (key) =>
          !existing.some(
            (t) => t.key === key && t.operator === "Exists" && t.effect === "NoSchedule",
          ),
      );
    if (missing.length === 0) return;
    spec.tolerations = [
      ...existing,
      ...missing.map((key) => ({
        key,
        operator: "Exists" as const,
        effect: "NoSchedule" as const,
      })),
    ];
  },
});

/** Creates an object's namespace if it does not exist. */
export const namespaceAutoProvision: AdmissionPluginFactory = (source) => ({
  async admit(request) {
    const { kind, operation, object, context } = request;
    const { namespace } = object.metadata;
    if (operation !== "create" || !kind.namespaced || !namespace || context.dryRun) return;
    if (await source.get("", "namespaces", undefined, namespace)) return;
    await source.ensureNamespace(namespace).catch((error: unknown) => {
      throw error instanceof StatusError ? refusal(request, error.message) : error;
    });
  },
});

export const namespaceExists: AdmissionPluginFactory = (source) => ({
  async validate({ kind, operation, object }) {
    const { namespace } = object.metadata;
    if (operation === "connect" || !kind.namespaced || !namespace) return;
    await mustGetNamespace(source, namespace);
  },
});
