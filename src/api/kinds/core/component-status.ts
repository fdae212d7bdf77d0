import type * as core from "../../gen/core/v1.ts";
import { name, nameColumn, text } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

const statusNames: Readonly<Record<string, string>> = { True: "Healthy", False: "Unhealthy" };

export const componentStatus: Rules<core.ComponentStatus> = {
  virtual: true,
  verbs: ["get", "list"],
  deprecated: "v1 ComponentStatus is deprecated in v1.19+",
  table: {
    columns: [nameColumn, text("Status"), text("Message"), text("Error")],
    cells(c) {
      const healthy = c.conditions?.find((x) => x.type === "Healthy");
      return [
        name(c),
        statusNames[healthy?.status ?? ""] ?? "Unknown",
        healthy?.message ?? "",
        healthy?.error ?? "",
      ];
    },
  },
};
