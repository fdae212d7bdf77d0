// `kubun token create`: prints the command that adds another machine to the cluster.

import { duration } from "../../../api/options/option.ts";
import { nodeNameOf } from "../../../api/rules/node-name.ts";
import { parseServer } from "../../../cluster/join/discovery.ts";
import { issueJoinToken } from "../../../cluster/lifecycle/join-token.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { bool, command, optionalText, text, UsageError } from "../../model/flags.ts";
import { openAdminSession } from "./api.ts";

/**
 * The default TTL of a control plane token, in milliseconds: two hours, like kubeadm's uploaded
 * certificates.
 */
const CONTROL_PLANE_TTL = 7_200_000;

export default command({
  name: "token create",
  examples: [
    ["kubun token create", "Print a 'kubun join' line that is valid for 24 hours"],
    [
      "kubun token create --ttl 10m --node-name worker-1",
      "Print one for ten minutes and a single node name",
    ],
    [
      "kubun token create --control-plane",
      "Print one that adds a control plane machine, for high availability",
    ],
  ],
  flags: {
    ...clusterFlags,
    ttl: duration(86_400_000, "how long machines can join with the token; 0 for no expiry"),
    "control-plane": bool(
      false,
      "let machines join as control planes, which get the cluster's CA keys; --ttl is then 2h by default",
    ),
    description: text("TEXT", "", "what the token is for, shown by 'kubun token list'"),
    "node-name": optionalText(
      "NAME",
      "the only node that can join with the token; it may replace an existing node of that name",
    ),
    server: optionalText(
      "URL",
      "URL to print for the API server, such as a DNS name or a NAT gateway (default: this machine's address)",
    ),
  },
  async run(values, _args, given) {
    const { description, "node-name": nodeName, "control-plane": isControlPlane } = values;
    const ttl = isControlPlane && !given.has("ttl") ? CONTROL_PLANE_TTL : values.ttl;
    if (ttl !== 0 && ttl < 1000)
      throw new UsageError("--ttl must be at least 1s, or 0 for no expiry");
    if (nodeName !== undefined && nodeNameOf(nodeName) !== nodeName)
      throw new UsageError(
        `--node-name ${nodeName}: must be a DNS name in lower case, of at most 63 characters`,
      );
    const serverOverride = values.server === undefined ? undefined : parseServer(values.server);
    const request = { ttl, description, nodeName, isControlPlane, serverOverride };
    const { server, token } = await issueJoinToken(await openAdminSession(values), request);
    process.stdout.write(
      `kubun join ${serverOverride ?? server}${isControlPlane ? " --control-plane" : ""} --token ${token}\n`,
    );
  },
});
