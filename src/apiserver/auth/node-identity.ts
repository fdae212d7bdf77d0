// Maps users to nodes (k8s.io/kubernetes/pkg/auth/nodeidentifier).
import { AGENT_GROUP, AGENT_PREFIX } from "../../api/rules/node-join.ts";
import type { UserInfo } from "../model/request.ts";

const PREFIX = "system:node:";

/** The node's name, which may be empty. Undefined if the user is not a node. */
export const nodeNameOfUser = ({ name, groups }: UserInfo): string | undefined =>
  name.startsWith(PREFIX) && groups.includes("system:nodes")
    ? name.slice(PREFIX.length)
    : undefined;

/**
 * Returns the node name of a kubun agent user, or undefined if the user is not in the agent group.
 * For a group member whose user name has no node name, returns "", so that the user is still
 * restricted and matches no node.
 */
export const nodeNameOfAgent = ({ name, groups }: UserInfo): string | undefined =>
  groups.includes(AGENT_GROUP)
    ? name.startsWith(AGENT_PREFIX)
      ? name.slice(AGENT_PREFIX.length)
      : ""
    : undefined;
