// Starts the control plane's part of the add-ons.

import type { Component } from "../../platform/component.ts";
import type { PlaneContext } from "../addons/addon.ts";
import { addons } from "../addons/table.ts";
import type { ControlPlane } from "../control-plane/single.ts";
import { nodeHome } from "../model/node-layout.ts";
import { isEnabled } from "../model/spec.ts";
import { runtimeSocket } from "../node/runtime.ts";
import type { HostPorts } from "../rootless/host-ports.ts";
import type { Machine } from "./machine.ts";
import { setupSteps } from "./setup-step.ts";
import type { Start } from "./start.ts";

export function addonContext(start: Start, { nodeIp }: Machine, plane: ControlPlane, hostPorts?: HostPorts): PlaneContext {
  const { dir, cluster, progress } = start;
  const { runtime } = cluster;
  const adopt = (component: Component): void => {
    start.group.adopt(component);
    start.shown.push(component);
  };
  const keep = (component: Component): void => start.group.adopt(component);
  const socket = runtime === "embedded" || runtime === "containerd" ? runtimeSocket(cluster, nodeHome(dir, cluster, 0)) : undefined;
  const api = plane.transport("system:kubun", "system:masters");
  return { ...start, plane, api, nodeIp, hostPorts, runtimeSocket: socket, adopt, keep, setup: setupSteps(progress, adopt) };
}

/** Starts the enabled add-ons of a phase concurrently. The "afterNodes" phase also deletes the API objects of disabled add-ons. */
export async function startAddons(phase: "withControlPlane" | "afterNodes", context: PlaneContext): Promise<void> {
  const starts = Object.entries(addons).map(([name, { [phase]: start, uninstall }]) => {
    if (isEnabled(context.cluster, name)) return start?.(context);
    return phase === "afterNodes" && uninstall ? context.setup(`${name}-removal`, () => uninstall(context.api)) : undefined;
  });
  await Promise.all(starts);
}
