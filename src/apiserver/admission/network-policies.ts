// Warns the creator of a network policy if nodes do not enforce it. Upstream has no such plugin.
import type * as core from "../../api/gen/core/v1.ts";
import {
  isNetworkPolicyKind,
  nodesWithoutPolicies,
  policiesNotEnforced,
} from "../../api/rules/proxy-mode.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionSource } from "./model/admission.ts";

export function warnIfNotEnforced(
  source: AdmissionSource,
  { operation, kind, context }: AdmissionRequest,
): void {
  if (operation !== "create" || !isNetworkPolicyKind(kind)) return;
  const nodes = nodesWithoutPolicies(source.list("", "nodes") as Iterable<core.Node>);
  if (nodes.length > 0) context.warn?.(policiesNotEnforced(nodes));
}
