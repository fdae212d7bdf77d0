// Turns the health of components into mirror pods. Pure.
import type * as core from "../../../api/gen/core/v1.ts";
import { condition } from "../../../api/rules/conditions.ts";
import { COMPONENT_MIRROR, MIRROR_ANNOTATION } from "../../../api/rules/well-known.ts";
import type { ComponentStatus } from "../../../platform/component.ts";
import { NAMESPACE, type SystemPod } from "./table.ts";

/** No such image exists. The name keeps programs from looking for it in a public registry. */
const IMAGE = "localhost/kubun";

export interface SystemPodInstance {
  readonly name: string;
  readonly template: SystemPod;
  /** The statuses of the components that the pod represents. Never empty. */
  readonly statuses: readonly ComponentStatus[];
}

/** The pods that should exist. A status that names no node or replica belongs to `nodeName`. */
export function instancesOf(
  templates: readonly SystemPod[],
  statuses: readonly ComponentStatus[],
  nodeName: string,
): SystemPodInstance[] {
  return templates.flatMap((template) => {
    const matching = statuses.filter(({ name }) => template.components.includes(name));
    const byHost = Map.groupBy(matching, ({ node }) => node || nodeName);
    return Array.from(byHost, ([host, statuses]) => ({
      name: `${template.prefix}-${host}`,
      template,
      statuses,
    }));
  });
}

export function mirrorPod(
  { name, template }: SystemPodInstance,
  { metadata: node }: core.Node,
): core.Pod {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      namespace: NAMESPACE,
      name,
      labels: template.labels,
      annotations: { [MIRROR_ANNOTATION]: COMPONENT_MIRROR },
      ownerReferences: [
        { apiVersion: "v1", kind: "Node", name: node.name!, uid: node.uid!, controller: true },
      ],
    },
    spec: {
      nodeName: node.name!,
      hostNetwork: true,
      priorityClassName: "system-node-critical",
      tolerations: [{ operator: "Exists" }],
      containers: [
        {
          name: template.container,
          image: IMAGE,
          ...(template.command && { command: [...template.command] }),
          imagePullPolicy: "Never",
        },
      ],
    },
  };
}

/**
 * The pod's next status. A process takes the place of the container, so another PID counts as a
 * restart.
 * @param now a timestamp
 */
export function podStatus(
  { template, statuses }: SystemPodInstance,
  pod: core.Pod,
  ip: string,
  now: string,
): core.PodStatus {
  const { pid } = statuses[0]!;
  const failure = statuses.find(({ healthy }) => !healthy);
  const before = pod.status?.containerStatuses?.[0];
  const containerID = pid ? `process://${pid}` : before?.containerID;
  const hasRestarted = before?.containerID !== undefined && before.containerID !== containerID;
  const conditionOf = (type: string, failed?: ComponentStatus): core.PodCondition => {
    const status = failed ? "False" : "True";
    const last = condition(pod, type);
    const cause = failed && {
      reason: "ContainersNotReady",
      message: `${failed.name}: ${failed.message}`,
    };
    return last?.status === status
      ? { ...last, ...cause }
      : { type, status, lastTransitionTime: now, ...cause };
  };
  return {
    ...pod.status,
    phase: "Running",
    conditions: [
      conditionOf("PodReadyToStartContainers"),
      conditionOf("Initialized"),
      conditionOf("Ready", failure),
      conditionOf("ContainersReady", failure),
      conditionOf("PodScheduled"),
    ],
    hostIP: ip,
    hostIPs: [{ ip }],
    podIP: ip,
    podIPs: [{ ip }],
    startTime: pod.status?.startTime ?? now,
    containerStatuses: [
      {
        ...before,
        name: template.container,
        image: IMAGE,
        imageID: IMAGE,
        ...(containerID && { containerID }),
        ready: !failure,
        started: pid !== 0,
        restartCount: (before?.restartCount ?? 0) + Number(hasRestarted),
        state: pid
          ? { running: (!hasRestarted && before?.state?.running) || { startedAt: now } }
          : { waiting: { reason: "CrashLoopBackOff" } },
      },
    ],
  };
}
