import { bool, text } from "../../api/options/option.ts";

/** For components that are API clients. */
export const clientFlags = {
  kubeconfig: text(
    "FILE",
    "",
    "kubeconfig file (default: $KUBECONFIG, the pod's service account, or ~/.kube/config)",
  ),
  master: text("URL", "", "URL of the API server, overriding the kubeconfig"),
};

/** For components whose kernel state outlives them. */
export const cleanupFlag = bool(false, "undo this component's changes to the host and exit");
