// The sockets on which `down` reaches a kubelet, and `systemctl` that of a node with its own root.
import { join } from "node:path";
import { directFetch } from "../../platform/http/direct-fetch.ts";

/** release/node/etc/systemd/system/kubelet.service has this path too. */
export const KUBELET_SOCKET = "/run/kubun-kubelet.sock";

/** The same service, in the run directory of every node. */
export const kubeletSocketIn = (runDir: string): string => join(runDir, "ctl.sock");

/** Names the log file for the node's `journalctl`. */
export const NODE_LOG_VARIABLE = "KUBUN_NODE_LOG";

export const kubeletVerbs = ["start", "stop", "restart", "status"] as const;
export type KubeletVerb = (typeof kubeletVerbs)[number];

/** As `systemctl is-active` prints it. */
export type KubeletState = "active" | "activating" | "inactive" | "failed";

/** Resolves with the state once the verb is done. Rejects with the kubelet's error. */
export async function callKubeletService(
  verb: KubeletVerb,
  socket = KUBELET_SOCKET,
  signal?: AbortSignal,
): Promise<KubeletState> {
  const response = await directFetch(`http://kubelet/${verb}`, {
    method: "POST",
    unix: socket,
    signal,
  });
  const text = (await response.text()).trim();
  if (!response.ok) throw new Error(text);
  return text as KubeletState;
}
