import type * as storage from "../../../api/gen/storage/v1.ts";
import type { Strategy } from "../../registry/registry.ts";

export const csiNode: Strategy<storage.CSINode> = {
  prepareCreate(node, _, gates) {
    if (gates.has("CSINodeStatus")) node.status = {};
  },
};
