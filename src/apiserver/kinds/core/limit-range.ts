import type * as core from "../../../api/gen/core/v1.ts";
import { randomUUID } from "../../../platform/uuid.ts";
import type { Strategy } from "../../registry/registry.ts";

export const limitRange: Strategy<core.LimitRange> = {
  prepareCreate({ metadata }) {
    metadata.name ||= randomUUID();
  },
};
