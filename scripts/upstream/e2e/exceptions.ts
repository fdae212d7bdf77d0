// The results other than a pass that upstream's suite may have.
import type { Exception } from "./verdict.ts";

const failures: readonly Exception[] = [
  {
    outcome: "fails",
    spec: /PrivilegedPod should enable privileged commands/,
    message: /type dummy.*(Operation not supported|Unknown device type)/,
    reason: "the kernel has no dummy network device",
  },
  {
    outcome: "fails",
    spec: /Mount propagation should propagate mounts within defined scopes/,
    message: /terminated with exit code/,
    reason: "looks for /var/lib/kubelet, and for a process named kubelet",
  },
  {
    outcome: "fails",
    spec: /Pod requesting a RuntimeClass with scheduling with taints/,
    message: /expected pod to be not pending/,
    reason: "needs the runtime handler test-handler of containerd's configuration file",
  },
];

/** These specs run on kind. */
const skipsOfKubun: readonly Exception[] = [
  {
    outcome: "skips",
    message: /getting controller-manager metrics|get controller-manager metrics|grabbing disabled/,
    cluster: "up",
    reason: "looks for the pods of the controller manager or the scheduler",
  },
  {
    outcome: "skips",
    message: /E2E runtime class handler/,
    reason: "looks for a runtime handler in containerd's configuration file",
  },
];

const skipsOnKindToo: readonly (readonly [message: RegExp, reason: string])[] = [
  [/Only supported for providers/, "needs a cloud"],
  [/Only supported for node OS distro/, "needs Ubuntu or Windows"],
  [/Requires (>= \d+ zones|more than one zone)/, "needs several zones"],
  [/Need at least 3 schedulable nodes/, "needs three nodes that take pods"],
  [/is on localhost and would not be proxied/, "needs an API server that is not on loopback"],
  [/expected SelfSubjectReview API group\/version/, "needs an alpha or beta API"],
  [/until flakiness is resolved/, "is turned off in upstream's source"],
  [
    /^Driver .*(does not|doesn't) (support|define)|block (mode|volumes|device)|^Skipping CSIInlineVolume|^Multiple generic ephemeral volumes/,
    "does not apply to the suite's storage driver",
  ],
  [
    /^volume type .* ephemeral|not valid for Block volume mode/,
    "does not apply to its pattern's volumes",
  ],
  [/Snapshot controller metrics not found/, "needs a snapshot controller that serves metrics"],
];

export const exceptions: readonly Exception[] = [
  ...failures,
  ...skipsOfKubun,
  ...skipsOnKindToo.map(([message, reason]): Exception => ({ outcome: "skips", message, reason })),
];
