// PodNodeSelector and PodTolerationRestriction, which confine a namespace's pods to certain nodes.
import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { labelValue, qualifiedName } from "../../api/names.ts";
import { qosClass } from "../../api/rules/qos.ts";
import { nodeTaints } from "../../api/rules/well-known.ts";
import { ClientMistakeError, forbidden } from "../../api/status.ts";
import {
  type AdmissionPluginFactory,
  type AdmissionSource,
  isPodCreate,
  isPodWrite,
  mustGetNamespace,
} from "./model/admission.ts";
import { covers, mergeTolerations } from "./model/tolerations.ts";

const NODE_SELECTOR = "scheduler.alpha.kubernetes.io/node-selector";
const DEFAULT_TOLERATIONS = "scheduler.alpha.kubernetes.io/defaultTolerations";
const ALLOWED_TOLERATIONS = "scheduler.alpha.kubernetes.io/tolerationsWhitelist";

async function namespaceAnnotation(
  source: AdmissionSource,
  pod: core.Pod,
  key: string,
): Promise<string | undefined> {
  const { metadata } = await mustGetNamespace(source, pod.metadata.namespace!);
  return metadata.annotations?.[key];
}

/** Parses "a=b,c=d". A selector that cannot be read refuses the pod, rather than confine it less. */
function labelsOf(text = ""): Map<string, string> {
  const labels = new Map<string, string>();
  for (const pair of text ? text.split(",") : []) {
    const parts = pair.split("=");
    if (parts.length !== 2) throw new ClientMistakeError(`invalid selector: [${parts.join(" ")}]`);
    const [key, value] = parts.map((part) => part.trim()) as [string, string];
    const problems = [...qualifiedName(key), ...labelValue(value)];
    if (problems.length > 0)
      throw new ClientMistakeError(`invalid selector: ${pair}: ${problems.join("; ")}`);
    labels.set(key, value);
  }
  return labels;
}

/**
 * Merges the namespace's node-selector annotation into a new pod's nodeSelector, and rejects a pod
 * whose selector conflicts with it or with the namespace's allowlist.
 */
export const podNodeSelector: AdmissionPluginFactory = (
  source,
  _settings,
  { PodNodeSelector: configured = {} },
) => {
  const selectors = new Map(Object.entries(configured));

  async function mergedSelector(pod: core.Pod): Promise<Map<string, string>> {
    const refuse = (why: string) => forbidden({ resource: "pods" }, pod.metadata.name ?? "", why);
    const annotation = await namespaceAnnotation(source, pod, NODE_SELECTOR);
    const merged = labelsOf(annotation ?? selectors.get("clusterDefaultNodeSelector"));
    for (const [key, value] of Object.entries(pod.spec.nodeSelector ?? {})) {
      if ((merged.get(key) ?? value) !== value)
        throw refuse("pod node label selector conflicts with its namespace node label selector");
      merged.set(key, value);
    }
    const allowed = labelsOf(selectors.get(pod.metadata.namespace!));
    if (allowed.size > 0 && merged.entries().some(([key, value]) => allowed.get(key) !== value))
      throw refuse("pod node label selector labels conflict with its namespace whitelist");
    return merged;
  }

  return {
    async admit(request) {
      if (!isPodCreate(request)) return;
      const pod = request.object as core.Pod;
      const selector = await mergedSelector(pod);
      if (selector.size > 0) pod.spec.nodeSelector = Object.fromEntries(selector);
    },
    async validate(request) {
      if (isPodCreate(request)) await mergedSelector(request.object as core.Pod);
    },
  };
};

const toleration = struct("v1.Toleration", {
  key: "string",
  operator: "string",
  value: "string",
  effect: "string",
  tolerationSeconds: "int64",
});

/** Undefined without the annotation. An empty one overrides the cluster's list. */
async function namespaceTolerations(
  source: AdmissionSource,
  pod: core.Pod,
  key: string,
): Promise<readonly core.Toleration[] | undefined> {
  const text = await namespaceAnnotation(source, pod, key);
  if (text === undefined) return undefined;
  try {
    return (text && decodeReply<core.Toleration[] | null>(text, [toleration])) || [];
  } catch (error) {
    throw new ClientMistakeError(
      `annotation ${key} of namespace ${pod.metadata.namespace}: ${(error as Error).message}`,
    );
  }
}

/** Adds the namespace's default tolerations to pods, and enforces its allowlist. */
export const podTolerationRestriction: AdmissionPluginFactory = (
  source,
  _settings,
  { PodTolerationRestriction: cluster = { default: [], whitelist: [] } },
) => {
  async function checkAllowlist(pod: core.Pod): Promise<void> {
    const { tolerations = [] } = pod.spec;
    if (tolerations.length === 0) return;
    const own = await namespaceTolerations(source, pod, ALLOWED_TOLERATIONS);
    const allowed = own ?? cluster.whitelist;
    if (allowed.length === 0) return;
    if (!tolerations.every((one) => allowed.some((wide) => covers(wide, one))))
      throw new ClientMistakeError(
        `pod tolerations (possibly merged with namespace default tolerations) conflict with its ${own ? "namespace" : "cluster"} whitelist`,
      );
  }

  return {
    async admit(request) {
      if (!isPodWrite(request)) return;
      const pod = request.object as core.Pod;
      const added: core.Toleration[] = [];
      if (request.operation === "create")
        added.push(
          ...((await namespaceTolerations(source, pod, DEFAULT_TOLERATIONS)) ?? cluster.default),
        );
      if (qosClass(pod.spec) !== "BestEffort")
        added.push({ key: nodeTaints.memory, operator: "Exists", effect: "NoSchedule" });
      if (added.length > 0) pod.spec.tolerations = mergeTolerations(pod.spec.tolerations, added);
      await checkAllowlist(pod);
    },
    async validate(request) {
      if (isPodWrite(request)) await checkAllowlist(request.object as core.Pod);
    },
  };
};
