// A client of metrics.k8s.io, which kubun serves, and of the custom and external metrics APIs,
// which adapters serve.

import type * as autoscaling from "../../api/gen/autoscaling/v2.ts";
import type * as meta from "../../api/gen/meta/v1.ts";
import type * as metrics from "../../api/gen/metrics/v1beta1.ts";
import { parseApiVersion } from "../../api/object.ts";
import { toMilli } from "../../api/quantity.ts";
import { labelSelectorAsSelector } from "../../api/rules/selectors.ts";
import { type Collection, collection } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { errorMessage } from "../../platform/errors.ts";
import type { MetricsClient } from "./metrics.ts";
import type { Sample } from "./replica-calculator.ts";

const podMetrics = { group: "metrics.k8s.io", version: "v1beta1", resource: "pods" };

interface CustomValues {
  /** The field `windowSeconds` of v1beta2 is called `window` in v1beta1. */
  items?: {
    describedObject?: { name?: string };
    value: string;
    timestamp?: string;
    windowSeconds?: number;
    window?: number;
  }[];
}
interface Groups {
  groups?: {
    name: string;
    preferredVersion?: { version: string };
    versions?: { version: string }[];
  }[];
}

const CUSTOM_METRICS_GROUP = "custom.metrics.k8s.io";
const CUSTOM_METRICS_FAILURE = "unable to fetch metrics from custom metrics API";
/** The versions of the custom metrics API. An adapter serves one or both. */
const customVersions = ["v1beta2", "v1beta1"];
interface ExternalValues {
  items?: { value: string }[];
}

/**
 * The sampling window, in milliseconds, that is assumed for a custom metric that does not report
 * its window.
 */
const DEFAULT_METRIC_WINDOW = 60_000;

const parseDurationMs = (duration: string): number => {
  const unit: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
  let total = 0;
  for (const [, n, u] of duration.matchAll(/([\d.]+)(ms|s|m|h)/g)) total += Number(n) * unit[u!]!;
  return total;
};

const selectorText = (selector: meta.LabelSelector | undefined): string =>
  selector ? labelSelectorAsSelector(selector).toString() : "";

const query = (values: Record<string, string>): string => {
  const encoded = new URLSearchParams(
    Object.entries(values).filter(([, v]) => v !== ""),
  ).toString();
  return encoded && `?${encoded}`;
};

export class RestMetricsClient implements MetricsClient {
  readonly #transport: ApiTransport;
  /** The version of the custom metrics API, discovered on first use. */
  #version: string | undefined;
  readonly #resourceOf: (kind: autoscaling.CrossVersionObjectReference) => Promise<Collection>;

  /** `resourceOf` maps a described object's kind to its resource. */
  constructor(
    transport: ApiTransport,
    resourceOf: (kind: autoscaling.CrossVersionObjectReference) => Promise<Collection>,
  ) {
    this.#transport = transport;
    this.#resourceOf = resourceOf;
  }

  async getResourceMetric(
    namespace: string,
    labelSelector: string,
    resource: string,
    container?: string,
  ): Promise<Map<string, Sample>> {
    const { items } = await this.#transport
      .list<metrics.PodMetrics>({ ...podMetrics, namespace }, { labelSelector })
      .catch((cause) =>
        fail(
          `unable to get metrics for resource ${resource}: unable to fetch metrics from resource metrics API`,
          cause,
        ),
      );
    if (items.length === 0)
      throw new Error(
        `unable to get metrics for resource ${resource}: no metrics returned from resource metrics API`,
      );
    const found = new Map<string, Sample>();
    for (const { metadata, containers, timestamp, window } of items) {
      const counted = (containers ?? []).filter(
        (c) => container === undefined || c.name === container,
      );
      // The pod counts as missing unless each of its containers has the metric.
      if (counted.length === 0 || counted.some((c) => c.usage?.[resource] === undefined)) continue;
      const value = counted.reduce((sum, c) => sum + toMilli(c.usage[resource]!), 0);
      found.set(metadata.name!, {
        value,
        timestamp: Date.parse(timestamp),
        window: parseDurationMs(window),
      });
    }
    return found;
  }

  async getPodsMetric(
    namespace: string,
    labelSelector: string,
    metric: autoscaling.MetricIdentifier,
  ): Promise<Map<string, Sample>> {
    const path = `namespaces/${namespace}/pods/*/${encodeURIComponent(metric.name)}`;
    const { items = [] } = await this.#getCustomMetrics(path, metric, { labelSelector });
    if (items.length === 0) throw new Error("no metrics returned from custom metrics API");
    return new Map(
      items.map((m) => {
        const seconds = m.windowSeconds ?? m.window;
        const sample = {
          value: toMilli(m.value),
          timestamp: Date.parse(m.timestamp ?? ""),
          window: seconds === undefined ? DEFAULT_METRIC_WINDOW : seconds * 1000,
        };
        return [m.describedObject?.name ?? "", sample];
      }),
    );
  }

  async getObjectMetric(
    namespace: string,
    object: autoscaling.CrossVersionObjectReference,
    metric: autoscaling.MetricIdentifier,
  ): Promise<number> {
    const resourceType = await this.#resourceOf(object);
    const resource =
      resourceType.group === ""
        ? resourceType.resource
        : `${resourceType.resource}.${resourceType.group}`;
    // Whatever the object, an autoscaler reads only the metrics of its own namespace.
    const objectPath =
      resource === "namespaces" ? "metrics" : `${resource}/${encodeURIComponent(object.name)}`;
    const path = `namespaces/${namespace}/${objectPath}/${encodeURIComponent(metric.name)}`;
    const { items = [] } = await this.#getCustomMetrics(path, metric, {});
    if (items.length !== 1)
      fail(
        CUSTOM_METRICS_FAILURE,
        `the custom metrics API server returned ${items.length} results when we asked for exactly one`,
      );
    return toMilli(items[0]!.value);
  }

  async getExternalMetric(
    namespace: string,
    name: string,
    selector: meta.LabelSelector | undefined,
  ): Promise<number> {
    // Adapters know a metric by the name that client-go sends, which is in lower case.
    const resource = encodeURIComponent(name.toLowerCase());
    const path = `/apis/external.metrics.k8s.io/v1beta1/namespaces/${namespace}/${resource}${query({ labelSelector: selectorText(selector) })}`;
    const found = (await this.#transport
      .raw(path)
      .catch((cause) =>
        fail("unable to fetch metrics from external metrics API", cause),
      )) as ExternalValues;
    if (!found.items?.length) throw new Error("no metrics returned from external metrics API");
    return found.items.reduce((sum, m) => sum + toMilli(m.value), 0);
  }

  async #getCustomMetrics(
    path: string,
    { selector }: autoscaling.MetricIdentifier,
    overrides: Record<string, string>,
  ): Promise<CustomValues> {
    const url = `${path}${query({ ...overrides, metricLabelSelector: selectorText(selector) })}`;
    try {
      this.#version ??= await this.#customVersion();
      return (await this.#transport.raw(
        `/apis/${CUSTOM_METRICS_GROUP}/${this.#version}/${url}`,
      )) as CustomValues;
    } catch (cause) {
      // The adapter may have been replaced by one with another version.
      this.#version = undefined;
      return fail(CUSTOM_METRICS_FAILURE, cause);
    }
  }

  async #customVersion(): Promise<string> {
    const { groups = [] } = (await this.#transport.raw("/apis")) as Groups;
    const group = groups.find((g) => g.name === CUSTOM_METRICS_GROUP);
    if (!group) throw new Error(`no custom metrics API (${CUSTOM_METRICS_GROUP}) registered`);
    const found = [group.preferredVersion, ...(group.versions ?? [])].find(
      (v) => v && customVersions.includes(v.version),
    );
    if (!found) throw new Error("no known available metric versions found");
    return found.version;
  }
}

function fail(what: string, cause: unknown): never {
  throw new Error(`${what}: ${errorMessage(cause)}`, { cause });
}

/** Finds the reference's resource among the discovered ones. */
export const resourceForReference = (
  { apiVersion = "", kind }: autoscaling.CrossVersionObjectReference,
  all: readonly Collection[],
): Collection => {
  const { group, version } = parseApiVersion(apiVersion);
  const found =
    all.find((r) => r.group === group && r.version === version && r.kind === kind) ??
    all.find((r) => r.group === group && r.kind === kind);
  if (!found)
    throw new Error(
      `no matches for kind ${JSON.stringify(kind)} in group ${JSON.stringify(group)}`,
    );
  return collection(
    found.group,
    found.version,
    found.resource,
    found.kind,
    found.namespaced ? "Namespaced" : "Cluster",
  );
};
