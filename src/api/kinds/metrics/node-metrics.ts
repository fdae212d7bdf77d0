import type * as metrics from "../../gen/metrics/v1.ts";
import { name, nameColumn, quantity, text } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

export const nodeMetrics: Rules<metrics.NodeMetrics> = {
  virtual: true,
  verbs: ["get", "list"],
  table: {
    columns: [
      nameColumn,
      quantity("cpu"),
      quantity("memory"),
      { ...text("Window"), format: "duration" },
    ],
    cells: (n) => [name(n), n.usage.cpu ?? "0", n.usage.memory ?? "0", n.window],
  },
};
