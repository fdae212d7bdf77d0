import type { PriorityClass } from "../../../api/gen/scheduling/v1.ts";
import { forbidden } from "../../../api/status.ts";
import type { Strategy } from "../../registry/registry.ts";

export const priorityClass: Strategy<PriorityClass> = {
  checkDelete({ metadata: { name = "" } }) {
    if (!name.startsWith("system-")) return;
    throw forbidden(
      { group: "scheduling.k8s.io", resource: "priorityclasses" },
      name,
      "this is a system priority class and cannot be deleted",
    );
  },
};
