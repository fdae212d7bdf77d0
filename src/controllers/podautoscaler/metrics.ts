// Computes the proposed replicas and the status for each type of metric.

import type * as autoscaling from "../../api/gen/autoscaling/v2.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as meta from "../../api/gen/meta/v1.ts";
import { fromMilli, toMilli } from "../../api/quantity.ts";
import { errorMessage } from "../../platform/errors.ts";
import { selectorText } from "../framework/selector-text.ts";
import {
  calculateReplicas,
  metricUsageRatio,
  type Proposal,
  perPodMetricReplicas,
  requestsOf,
  resourceUtilizationRatio,
  type Sample,
  type Timing,
  type Tolerances,
  usageRatioReplicaCount,
} from "./replica-calculator.ts";

/**
 * A client of the metrics APIs. Values are in milli-units, and each method throws if there are
 * none.
 */
export interface MetricsClient {
  /** Each pod's CPU or memory usage, in total or for one container. */
  getResourceMetric(
    namespace: string,
    selector: string,
    resource: string,
    container?: string,
  ): Promise<Map<string, Sample>>;
  /** Each pod's value of a custom metric. */
  getPodsMetric(
    namespace: string,
    selector: string,
    metric: autoscaling.MetricIdentifier,
  ): Promise<Map<string, Sample>>;
  getObjectMetric(
    namespace: string,
    object: autoscaling.CrossVersionObjectReference,
    metric: autoscaling.MetricIdentifier,
  ): Promise<number>;
  getExternalMetric(
    namespace: string,
    name: string,
    selector: meta.LabelSelector | undefined,
  ): Promise<number>;
}

export interface ScaleTarget {
  namespace: string;
  /** The scale subresource's `status.selector`. */
  selector: string;
  pods: readonly core.Pod[];
  replicas: { spec: number; status: number };
  tolerances: Tolerances;
  timing: Timing;
}

export interface MetricProposal {
  replicas: number;
  /** For events: "cpu resource utilization (percentage of request)". */
  name: string;
  status: autoscaling.MetricStatus;
}

/** A metric could not be read. */
export class MetricError extends Error {
  override name = "MetricError";
  readonly reason: string;
  /** The message without its prefix, for the condition. */
  readonly detail: string;
  constructor(reason: string, prefix: string, cause: unknown) {
    const detail = errorMessage(cause);
    super(`${prefix}: ${detail}`, { cause });
    this.reason = reason;
    this.detail = detail;
  }
}

const quantity = (thousandths: number, resource?: string): string =>
  fromMilli(Math.round(thousandths), resource === "memory" ? "BinarySI" : "DecimalSI");

type Spec = autoscaling.MetricSpec;

/** Prefixes the message of a rejection with `what`. */
async function wrapError<T>(what: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (cause) {
    throw new Error(`${what}: ${errorMessage(cause)}`, {
      cause,
    });
  }
}

interface ResourceProposal {
  replicas: number;
  name: string;
  current: autoscaling.MetricValueStatus;
}

async function computeResourceMetric(
  source: MetricsClient,
  target: ScaleTarget,
  spec: autoscaling.ResourceMetricSource & { container?: string },
): Promise<ResourceProposal> {
  const { averageValue, averageUtilization } = spec.target;
  if (averageValue === undefined && averageUtilization === undefined)
    throw new Error(
      "invalid resource metric source: neither an average utilization target nor an average value (usage) target was set",
    );
  const what = averageValue === undefined ? "utilization" : "usage";
  return wrapError(`failed to get ${spec.name} ${what}`, getResourceReplicas(source, target, spec));
}

async function getResourceReplicas(
  source: MetricsClient,
  { namespace, selector, pods, replicas, tolerances, timing }: ScaleTarget,
  { name: resource, target, container }: autoscaling.ResourceMetricSource & { container?: string },
): Promise<ResourceProposal> {
  const calculate = async (
    overrides: Pick<Parameters<typeof calculateReplicas>[0], "ratio" | "fallbackValue">,
  ): Promise<Proposal> =>
    calculateReplicas({
      current: replicas.spec,
      pods,
      samples,
      isCpu: resource === "cpu",
      tolerances,
      timing,
      ...overrides,
    });
  const { averageValue, averageUtilization = 0 } = target;
  const samples = await source.getResourceMetric(namespace, selector, resource, container);
  if (averageValue !== undefined) {
    const targetUsage = toMilli(averageValue);
    const proposal = await calculate({
      ratio: metricUsageRatio(targetUsage),
      fallbackValue: () => targetUsage,
    });
    return {
      replicas: proposal.replicas,
      name: `${resource} resource`,
      current: { averageValue: quantity(proposal.average, resource) },
    };
  }
  const requests = requestsOf(pods, resource, container);
  const share = Math.max(100, averageUtilization) / 100;
  const proposal = await calculate({
    ratio: resourceUtilizationRatio(averageUtilization, requests),
    fallbackValue: (pod) => requests.get(pod)! * share,
  });
  return {
    replicas: proposal.replicas,
    name: `${resource} ${container === undefined ? "" : "container "}resource utilization (percentage of request)`,
    current: {
      averageUtilization: proposal.utilization,
      averageValue: quantity(proposal.average, resource),
    },
  };
}

/** Evaluates an object or external metric against a Value or AverageValue target. */
function computeValueMetric(
  total: number,
  target: autoscaling.MetricTarget,
  { replicas, tolerances, pods }: ScaleTarget,
  what: string,
) {
  if (target.averageValue !== undefined) {
    const proposal = perPodMetricReplicas(
      replicas.status,
      total,
      toMilli(target.averageValue),
      tolerances,
    );
    return { replicas: proposal.replicas, current: { averageValue: quantity(proposal.average) } };
  }
  if (target.value === undefined)
    throw new Error(
      `invalid ${what} metric source: neither a value target nor an average value target was set`,
    );
  return {
    replicas: usageRatioReplicaCount(replicas.spec, total, toMilli(target.value), tolerances, pods),
    current: { value: quantity(total) },
  };
}

/** Keeps only the value that the target's type names. */
function valueOfType({
  type,
  value,
  averageValue,
}: autoscaling.MetricTarget): autoscaling.MetricTarget {
  if (type === "Value") return { type, value };
  return type === "AverageValue" ? { type, averageValue } : { type };
}

const externalName = ({ name, selector }: autoscaling.MetricIdentifier): string =>
  `external metric ${name}(${selectorText(selector)})`;

const metricTypes: Record<
  string,
  {
    reason: string;
    errorPrefix(spec: Spec): string;
    measure(source: MetricsClient, target: ScaleTarget, spec: Spec): Promise<MetricProposal>;
  }
> = {
  Resource: {
    reason: "FailedGetResourceMetric",
    errorPrefix: ({ resource }) => `failed to get ${resource?.name} resource metric value`,
    async measure(source, target, { type, resource }) {
      const { current, ...proposal } = await computeResourceMetric(source, target, resource!);
      return { ...proposal, status: { type, resource: { name: resource!.name, current } } };
    },
  },
  ContainerResource: {
    reason: "FailedGetContainerResourceMetric",
    errorPrefix: ({ containerResource }) =>
      `failed to get ${containerResource?.container} container metric value`,
    async measure(source, target, { type, containerResource }) {
      const { name, container } = containerResource!;
      const { current, ...proposal } = await computeResourceMetric(
        source,
        target,
        containerResource!,
      );
      return { ...proposal, status: { type, containerResource: { name, container, current } } };
    },
  },
  Pods: {
    reason: "FailedGetPodsMetric",
    errorPrefix: () => "failed to get pods metric value",
    async measure(
      source,
      { namespace, selector, pods, replicas, tolerances, timing },
      { type, pods: spec },
    ) {
      const { metric, target } = spec!;
      const targetUsage = toMilli(target.averageValue ?? "0");
      const samples = await wrapError(
        `unable to get metric ${metric.name}`,
        source.getPodsMetric(namespace, selector, metric),
      );
      const overrides = {
        ratio: metricUsageRatio(targetUsage),
        fallbackValue: () => targetUsage,
        isCpu: false,
      };
      const proposal = calculateReplicas({
        current: replicas.spec,
        pods,
        samples,
        tolerances,
        timing,
        ...overrides,
      });
      const current = { averageValue: quantity(proposal.average) };
      return {
        replicas: proposal.replicas,
        name: `pods metric ${metric.name}`,
        status: { type, pods: { metric, current } },
      };
    },
  },
  Object: {
    reason: "FailedGetObjectMetric",
    errorPrefix: ({ object }) =>
      object?.target.type === "AverageValue"
        ? `failed to get object metric value: failed to get ${object.metric.name} object metric`
        : "failed to get object metric value",
    async measure(source, target, { type, object }) {
      const { metric, describedObject } = object!;
      const total = await wrapError(
        `unable to get metric ${metric.name} on ${describedObject.kind} ${target.namespace}/${describedObject.name}`,
        source.getObjectMetric(target.namespace, describedObject, metric),
      );
      const wanted = valueOfType(object!.target);
      const { replicas, current } = computeValueMetric(total, wanted, target, "object");
      return {
        replicas,
        // Upstream calls an object's metric per pod external.
        name:
          wanted.type === "Value"
            ? `${describedObject.kind} metric ${metric.name}`
            : externalName(metric),
        status: { type, object: { metric, describedObject, current } },
      };
    },
  },
  External: {
    reason: "FailedGetExternalMetric",
    errorPrefix({ external }) {
      const { name } = external!.metric;
      const isPerPod = external!.target.averageValue !== undefined;
      const what = isPerPod ? `${name} external metric` : `external metric ${name}`;
      return `failed to get ${name} external metric value: failed to get ${what}`;
    },
    async measure(source, target, { type, external }) {
      const { metric } = external!;
      const total = await wrapError(
        `unable to get external metric ${target.namespace}/${metric.name}/${selectorText(metric.selector)}`,
        source.getExternalMetric(target.namespace, metric.name, metric.selector),
      );
      const { replicas, current } = computeValueMetric(total, external!.target, target, "external");
      return {
        replicas,
        name: externalName(metric),
        status: { type, external: { metric, current } },
      };
    },
  },
};

/** Throws MetricError. */
export async function computeReplicasForMetric(
  source: MetricsClient,
  target: ScaleTarget,
  spec: Spec,
): Promise<MetricProposal> {
  const kind = metricTypes[spec.type];
  if (!kind)
    throw new MetricError(
      "InvalidMetricSourceType",
      "failed",
      new Error(`unknown metric source type ${JSON.stringify(spec.type)}`),
    );
  try {
    return await kind.measure(source, target, spec);
  } catch (error) {
    throw new MetricError(kind.reason, kind.errorPrefix(spec), error);
  }
}
