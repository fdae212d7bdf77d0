import type * as core from "../../../api/gen/core/v1.ts";
import type { Strategy } from "../../registry/registry.ts";

export const node: Strategy<core.Node> = {
  prepareCreate(n) {
    n.spec ??= {};
    n.status ??= {};
    // Dynamic kubelet configuration was removed. Nodes that have these fields keep them.
    delete n.spec.configSource;
    delete n.status.config;
  },
  prepareUpdate(next, old) {
    next.status = old.status;
    if (next.spec.configSource && !old.spec.configSource) delete next.spec.configSource;
  },
  prepareStatus(next, old) {
    if (next.status?.config && !old.status?.config) delete next.status.config;
  },
};
