// The commands of the processes that `up` starts.

import { subprocessCommand } from "./subprocess.ts";

export const nodeCommand = subprocessCommand({
  name: "node",
  summary: "Runs one node of a cluster (used by up)",
  index: [1, "index of the node; 0 is the first node", [0, 99]],
  load: () => import("../../cluster/lifecycle/subprocesses/node.ts"),
});

export const addonCommand = subprocessCommand({
  name: "addon",
  summary: "Runs an add-on of a cluster, such as DNS (used by up)",
  argument: { usage: "NAME", example: "dns" },
  index: [0, "index of the process; always 0", [0, 0]],
  load: () => import("../../cluster/lifecycle/subprocesses/addon.ts"),
});

export const balancerCommand = subprocessCommand({
  name: "balancer",
  summary:
    "Runs the load balancer of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the load balancer; always 0", [0, 0]],
  load: () => import("../../cluster/lifecycle/subprocesses/balancer.ts"),
});

export const controlPlaneCommand = subprocessCommand({
  name: "control-plane",
  summary: "Runs one replica of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the control plane replica, from 0", [0, 6]],
  load: () => import("../../cluster/lifecycle/subprocesses/control-plane.ts"),
});
