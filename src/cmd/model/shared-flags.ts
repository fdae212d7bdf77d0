// Flags that several commands have, each declared once.
import { clientFlags } from "../../components/model/client-flags.ts";
import { choice, type Flag, text } from "./flags.ts";

/** For commands on a local cluster. */
export const dataDir = text("DIR", ".kubun", "directory that holds all of the cluster's data");

export const output: Flag<"text" | "json"> = {
  ...choice(["text", "json"], "text", "output format"),
  short: "o",
};

export { clientFlags };

/** For commands that query a cluster. */
export const clusterKubeconfigFlag = text(
  "FILE",
  "",
  "kubeconfig file of the cluster (default: $KUBECONFIG or ~/.kube/config)",
);

/** For Calico's per-node components. */
export const calicoNodeFlags = {
  ...clientFlags,
  "node-name": text("NAME", "", "name of this host's Node (default: $NODENAME or the hostname)"),
  "metrics-host": text("IP", "127.0.0.1", "IP address of /metrics, /healthz and /readyz"),
};

export const hostnameOverride = text("NAME", "", "name of this node (default: the hostname)");

/** For `install` and `uninstall`. */
export const rootFlag = text(
  "DIR",
  "",
  "root directory of a file system that is booted later, to use instead of this machine's",
);
export const initFlag = choice(
  ["auto", "systemd", "openrc"],
  "auto",
  "init system; auto detects the one that runs this machine",
);
