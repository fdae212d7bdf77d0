import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { NodePaths } from "../../kubelet/model/node-paths.ts";
import { sharedHostWarnings } from "./shared-host-warnings.ts";

const paths = new NodePaths([{ wellKnownPath: "/opt/cni/bin", perNodePath: "/data/node/cni/bin" }]);

interface Agent {
  path?: string;
  type?: string;
  readOnly?: boolean;
  owner?: string;
  hostPID?: boolean;
  securityContext?: coreV1.SecurityContext;
}

function reasonsFor(agent: Agent, hasOtherNodes = true): string[] {
  const { path, type, readOnly, owner, hostPID, securityContext } = agent;
  const volumeMounts = [{ name: "v", mountPath: "/v", readOnly }];
  const pod = {
    metadata: { ownerReferences: owner ? [{ kind: owner }] : [] },
    spec: {
      hostPID,
      initContainers: [{ name: "install", securityContext, volumeMounts }],
      containers: [{ name: "agent" }],
      volumes: [path ? { name: "v", hostPath: { path, type } } : { name: "v", emptyDir: {} }],
    },
  } as coreV1.Pod;
  const warnings = sharedHostWarnings(pod, { paths, hasOtherNodes });
  for (const { message } of warnings) expect(message).toContain("--isolate-nodes");
  return warnings.map(({ reason }) => reason);
}

test.each<Agent>([
  { path: "/run/multus/" },
  { path: "/var/run/cilium", type: "DirectoryOrCreate" },
  { path: "/srv/agent", owner: "DaemonSet" },
])("the hostPath of %j collides with another node's, if there is one", (agent) => {
  expect(reasonsFor(agent)).toEqual(["SharedHostPath"]);
  expect(reasonsFor(agent, false)).toEqual([]);
});

test.each<Agent>([
  { path: "/proc", securityContext: { capabilities: { add: ["SYS_ADMIN", "SYS_CHROOT"] } } },
  { hostPID: true, securityContext: { privileged: true } },
])("%j can enter the mounts of PID 1, also on a single node", (agent) => {
  expect(reasonsFor(agent, false)).toEqual(["SharedMountNamespace"]);
});

test.each<Agent>([
  { path: "/opt/cni/bin", owner: "DaemonSet" },
  { path: "/var/log", readOnly: true, owner: "DaemonSet" },
  { path: "/sys/fs/bpf", owner: "DaemonSet" },
  { path: "/run/docker.sock", type: "Socket" },
  { path: "/home/user/source", owner: "ReplicaSet" },
  { hostPID: true },
  { securityContext: { privileged: true } },
])("%j gets no warning", (agent) => {
  expect(reasonsFor(agent)).toEqual([]);
});
