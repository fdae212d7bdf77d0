/** @jsxImportSource preact */
// Summaries of nodes, namespaces, events and CRDs.
import type * as apiextensions from "../../../api/gen/apiextensions/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { toNumber } from "../../../api/quantity.ts";
import { lastSeen } from "../../../api/rules/events.ts";
import { totalOf, usageOf } from "../../../api/rules/machines.ts";
import { podRequests } from "../../../api/rules/resources.ts";
import { formatBytes } from "../../../platform/byte-size.ts";
import { usageKey, useUsage } from "../client/metrics.ts";
import { usePods } from "../client/workloads.ts";
import { isFinished } from "../model/health.ts";
import { millicores } from "../model/text.ts";
import {
  chips,
  Meter,
  ObjectLink,
  objectLink,
  onePerLine,
  TableCard,
  timeAgo,
} from "../ui/parts.tsx";
import { linkTo } from "../ui/route.ts";
import { Pods, PodTable } from "./pod-list.tsx";
import type { Summary } from "./summary-parts.ts";

const ROLE_LABEL = "node-role.kubernetes.io/";

export const node: Summary<core.Node> = {
  details: ({ metadata, spec, status: { addresses, nodeInfo } = {} }) => [
    [
      "Roles",
      Object.keys(metadata.labels ?? {})
        .flatMap((label) => (label.startsWith(ROLE_LABEL) ? label.slice(ROLE_LABEL.length) : []))
        .join(", "),
    ],
    [
      "Addresses",
      onePerLine(addresses?.map(({ type, address }) => [address, " ", <small>{type}</small>])),
    ],
    ["Pod CIDR", spec?.podCIDRs?.join(", ")],
    [
      "Taints",
      chips(
        spec?.taints?.map(
          ({ key, value, effect }) => `${key}${value ? `=${value}` : ""}:${effect}`,
        ),
      ),
    ],
    ["kubelet", nodeInfo?.kubeletVersion],
    ["Container runtime", nodeInfo?.containerRuntimeVersion],
    ["Operating system", nodeInfo?.osImage && `${nodeInfo.osImage} (${nodeInfo.architecture})`],
    ["Kernel", nodeInfo?.kernelVersion],
  ],
  Sections({ object: { metadata, status } }) {
    const pods = usePods(undefined, { fieldSelector: `spec.nodeName=${metadata.name}` });
    const used = useUsage("nodes", undefined, {
      fieldSelector: `metadata.name=${metadata.name}`,
    })?.get(usageKey(metadata));
    const active = pods.value?.filter((pod) => !isFinished(pod));
    const requests = active?.map(({ spec }) => podRequests(spec));
    const requested =
      requests &&
      totalOf(
        requests.map((one) => ({
          cpu: (one.get("cpu") ?? 0) / 1000,
          memory: one.get("memory") ?? 0,
        })),
      );
    const allocatable = usageOf(status?.allocatable);
    const meterCell = (
      label: string,
      amount: number | undefined,
      of: number,
      format: (value: number) => string,
    ) => amount !== undefined && [<Meter used={amount} of={of} label={label} />, format(amount)];
    const row = (title: string, name: "cpu" | "memory", format: (value: number) => string) => [
      title,
      format(allocatable[name]),
      meterCell(`${title} requested`, requested?.[name], allocatable[name], format),
      meterCell(`${title} used`, used?.[name], allocatable[name], format),
    ];
    const { cpu, memory, pods: maxPods = "0", ...others } = status?.allocatable ?? {};
    return (
      <>
        <TableCard
          title="Resources"
          columns={["Resource", "Allocatable", "Requested by pods", "Used on the machine"]}
          rows={[
            row("CPU", "cpu", millicores),
            row("Memory", "memory", formatBytes),
            ["Pods", maxPods, meterCell("Pods", active?.length, Number(maxPods), String)],
            ...Object.entries(others)
              .filter(([, amount]) => amount !== "0")
              .map(([name, amount]) => [
                name,
                /storage|hugepages/.test(name) ? formatBytes(toNumber(amount)) : amount,
              ]),
          ]}
        />
        <PodTable pods={pods} namespace={undefined} />
      </>
    );
  },
};

const contents = {
  Overview: "",
  Deployments: "deployments.apps",
  Services: "services",
  ConfigMaps: "configmaps",
  Events: "events",
};

export const namespace: Summary<core.Namespace> = {
  details: ({ metadata: { name, labels } }) => [
    ["Pod Security level", labels?.["pod-security.kubernetes.io/enforce"]],
    [
      "Contents",
      onePerLine(
        Object.entries(contents).map(([title, id]) => <a href={linkTo(id, name)}>{title}</a>),
      ),
    ],
  ],
  Sections: ({ object }) => <Pods namespace={object.metadata.name} query={{}} />,
};

export const event: Summary<core.Event> = {
  details: (object) => [
    ["Object", <ObjectLink to={object.involvedObject} withKind />],
    ["Type", object.type],
    ["Reason", object.reason],
    ["Message", object.message],
    ["Count", object.series?.count ?? object.count ?? 1],
    ["Last seen", timeAgo(lastSeen(object))],
    ["Reported by", object.reportingComponent || object.source?.component],
    ["Node", objectLink("Node", object.source?.host)],
  ],
};

export const crd: Summary<apiextensions.CustomResourceDefinition> = {
  details: ({ metadata, spec }) => [
    ["Kind", <a href={linkTo(metadata.name!)}>{spec.names.kind}</a>],
    ["API group", spec.group],
    ["Scope", spec.scope],
    ["Short names", chips(spec.names.shortNames)],
    ["Conversion", spec.conversion?.strategy],
  ],
  Sections: ({ object }) => (
    <TableCard
      title="Versions"
      columns={["Version", "Served", "Stored", "Subresources"]}
      rows={object.spec.versions.map(({ name, served, storage, deprecated, subresources = {} }) => [
        deprecated ? `${name} (deprecated)` : name,
        served ? "Yes" : "No",
        storage ? "Yes" : "No",
        Object.keys(subresources).join(", "),
      ])}
    />
  ),
};
