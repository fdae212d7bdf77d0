import type * as metrics from "../../gen/metrics/v1.ts";
import { name, nameColumn, quantity, text } from "../../printers/column.ts";
import { addQuantity } from "../../quantity.ts";
import type { Rules } from "../model/kind.ts";

const total = (pod: metrics.PodMetrics, resource: string): string =>
  pod.containers.reduce((sum, { usage }) => addQuantity(sum, usage[resource] ?? "0"), "0");

export const podMetrics: Rules<metrics.PodMetrics> = {
  virtual: true,
  verbs: ["get", "list"],
  table: {
    columns: [
      nameColumn,
      quantity("cpu"),
      quantity("memory"),
      { ...text("Window"), format: "duration" },
    ],
    cells: (p) => [name(p), total(p, "cpu"), total(p, "memory"), p.window],
  },
};
