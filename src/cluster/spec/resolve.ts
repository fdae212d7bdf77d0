// The one place where stored and requested settings are merged. It does no I/O.

import { withDefaults } from "../../api/options/settings.ts";
import { type Family, familyOf } from "../../api/rules/ip.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { parseCidrPair } from "../model/dual-stack.ts";
import { defaultCidrsV6 } from "../model/network-settings.ts";
import type { ClusterSpec, ResolvedSpec, SettingKey, SpecValues } from "../model/spec.ts";
import { fieldPlaceholder, specSettings, storageOptions } from "../model/spec.ts";
import { isSameValue, specFromValues, specToValues } from "../model/spec-values.ts";
import { needsPodsStopped, type Prerequisite, RefusedChange } from "./changes.ts";
import { validateSpec } from "./validate.ts";

export interface ResolveContext {
  /** The data directory. */
  path: string;
  /**
   * "containers": the main process has exited or is about to be replaced, and containers may still
   * run. "detached": it runs, and is replaced for a change that keeps the pods. "running": it runs,
   * and cannot be replaced.
   */
  state: "stopped" | "containers" | "detached" | "running";
  /** The hostname as a node name. */
  nodeName: string;
  /** Whether the socket of the stored external runtime is gone. */
  isRuntimeSocketMissing?: boolean;
  /** For the messages that refuse a change of an existing cluster: see ../model/remedy.ts. */
  remedies?: { stop: string; recreate: string };
}

type Draft = { -readonly [K in SettingKey]?: SpecValues[K] };

/**
 * Adds the settings that the request implies, and drops values such as `auto`, `latest` or port 0 that mean
 * "keep the stored value".
 */
function normalize(
  request: SpecValues,
  stored: ClusterSpec | undefined,
  { isRuntimeSocketMissing }: ResolveContext,
): SpecValues {
  const draft: Draft = { ...request };
  if (request.nodes || request.runtime || request.containerRuntimeEndpoint)
    draft.controlPlaneOnly ??= false;
  if (request.runtime === "auto" || request.containerRuntimeEndpoint || request.controlPlaneOnly)
    delete draft.runtime;
  if (draft.runtime || isRuntimeSocketMissing || (request.nodes ?? 1) > 1)
    draft.containerRuntimeEndpoint ??= "";
  if (request.perNode?.[0]?.name) draft.nodeName ??= request.perNode[0].name;
  // An upgrade cannot be undone, so a new release of kubun must not cause one.
  if (stored && request.kubernetesVersion === "latest") delete draft.kubernetesVersion;
  if (stored && request.port === 0) delete draft.port;
  if (stored && request.storageMediaType === storageOptions(stored).storageMediaType)
    delete draft.storageMediaType;
  // Reset the TLS files when the etcd servers change, because the new ones may not use TLS.
  return request.etcdServers
    ? { etcdCafile: undefined, etcdCertfile: undefined, etcdKeyfile: undefined, ...draft }
    : draft;
}

/** The defaults that a new cluster records, because they depend on its other settings or on the release. */
function initialValues(request: SpecValues): SpecValues {
  const kinds = ["podCidr", "serviceCidr"] as const;
  const withFamily = (family: Family) =>
    kinds.find(
      (kind) => request[kind] && familyOf(parseCidrPair(request[kind]).primary) === family,
    );
  const [ipv4, ipv6] = [withFamily("IPv4"), request.ipv6Only || withFamily("IPv6")];
  if (ipv4 && ipv6)
    throw new SpecError(
      `${fieldPlaceholder(ipv4)} ${request[ipv4]}: an IPv6-only cluster needs one IPv6 CIDR, such as ${defaultCidrsV6[ipv4]}; for dual stack, give both an IPv4 CIDR, a comma and an IPv6 CIDR`,
    );
  return {
    ...(ipv6 && defaultCidrsV6),
    kubernetesVersion: DEFAULT_VERSION,
  };
}

const isEmpty = (value: unknown): boolean =>
  typeof value === "object" && value !== null && Object.keys(value).length === 0;

/** A value as it is written after its flag, if it has such a form. */
function formatValue(value: unknown): string {
  if (value === undefined || value === "" || isEmpty(value)) return "the default";
  if (typeof value !== "object" || value === null) return String(value);
  if (Object.values(value).some((item) => typeof item === "object")) return JSON.stringify(value);
  if (Array.isArray(value)) return value.join();
  return Object.entries(value)
    .map(([key, item]) => `${key}=${item}`)
    .join();
}

/** How a cluster runs, in the words that follow "runs". */
function describeCurrent(key: SettingKey, current: SpecValues): string {
  const value = current[key] ?? specSettings[key].fallback;
  if (current.controlPlaneOnly && ["controlPlaneOnly", "nodes", "runtime"].includes(key))
    return "without a node";
  if (key === "controlPlaneOnly") return "with a node";
  if (!value || isEmpty(value)) return "without it";
  return value === true ? "with it" : `with ${formatValue(value)}`;
}

/** The refusal of one changed value, if its row's rule or the cluster's state forbids it. */
function refusalOf(
  key: SettingKey,
  current: SpecValues,
  request: SpecValues,
  { path, state, remedies }: ResolveContext,
): RefusedChange | undefined {
  const { change, fallback } = specSettings[key];
  const currentText = formatValue(current[key] ?? fallback);
  const requestedText = formatValue(request[key]);
  const subject =
    request[key] && typeof request[key] !== "object" && request[key] !== true
      ? `${fieldPlaceholder(key)} ${requestedText}`
      : fieldPlaceholder(key);
  const location = current.name ? `the data directory of ${current.name}` : path;
  const alternative = key === "nodeTaints" ? "taint its nodes with 'kubectl taint'; or " : "";
  if (change === "never")
    return new RefusedChange(
      `${subject}: ${location} holds a cluster made with ${currentText}, which can't change: ${alternative}${remedies?.recreate}`,
      "delete",
    );
  if (
    change === "increase" &&
    requestedText.localeCompare(currentText, "en", { numeric: true }) < 0
  )
    return new RefusedChange(
      `${subject}: ${location} holds a cluster of ${currentText}, which can grow and not shrink: ${remedies?.recreate}`,
      "delete",
    );
  const stopsPods = needsPodsStopped(key, current, request);
  if (state !== "running" && !(state === "detached" && stopsPods)) return undefined;
  return new RefusedChange(
    `${subject}: the cluster ${current.name ?? `in ${path}`} runs ${describeCurrent(key, current)}: run ${remedies?.stop} first`,
    stopsPods ? "stop" : "exit",
  );
}

/** The refusal of a change that would require moving containers. */
function refusalOfMove(
  stored: ClusterSpec,
  spec: ClusterSpec,
  { state, isRuntimeSocketMissing, remedies }: ResolveContext,
): RefusedChange | undefined {
  if (state === "containers" && !isSameValue("nodeMounts", stored.nodeMounts, spec.nodeMounts))
    return new RefusedChange(
      `{nodes.mounts}: containers of this cluster may use the earlier mounts: run ${remedies?.stop} first`,
      "stop",
    );
  const [before, after] = [stored, spec].map(({ runtime = "none", runtimeEndpoint }) =>
    runtime === "external" ? runtimeEndpoint : runtime !== "none" && `the ${runtime} runtime`,
  );
  if (state === "stopped" || isRuntimeSocketMissing || !before || !after || before === after)
    return undefined;
  const subject =
    spec.runtime === "external"
      ? `{nodes.containerRuntimeEndpoint} ${after}`
      : `{nodes.runtime} ${spec.runtime}`;
  return new RefusedChange(
    `${subject}: containers of this cluster run in ${before}: run ${remedies?.stop} first`,
    "stop",
  );
}

/**
 * Returns the spec for a start: the requested values, and the cluster's saved ones for the rest.
 * @param stored undefined for a new cluster
 * @throws SpecError for a change that is not allowed, and for settings that contradict each other
 */
export function resolveSpec(
  stored: ClusterSpec | undefined,
  request: SpecValues,
  context: ResolveContext,
): ResolvedSpec {
  const current = {
    nodeName: context.nodeName,
    ...(stored ? specToValues(stored) : initialValues(request)),
  };
  const changes = normalize(request, stored, context);
  const values = { ...current, ...changes };
  const { port, nodes, simulatedNodes, controlPlanes } = withDefaults(specSettings, values);
  const spec = {
    ...specFromValues(values),
    port,
    nodes,
    simulatedNodes,
    controlPlanes,
    encryptionKey: stored?.encryptionKey,
  } as ResolvedSpec;
  const changed = (Object.keys(changes) as SettingKey[]).filter(
    (key) => !isSameValue(key, current[key], changes[key]),
  );
  const refusals = stored
    ? [
        refusalOfMove(stored, spec, context),
        ...changed.map((key) => refusalOf(key, current, changes, context)),
      ]
    : [];
  const throwIfNeeds = (prerequisite: Prerequisite): void => {
    const refusal = refusals.find((found) => found?.prerequisite === prerequisite);
    if (refusal) throw refusal;
  };
  // The order keeps a user from stopping the cluster, only to be refused again.
  throwIfNeeds("delete");
  validateSpec(spec, request);
  throwIfNeeds("stop");
  throwIfNeeds("exit");
  return Object.freeze(spec);
}
