// `kubectl logs` for a system pod: its components' records in the log of their process.
import type { ComponentLogs } from "../../../kubelet/mod.ts";
import { loggersOf } from "../../logs/components.ts";
import { readLogs } from "../../logs/read.ts";
import { NAMESPACE, type SystemPod } from "./table.ts";

/** @param fileOf returns the log file of a node or control plane replica, if this node serves it */
export function systemPodLogs(
  templates: readonly SystemPod[],
  fileOf: (host: string) => string | undefined,
): ComponentLogs {
  return (namespace, name, { follow, since, tail, timestamps }, signal) => {
    const template = templates.find(
      ({ prefix }) => namespace === NAMESPACE && name.startsWith(`${prefix}-`),
    );
    const file = template && fileOf(name.slice(template.prefix.length + 1));
    if (!file) return undefined;
    return readLogs([`${file}.1`, file], {
      loggers: template.components.flatMap((component) => loggersOf(component) ?? []),
      since,
      tail,
      followUntil: follow ? signal : undefined,
      format: ({ time, text }) =>
        `${timestamps ? text.replace(/^/gm, `${new Date(time).toISOString().slice(0, -1)}000000Z `) : text}\n`,
    });
  };
}
