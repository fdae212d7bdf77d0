// The PodSecurity plugin enforces, audits and warns about the standards in a namespace's labels
// (k8s.io/pod-security-admission).
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { nameOfKind } from "../../../api/object.ts";
import { forbidden, invalid } from "../../../api/status.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "../model/admission.ts";
import type { Violation } from "./rule.ts";
import {
  formatStandard,
  isSameStandard,
  isStricter,
  type Policy,
  PREFIX,
  policyOf,
  type Standard,
} from "./standards.ts";

/** The subresources that can change a pod's spec. */
const checkedSubresources = new Set(["", "ephemeralcontainers", "resize"]);
/** The maximum number of existing pods that are checked when a namespace's level changes. */
const MAX_PODS = 3000;

const formatViolations = (found: readonly Violation[]): string =>
  found.map((v) => `${v.reason} (${v.detail})`).join(", ");

/** Loaded lazily, because most clusters enforce no standard. */
const checks = () => import("./checks.ts");

/** The plugin's dependencies and configuration. */
interface PluginContext extends Pick<AdmissionSource, "get" | "list" | "gates"> {
  readonly defaultPolicy: Policy;
  isExempt(request: AdmissionRequest, spec: core.PodSpec): boolean;
}

async function policyIn(namespace: string, source: PluginContext): Promise<Policy> {
  const found = await source.get("", "namespaces", undefined, namespace);
  return policyOf(found?.metadata.labels, source.defaultPolicy).policy;
}

/** Describes the violations of a pod or template, if any. */
async function wouldViolate(
  standard: Standard,
  gates: FeatureGates,
  metadata: core.PodTemplateSpec["metadata"],
  spec: core.PodSpec,
): Promise<string | undefined> {
  if (standard.level === "privileged") return undefined;
  const { violations } = await checks();
  const found = violations(standard, gates, metadata, spec);
  return found.length
    ? `would violate PodSecurity ${JSON.stringify(formatStandard(standard))}: ${formatViolations(found)}`
    : undefined;
}

async function warn(
  { context, gates }: AdmissionRequest,
  policy: Policy,
  ...pod: [core.PodTemplateSpec["metadata"], core.PodSpec]
): Promise<void> {
  const text = context.warn && (await wouldViolate(policy.warn, gates, ...pod));
  if (text) context.warn?.(text);
}

async function audit(
  { context, gates }: AdmissionRequest,
  policy: Policy,
  ...pod: [core.PodTemplateSpec["metadata"], core.PodSpec]
): Promise<void> {
  const text = context.audit && (await wouldViolate(policy.audit, gates, ...pod));
  if (text) context.audit?.annotate("pod-security.kubernetes.io/audit-violations", text);
}

/** An update is checked again only if it changes images or adds ephemeral containers. */
function isSignificant({ spec }: core.Pod, { spec: old }: core.Pod): boolean {
  const image = (name: string, list: readonly { name: string; image?: string }[] | undefined) =>
    list?.find((c) => c.name === name)?.image;
  return (["containers", "initContainers", "ephemeralContainers"] as const).some(
    (key) =>
      spec[key]?.some((c) => c.image !== image(c.name, old[key])) ||
      spec[key]?.length !== old[key]?.length,
  );
}

async function checkPod(request: AdmissionRequest, source: PluginContext): Promise<void> {
  const { metadata, spec } = request.object as core.Pod;
  if (source.isExempt(request, spec)) return;
  const policy = await policyIn(metadata.namespace ?? "", source);
  const { enforce } = policy;
  const isFullyPrivileged = [enforce, policy.audit, policy.warn].every(
    ({ level }) => level === "privileged",
  );
  if (
    !isFullyPrivileged &&
    request.old &&
    !isSignificant(request.object as core.Pod, request.old as core.Pod)
  )
    return;
  request.context.audit?.annotate(
    "pod-security.kubernetes.io/enforce-policy",
    formatStandard(enforce),
  );
  if (isFullyPrivileged) return;
  await audit(request, policy, metadata, spec);
  const { violations } = await checks();
  const found = violations(enforce, request.gates, metadata, spec);
  if (found.length)
    throw forbidden(
      { resource: "pods" },
      metadata.name ?? "",
      `violates PodSecurity ${JSON.stringify(formatStandard(enforce))}: ${formatViolations(found)}`,
    );
  await warn(request, policy, metadata, spec);
}

async function checkTemplate(
  request: AdmissionRequest,
  metadata: core.PodTemplateSpec["metadata"],
  spec: core.PodSpec,
  source: PluginContext,
): Promise<void> {
  if (source.isExempt(request, spec)) return;
  const policy = await policyIn(request.object.metadata.namespace ?? "", source);
  await audit(request, policy, metadata, spec);
  await warn(request, policy, metadata, spec);
}

async function checkNamespace(
  { object, old, context, kind }: AdmissionRequest,
  source: PluginContext,
): Promise<void> {
  const { name = "", labels } = object.metadata;
  const { policy, errors } = policyOf(labels, source.defaultPolicy);
  const before = old && policyOf(old.metadata.labels, source.defaultPolicy);
  // A namespace whose labels were already invalid can still be updated.
  if (errors.list.length && JSON.stringify(errors.list) !== JSON.stringify(before?.errors.list))
    throw invalid(kind, name, errors.list);
  const { enforce } = policy;
  if (
    !before ||
    !context.warn ||
    enforce.level === "privileged" ||
    isSameStandard(enforce, before.policy.enforce)
  )
    return;
  if (enforce.minor === before.policy.enforce.minor && !isStricter(enforce, before.policy.enforce))
    return;
  for (const text of await existingPodWarnings(name, enforce, source)) context.warn(text);
}

/** Warnings about existing pods that violate the new standard. */
async function existingPodWarnings(
  namespace: string,
  standard: Standard,
  source: PluginContext,
): Promise<string[]> {
  const { violations } = await checks();
  const pods = [...source.list("", "pods", namespace)] as core.Pod[];
  const byReasons = new Map<string, string[]>();
  for (const { metadata, spec } of pods.slice(0, MAX_PODS)) {
    const reasons = violations(standard, source.gates, metadata, spec).map((v) => v.reason);
    if (reasons.length)
      byReasons.set(reasons.join(", "), [
        ...(byReasons.get(reasons.join(", ")) ?? []),
        metadata.name ?? "",
      ]);
  }
  const lines = [...byReasons].map(([reasons, names]) => {
    const others = names.length - 1;
    const more = others === 0 ? "" : ` (and ${others} other ${others === 1 ? "pod" : "pods"})`;
    return `${names.sort()[0]}${more}: ${reasons}`;
  });
  return [
    ...(pods.length > MAX_PODS
      ? [
          `new PodSecurity enforce level only checked against the first ${MAX_PODS} of ${pods.length} existing pods`,
        ]
      : []),
    ...(lines.length
      ? [
          `existing pods in namespace ${JSON.stringify(namespace)} violate the new PodSecurity enforce level ${JSON.stringify(formatStandard(standard))}`,
        ]
      : []),
    ...lines.sort(),
  ];
}

export const podSecurity: AdmissionPluginFactory = (
  { get, list, gates },
  _settings,
  { PodSecurity: config },
) => {
  const { usernames = [], namespaces = [], runtimeClasses = [] } = config?.exemptions ?? {};
  const labels = Object.entries(config?.defaults ?? {}).map(([mode, value]) => [
    PREFIX + mode,
    value,
  ]);
  const source: PluginContext = {
    get,
    list,
    gates,
    defaultPolicy: policyOf(Object.fromEntries(labels)).policy,
    isExempt: ({ object, context }, spec) =>
      namespaces.includes(object.metadata.namespace ?? "") ||
      usernames.includes(context.user.name) ||
      runtimeClasses.includes(spec.runtimeClassName ?? ""),
  };
  return { validate: (request) => checkRequest(request, source) };
};

function checkRequest(request: AdmissionRequest, source: PluginContext): Promise<void> | void {
  const { operation, kind, subresource = "", object } = request;
  if (operation === "delete") return;
  const name = nameOfKind(kind);
  if (name === "v1/Pod")
    return checkedSubresources.has(subresource) ? checkPod(request, source) : undefined;
  if (subresource) return;
  if (name === "v1/Namespace") return checkNamespace(request, source);
  const { context } = request;
  const template = (context.warn || context.audit) && kind.podTemplate?.(object);
  if (!template?.spec) return;
  return checkTemplate(request, template.metadata, template.spec, source);
}
