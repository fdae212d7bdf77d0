// The gateway's pod. It is static, so that no drain, quota or taint takes it away. Its container
// only waits: the gateway is a process of the node, and borrows the pod's network namespace.
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../api/gen/core/v1.ts";
import { GATEWAY_APP, GATEWAY_POD_NAMESPACE } from "../../../api/rules/gateway-pod.ts";
import { SYSTEM_NODE_CRITICAL } from "../../../api/rules/well-known.ts";
import { SYSTEM_IMAGE } from "../../../runtime/sandbox/system-image.ts";
import { addonPodsDir } from "../../model/node-layout.ts";

/** Any change replaces the pod, and ends the gateway's connections to backends. */
const manifest: core.Pod = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: {
    namespace: GATEWAY_POD_NAMESPACE,
    name: GATEWAY_APP,
    labels: { "k8s-app": GATEWAY_APP },
  },
  spec: {
    priorityClassName: "system-node-critical",
    priority: SYSTEM_NODE_CRITICAL,
    tolerations: [{ operator: "Exists" }],
    enableServiceLinks: false,
    // This passes the restricted Pod Security Standard, which may apply to the mirror pod.
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 65534,
      seccompProfile: { type: "RuntimeDefault" },
    },
    containers: [
      {
        name: "network",
        image: SYSTEM_IMAGE,
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
      },
    ],
  },
};

const manifestFile = (runDir: string): string => join(addonPodsDir(runDir), "gateway.json");

export function createGatewayPod(runDir: string): void {
  mkdirSync(addonPodsDir(runDir), { recursive: true, mode: 0o700 });
  // The kubelet would take a temporary file for a manifest, unless its name begins with a dot.
  const hidden = join(addonPodsDir(runDir), ".gateway.json");
  writeFileSync(hidden, JSON.stringify(manifest), { mode: 0o600 });
  renameSync(hidden, manifestFile(runDir));
}

export function removeGatewayPod(runDir: string): void {
  rmSync(manifestFile(runDir), { force: true });
}
