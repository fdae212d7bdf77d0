// The gateway's pod. It is static, so that no drain, quota or taint takes it away. Its container
// only waits: the gateway is a process of the node, and borrows the pod's network namespace.
import { createHash } from "node:crypto";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../api/gen/core/v1.ts";
import { GATEWAY_APP, GATEWAY_POD_NAMESPACE } from "../../../api/rules/gateway-pod.ts";
import { SYSTEM_NODE_CRITICAL } from "../../../api/rules/well-known.ts";
import { SYSTEM_IMAGE } from "../../../runtime/sandbox/system-image.ts";
import { addonPodsDir } from "../../model/node-layout.ts";
import type { ClusterSpec } from "../../model/spec.ts";

const UPSTREAM_IMAGE = "registry.k8s.io/pause:3.10";

/** Any change replaces the pod, and ends the gateway's connections to backends. */
const manifestOf = (image: string): core.Pod => ({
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
        image,
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
      },
    ],
  },
});

const manifestFile = (runDir: string): string => join(addonPodsDir(runDir), "gateway.json");

/** kubun can store its own images only in containerd and the embedded runtime. */
export async function gatewayPodImage(
  cluster: ClusterSpec,
  runtimeSocket: string,
): Promise<string> {
  if (cluster.runtime !== "external") return SYSTEM_IMAGE;
  const { isContainerd } = await import("../../../runtime/containerd/builtin-images.ts");
  // A runtime that does not answer yet is most likely containerd.
  return (await isContainerd(runtimeSocket).catch(() => true)) ? SYSTEM_IMAGE : UPSTREAM_IMAGE;
}

/** Returns the pod's UID, which tells it from that of another cluster in a shared runtime. */
export function createGatewayPod(runDir: string, clusterId: string, image: string): string {
  const pod = manifestOf(image);
  const hash = createHash("sha256").update(clusterId).update(JSON.stringify(pod));
  const uid = hash.digest("hex").slice(0, 32);
  pod.metadata.uid = uid;
  mkdirSync(addonPodsDir(runDir), { recursive: true, mode: 0o700 });
  // The kubelet would take a temporary file for a manifest, unless its name begins with a dot.
  const hidden = join(addonPodsDir(runDir), ".gateway.json");
  writeFileSync(hidden, JSON.stringify(pod), { mode: 0o600 });
  renameSync(hidden, manifestFile(runDir));
  return uid;
}

export function removeGatewayPod(runDir: string): void {
  rmSync(manifestFile(runDir), { force: true });
}
