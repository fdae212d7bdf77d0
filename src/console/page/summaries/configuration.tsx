/** @jsxImportSource preact */
// Summaries of ConfigMaps, Secrets, HorizontalPodAutoscalers, PodDisruptionBudgets and
// ResourceQuotas.
import { useState } from "preact/hooks";
import type * as autoscaling from "../../../api/gen/autoscaling/v2.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as policy from "../../../api/gen/policy/v1.ts";
import { toNumber } from "../../../api/quantity.ts";
import { formatBytes } from "../../../platform/byte-size.ts";
import { selectorText } from "../client/workloads.ts";
import { decodeBase64, encodeBase64, textOf } from "../model/secret-text.ts";
import { Card, Meter, ObjectLink, TableCard, timeAgo } from "../ui/parts.tsx";
import { Pods, UsedBy } from "./pod-list.tsx";
import type { Summary } from "./summary-parts.ts";

interface EntryProps {
  name: string;
  bytes: Uint8Array;
  /** A secret value is not rendered until the user reveals it. */
  isSecret?: boolean;
}

function Entry({ name, bytes, isSecret }: EntryProps) {
  const [isShown, setShown] = useState(!isSecret);
  const [copied, setCopied] = useState<string>();
  const text = textOf(bytes);
  const value = text ?? encodeBase64(bytes);
  const copy = () =>
    navigator.clipboard.writeText(value).then(
      () => setCopied("Copied"),
      () => setCopied("Copy failed"),
    );
  return (
    <div class="entry">
      <div class="bar">
        <h3>{name}</h3>
        <small>{`${formatBytes(bytes.length)}${text === undefined ? ", binary, shown as base64" : ""}`}</small>
        <div class="actions">
          {isSecret && (
            <button
              type="button"
              aria-label={`${isShown ? "Hide" : "Reveal"} ${name}`}
              onClick={() => setShown(!isShown)}
            >
              {isShown ? "Hide" : "Reveal"}
            </button>
          )}
          {isSecureContext && (
            <button type="button" onClick={copy} onBlur={() => setCopied(undefined)}>
              {copied ?? "Copy"}
            </button>
          )}
        </div>
      </div>
      <pre tabIndex={isShown ? 0 : undefined}>{isShown ? value : "••••••••••••"}</pre>
    </div>
  );
}

const Data = ({ entries }: { entries: readonly EntryProps[] }) => (
  <Card title="Data">
    {entries.length === 0 ? (
      <p class="empty">No keys.</p>
    ) : (
      entries.map((entry) => <Entry key={entry.name} {...entry} />)
    )}
  </Card>
);

export const configMap: Summary<core.ConfigMap> = {
  details: ({ data, binaryData, immutable }) => [
    ["Keys", Object.keys({ ...data, ...binaryData }).length],
    ["Immutable", immutable ? "Yes" : "No"],
  ],
  Sections: (props) => (
    <>
      <Data
        entries={[
          ...Object.entries(props.object.data ?? {}).map(([name, text]) => ({
            name,
            bytes: new TextEncoder().encode(text),
          })),
          ...Object.entries(props.object.binaryData ?? {}).map(([name, base64]) => ({
            name,
            bytes: decodeBase64(base64),
          })),
        ]}
      />
      <UsedBy {...props} />
    </>
  ),
};

export const secret: Summary<core.Secret> = {
  details: ({ type, data = {}, immutable }) => [
    ["Type", type],
    ["Keys", Object.keys(data).length],
    ["Immutable", immutable ? "Yes" : "No"],
  ],
  Sections: (props) => (
    <>
      <Data
        entries={Object.entries(props.object.data ?? {}).map(([name, base64]) => ({
          name,
          bytes: decodeBase64(base64),
          isSecret: true,
        }))}
      />
      <UsedBy {...props} />
    </>
  ),
};

const sourceOf = <T extends autoscaling.MetricSpec | autoscaling.MetricStatus>(
  metric: T | undefined,
) =>
  metric?.resource ??
  metric?.containerResource ??
  metric?.pods ??
  metric?.object ??
  metric?.external;

const amountOf = (amount: autoscaling.MetricValueStatus | undefined): string | undefined =>
  amount?.averageUtilization === undefined
    ? (amount?.averageValue ?? amount?.value)
    : `${amount.averageUtilization}%`;

export const autoscaler: Summary<autoscaling.HorizontalPodAutoscaler> = {
  details: ({ metadata, spec, status }) => [
    ["Target", <ObjectLink to={spec.scaleTargetRef} namespace={metadata.namespace} withKind />],
    [
      "Replicas",
      `${status?.currentReplicas ?? 0} current, ${status?.desiredReplicas ?? 0} desired`,
    ],
    ["Range", `${spec.minReplicas ?? 1} to ${spec.maxReplicas}`],
    ["Last scaled", timeAgo(status?.lastScaleTime)],
  ],
  Sections: ({ object: { spec, status } }) => (
    <TableCard
      title="Metrics"
      columns={["Metric", "Type", "Current", "Target"]}
      rows={(spec.metrics ?? []).map((metric, i) => {
        const source = sourceOf(metric) as {
          name?: string;
          metric?: { name: string };
          target: autoscaling.MetricTarget;
        };
        const measured = sourceOf(status?.currentMetrics?.[i]) as
          | { current: autoscaling.MetricValueStatus }
          | undefined;
        return [
          source.name ?? source.metric?.name,
          metric.type,
          amountOf(measured?.current) ?? "Unknown",
          amountOf(source.target),
        ];
      })}
    />
  ),
};

export const disruptionBudget: Summary<policy.PodDisruptionBudget> = {
  details: ({ spec, status }) => [
    ["Min available", spec?.minAvailable],
    ["Max unavailable", spec?.maxUnavailable],
    [
      "Healthy pods",
      `${status?.currentHealthy ?? 0} of ${status?.expectedPods ?? 0}, ${status?.desiredHealthy ?? 0} required`,
    ],
    ["Allowed disruptions", status?.disruptionsAllowed ?? 0],
    ["Selector", spec?.selector && <code>{selectorText(spec.selector) || "all pods"}</code>],
  ],
  Sections: ({ object: { metadata, spec } }) => (
    <Pods
      namespace={metadata.namespace}
      query={spec?.selector && { labelSelector: selectorText(spec.selector) }}
    />
  ),
};

export const quota: Summary<core.ResourceQuota> = {
  details: ({ spec }) => [
    [
      "Scopes",
      [
        ...(spec?.scopes ?? []),
        ...(spec?.scopeSelector?.matchExpressions ?? []).map(({ scopeName }) => scopeName),
      ].join(", ") || "All objects",
    ],
  ],
  Sections: ({ object: { spec, status } }) => (
    <TableCard
      title="Usage"
      columns={["Resource", "Used", "Limit", "Share"]}
      rows={Object.entries(spec?.hard ?? {}).map(([name, hard]) => {
        const used = status?.used?.[name] ?? "0";
        return [name, used, hard, <Meter used={toNumber(used)} of={toNumber(hard)} label={name} />];
      })}
    />
  ),
};
