// Starts the control plane's part of the add-ons.

import type { Component } from "../../platform/component.ts";
import type { ControlPlaneContext, PublishedPorts } from "../addons/addon.ts";
import { addonsOf } from "../addons/table.ts";
import type { ControlPlane } from "../control-plane/start.ts";
import { nodeHome } from "../model/node-layout.ts";
import { isAddonEnabled } from "../model/spec.ts";
import { runtimeSocket } from "../node/runtime.ts";
import { runtimeEndpointOf } from "./nodes.ts";
import { createSetupRunner } from "./setup-step.ts";
import type { PreparedMachine, StartupContext } from "./start.ts";

export function addonContext(
  start: StartupContext,
  { nodeIp, nodeHosts }: PreparedMachine,
  plane: ControlPlane,
  ports: PublishedPorts = {},
): ControlPlaneContext {
  const { dir, cluster, progress } = start;
  const { runtime } = cluster;
  const addComponent = (component: Component): void => {
    start.group.adopt(component);
    start.statusComponents.push(component);
  };
  const addHiddenComponent = (component: Component): void => start.group.adopt(component);
  const socket =
    runtime === "embedded" || runtime === "containerd"
      ? runtimeSocket(cluster, nodeHome(dir, cluster, 0))
      : undefined;
  return {
    ...start,
    plane,
    api: plane.api,
    nodeIp,
    enterNode: () => nodeHosts.enterCommand(0, { cgroup: "addons" }),
    ...ports,
    runtimeEndpoint: runtimeEndpointOf(start),
    runtimeSocket: socket,
    addComponent,
    addHiddenComponent,
    runSetupTask: createSetupRunner(progress, addComponent),
  };
}

/**
 * Starts the enabled add-ons of a phase concurrently. The "onNodesReady" phase also deletes the API
 * objects of disabled add-ons.
 */
export async function startAddons(
  phase: "onApiServerReady" | "onNodesReady" | "onStarted" | "onComplete",
  context: ControlPlaneContext,
): Promise<void> {
  const starts = addonsOf(context.distribution).map(([name, addon]) => {
    const { [phase]: start, uninstall } = addon;
    if (isAddonEnabled(context.cluster, name)) return start?.(context);
    return phase === "onNodesReady" && uninstall
      ? context.runSetupTask(`${name}-removal`, () => uninstall(context.api, context))
      : undefined;
  });
  await Promise.all(starts);
}
