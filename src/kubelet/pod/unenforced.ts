// Finds the pod settings that this node cannot enforce. The pod still runs, and an event reports
// them.
import type * as coreV1 from "../../api/gen/core/v1.ts";

export interface EnforcementSupport {
  hasController(name: string): boolean;
  /** "unused": the machine has SELinux, and the runtime labels no containers. */
  selinux: "absent" | "unused" | "used";
}

export type PodEvent = [type: "Normal" | "Warning", reason: string, message: string];

export function unenforcedSettingEvents(
  { spec }: coreV1.Pod,
  node: EnforcementSupport,
): PodEvent[] {
  const parts = [spec, ...spec.containers, ...(spec.initContainers ?? [])];
  const events: PodEvent[] = [];
  for (const name of ["cpu", "memory"]) {
    if (
      node.hasController(name) ||
      !parts.some(({ resources }) => resources?.limits?.[name] !== undefined)
    )
      continue;
    const remedy =
      name === "memory" ? " Add cgroup_enable=memory to the kernel command line to enable it." : "";
    events.push([
      "Warning",
      "LimitNotEnforced",
      `The ${name} limit is not enforced: the node has no ${name} cgroup controller.${remedy}`,
    ]);
  }
  if (
    node.selinux !== "used" &&
    parts.some(
      ({ securityContext }) => Object.keys(securityContext?.seLinuxOptions ?? {}).length > 0,
    )
  )
    events.push(
      node.selinux === "absent"
        ? [
            "Normal",
            "SELinuxOptionsIgnored",
            "seLinuxOptions have no effect: SELinux is disabled on the node.",
          ]
        : [
            "Warning",
            "SELinuxOptionsIgnored",
            "seLinuxOptions have no effect: the container runtime does not label containers. Use a containerd with enable_selinux = true.",
          ],
    );
  return events;
}
