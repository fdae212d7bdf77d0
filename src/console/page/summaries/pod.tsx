/** @jsxImportSource preact */
import type * as core from "../../../api/gen/core/v1.ts";
import { containerFailures } from "../../../api/rules/container-failures.ts";
import { usageKey, useUsage } from "../client/metrics.ts";
import { backend } from "../model/backend.ts";
import { mebibytes, millicores } from "../model/text.ts";
import { keyValueChips, objectLink, TableCard, timeAgo } from "../ui/parts.tsx";
import { Containers } from "./containers.tsx";
import { Diagnosis } from "./diagnosis.tsx";
import { Owners } from "./owners.tsx";
import { addressLink, portForwardCommand } from "./ports.tsx";
import type { Summary } from "./summary-parts.ts";

function PodUsage({ pod: { metadata } }: { pod: core.Pod }) {
  const used = useUsage("pods", metadata.namespace, {
    fieldSelector: `metadata.name=${metadata.name}`,
  })?.get(usageKey(metadata));
  return used ? (
    `${millicores(used.cpu)} CPU, ${mebibytes(used.memory)} memory`
  ) : (
    <span class="soft">No metrics</span>
  );
}

export const pod: Summary<core.Pod> = {
  Banner: Diagnosis,
  details(object) {
    const { metadata, spec, status = {} } = object;
    return [
      ["Node", objectLink("Node", spec.nodeName)],
      ["IP address", status.podIPs?.map(({ ip }) => ip).join(", ")],
      ["Started", timeAgo(status.startTime)],
      ["Usage", status.phase === "Running" && <PodUsage pod={object} />],
      ["QoS class", status.qosClass],
      ["Restart policy", spec.restartPolicy],
      ["ServiceAccount", objectLink("ServiceAccount", spec.serviceAccountName, metadata.namespace)],
      ["PriorityClass", objectLink("PriorityClass", spec.priorityClassName)],
      ["RuntimeClass", objectLink("RuntimeClass", spec.runtimeClassName)],
      ["Node selector", keyValueChips(spec.nodeSelector)],
      ["Security context", keyValueChips(spec.securityContext)],
    ];
  },
  Sections(props) {
    const { metadata, spec, status } = props.object;
    const ports = spec.containers.flatMap(({ ports = [] }) =>
      ports.map((port) => ({ ...port, number: port.containerPort })),
    );
    const failing = containerFailures(props.object, backend.now()).map(
      ({ container }) => container,
    );
    return (
      <>
        <Containers spec={spec} namespace={metadata.namespace} status={status} failing={failing} />
        <TableCard
          title="Ports"
          columns={["Port", "Name", "Address", "Port forwarding"]}
          rows={ports.map((port) => [
            `${port.number}/${port.protocol}`,
            port.name,
            status?.podIP && addressLink(status.podIP, port),
            portForwardCommand(metadata.namespace, `pod/${metadata.name}`, port),
          ])}
        />
        <Owners {...props} />
      </>
    );
  },
};
