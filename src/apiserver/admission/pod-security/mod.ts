// The PodSecurity plugin enforces, audits and warns about the standards in a namespace's labels
// (k8s.io/pod-security-admission).

import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { nameOfKind } from "../../../api/object.ts";
import { aggregateMessages, forbidden, invalid } from "../../../api/status.ts";
import type { ErrorList } from "../../../api/validation/errors.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "../model/admission.ts";
import type { PodSecurityDefaults } from "../model/configuration.ts";
import { PodSecurityMetrics } from "./metrics.ts";
import type { Violation } from "./rule.ts";
import {
  arePrivileged,
  formatStandard,
  isSameStandard,
  isStricter,
  type Policy,
  PREFIX,
  policyOf,
  type Standard,
} from "./standards.ts";

/** The subresources that cannot change a pod's spec. Any other, even a new one, is checked. */
const ignoredSubresources: ReadonlySet<string> = new Set([
  "attach",
  "binding",
  "eviction",
  "exec",
  "log",
  "portforward",
  "proxy",
  "status",
]);
/** The maximum number of existing pods that are checked when a namespace's level changes. */
const MAX_PODS = 3000;

const formatViolations = (found: readonly Violation[]): string =>
  found.map((v) => `${v.reason} (${v.detail})`).join(", ");

/** Loaded lazily, because most clusters enforce no standard. */
const checks = () => import("./checks.ts");

/** The plugin's dependencies and configuration. */
interface PluginContext extends Pick<AdmissionSource, "get" | "list" | "gates"> {
  readonly defaultPolicy: Policy;
  readonly exemptions: PodSecurityDefaults["exemptions"];
  readonly metrics: PodSecurityMetrics;
}

const annotate = ({ context }: AdmissionRequest, key: string, value: string): void =>
  context.audit?.annotate(PREFIX + key, value);

function exempt(request: AdmissionRequest, why: string, { metrics }: PluginContext): void {
  annotate(request, "exempt", why);
  metrics.exempted(request);
}

/** The policy of the request's namespace. Undefined if the namespace or the user is exempt. */
async function policyFor(
  request: AdmissionRequest,
  source: PluginContext,
): Promise<ReturnType<typeof policyOf> | undefined> {
  const { namespace = "" } = request.object.metadata;
  if (source.exemptions.namespaces.includes(namespace)) {
    exempt(request, "namespace", source);
    return undefined;
  }
  if (source.exemptions.usernames.includes(request.context.user.name)) {
    exempt(request, "user", source);
    return undefined;
  }
  const found = await source.get("", "namespaces", undefined, namespace);
  return policyOf(found?.metadata.labels, source.defaultPolicy);
}

const hasExemptClass = ({ runtimeClassName }: core.PodSpec, source: PluginContext): boolean =>
  !!runtimeClassName && source.exemptions.runtimeClasses.includes(runtimeClassName);

function reportErrors(request: AdmissionRequest, { list }: ErrorList, source: PluginContext): void {
  if (list.length === 0) return;
  const messages = list.map(({ field, message }) => `${field}: ${message}`);
  annotate(request, "error", `Failed to parse policy: ${aggregateMessages(messages)}`);
  source.metrics.foundInvalidLabels(request);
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
  request: AdmissionRequest,
  policy: Policy,
  { metrics }: PluginContext,
  ...pod: [core.PodTemplateSpec["metadata"], core.PodSpec]
): Promise<void> {
  const { context, gates } = request;
  const text = context.warn && (await wouldViolate(policy.warn, gates, ...pod));
  if (!text) return;
  context.warn?.(text);
  metrics.evaluated(request, policy, "warn", "deny");
}

async function audit(
  request: AdmissionRequest,
  policy: Policy,
  { metrics }: PluginContext,
  ...pod: [core.PodTemplateSpec["metadata"], core.PodSpec]
): Promise<void> {
  const text = await wouldViolate(policy.audit, request.gates, ...pod);
  if (!text) return;
  annotate(request, "audit-violations", text);
  metrics.evaluated(request, policy, "audit", "deny");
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
  const applied = await policyFor(request, source);
  if (!applied) return;
  const { policy, errors } = applied;
  const { enforce } = policy;
  if (errors.list.length === 0 && arePrivileged(enforce, policy.audit, policy.warn)) {
    source.metrics.evaluated(request, policy, "enforce", "allow");
    return annotate(request, "enforce-policy", "privileged:latest");
  }
  if (request.old && !isSignificant(request.object as core.Pod, request.old as core.Pod)) return;
  if (hasExemptClass(spec, source)) return exempt(request, "runtimeClass", source);
  reportErrors(request, errors, source);
  annotate(request, "enforce-policy", formatStandard(enforce));
  await audit(request, policy, source, metadata, spec);
  const { violations } = await checks();
  const found = violations(enforce, request.gates, metadata, spec);
  source.metrics.evaluated(request, policy, "enforce", found.length ? "deny" : "allow");
  if (found.length)
    throw forbidden(
      { resource: "pods" },
      metadata.name ?? "",
      `violates PodSecurity ${JSON.stringify(formatStandard(enforce))}: ${formatViolations(found)}`,
    );
  await warn(request, policy, source, metadata, spec);
}

async function checkTemplate(
  request: AdmissionRequest,
  metadata: core.PodTemplateSpec["metadata"],
  spec: core.PodSpec,
  source: PluginContext,
): Promise<void> {
  const applied = await policyFor(request, source);
  if (!applied) return;
  const { policy, errors } = applied;
  if (errors.list.length === 0 && arePrivileged(policy.audit, policy.warn)) return;
  if (hasExemptClass(spec, source)) return exempt(request, "runtimeClass", source);
  reportErrors(request, errors, source);
  await audit(request, policy, source, metadata, spec);
  await warn(request, policy, source, metadata, spec);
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
  if (!context.warn || (before && !mayRefuseMore(enforce, before.policy.enforce))) return;
  if (source.exemptions.namespaces.includes(name)) {
    const ignored = ignoredStandards(policy, labels, source.defaultPolicy);
    if (ignored !== undefined)
      context.warn(
        `namespace ${JSON.stringify(name)} is exempt from Pod Security, and the policy (${ignored}) will be ignored`,
      );
  } else if (before) {
    for (const text of await existingPodWarnings(name, enforce, source)) context.warn(text);
  }
}

const mayRefuseMore = (next: Standard, old: Standard): boolean =>
  next.level !== "privileged" && (next.minor !== old.minor || isStricter(next, old));

/** What an exempt namespace's labels ask for. Undefined if that is nothing, or the default. */
function ignoredStandards(
  policy: Policy,
  labels: Readonly<Record<string, string>> = {},
  defaults: Policy,
): string | undefined {
  const modes = ["enforce", "audit", "warn"] as const;
  const isDefault = (mode: keyof Policy): boolean =>
    arePrivileged(policy[mode], defaults[mode]) || isSameStandard(policy[mode], defaults[mode]);
  const restrictive = modes.filter((mode) => policy[mode].level !== "privileged");
  if (restrictive.length === 0 || modes.every(isDefault)) return undefined;
  return restrictive
    .filter((mode) => PREFIX + mode in labels || `${PREFIX}${mode}-version` in labels)
    .map((mode) => `${mode}=${formatStandard(policy[mode])}`)
    .join(", ");
}

/** One pod of each controller comes first, so that a large workload does not hide the others. */
function inCheckOrder(pods: readonly core.Pod[]): core.Pod[] {
  const ownerOf = ({ metadata }: core.Pod): string | undefined =>
    metadata.ownerReferences?.find(({ controller }) => controller)?.uid ?? metadata.uid;
  const groups = [...Map.groupBy(pods, ownerOf).values()];
  return [...groups.map((group) => group[0]!), ...groups.flatMap((group) => group.slice(1))];
}

/** Warnings about existing pods that violate the new standard. */
async function existingPodWarnings(
  namespace: string,
  standard: Standard,
  source: PluginContext,
): Promise<string[]> {
  const { violations } = await checks();
  const all = [...source.list("", "pods", namespace)] as core.Pod[];
  const pods = inCheckOrder(all.filter(({ spec }) => !hasExemptClass(spec, source)));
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
  { get, list, gates, metrics },
  _settings,
  { PodSecurity: config },
) => {
  const { usernames = [], namespaces = [], runtimeClasses = [] } = config?.exemptions ?? {};
  // Unlike a namespace's label, the default for enforce is not also that for warn.
  const defaults = { warn: "privileged", ...config?.defaults };
  const labels = Object.entries(defaults).map(([mode, value]) => [PREFIX + mode, value]);
  const source: PluginContext = {
    get,
    list,
    gates,
    defaultPolicy: policyOf(Object.fromEntries(labels)).policy,
    exemptions: { usernames, namespaces, runtimeClasses },
    metrics: new PodSecurityMetrics(metrics),
  };
  return { validate: (request) => checkRequest(request, source) };
};

function checkRequest(request: AdmissionRequest, source: PluginContext): Promise<void> | void {
  const { operation, kind, subresource = "", object } = request;
  if (operation === "delete") return;
  const name = nameOfKind(kind);
  if (name === "v1/Pod")
    return ignoredSubresources.has(subresource) ? undefined : checkPod(request, source);
  if (subresource) return;
  if (name === "v1/Namespace") return checkNamespace(request, source);
  const { context } = request;
  const template = (context.warn || context.audit) && kind.podTemplate?.(object);
  if (!template?.spec) return;
  return checkTemplate(request, template.metadata, template.spec, source);
}
