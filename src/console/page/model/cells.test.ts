import { expect, test } from "bun:test";
import { columnsOf, type Row, sortRows } from "./cells.ts";

function tableOf(name: string, type: string, values: readonly unknown[]) {
  const rows = values.map(
    (value, i): Row => ({
      uid: `${i}`,
      name: `row-${values.length - i}`,
      namespace: "",
      labels: {},
      createdAt: 0,
      receivedAt: 0,
      cells: [value],
    }),
  );
  return { rows, column: columnsOf([{ name, type, description: "", priority: 0 }], rows)[0]! };
}

test.each<[string, string, unknown[]]>([
  ["Capacity", "string", ["500Mi", "2G", "2Gi", "10Gi", "1Ti", ""]],
  ["CPU", "string", ["5m", "0.25", "1", "1500m"]],
  ["Ratio", "number", [1e-7, 0.125, 0.25, 0.5, 1e21, null]],
  ["Count", "integer", [-10, -5, 3, 20]],
  ["Age", "integer", [9, 10]],
  ["Used", "string", ["9.25%", "9.5%", "10%"]],
  ["Restarts", "string", ["0", "2 (5m ago)", "10 (1s ago)"]],
  ["Synced", "date", ["45s", "5m3s", "3h", "2d", "1y10d", "<unknown>"]],
  ["Created At", "date", ["2025-12-31T00:00:00Z", "2026-01-02T00:00:00Z"]],
  ["Duration", "string", ["59s", "2m", "2m10s", "1h"]],
  ["Every", "string", ["30s", "5m", "1h0m0s"]],
  ["Every", "string", ["0", "250µs", "500ms", "1.5s", "30s", "5m"]],
  ["Kubernetes", "string", ["1.3", "1.9", "1.30"]],
  ["Age", "date", ["5m", "3h", "2d"]],
  ["Version", "string", ["1.9", "1.10"]],
  ["Name", "string", ["1k", "2", "10m"]],
  ["IP", "string", ["10.0.0.9", "10.0.0.10", "10.0.1.1"]],
])("the column %s of type %s sorts as %j", (name, type, values) => {
  const { rows, column } = tableOf(name, type, values);
  expect(sortRows(rows.toReversed(), column, false)).toEqual(rows);
});

test("a cell without a value is last in descending order too", () => {
  const { rows, column } = tableOf("Capacity", "string", ["1Gi", "5Mi", "<none>"]);
  expect(sortRows(rows.toReversed(), column, true)).toEqual(rows);
});

test.each([
  ["Synced", "date", "5m", "15m"],
  ["Age", "date", "5m", "15m"],
  ["Restarts", "string", "3 (5m ago)", "3 (15m ago)"],
  ["Duration", "string", "5m", "5m"],
])("ten minutes later, the %s of type %s shows %p as %p", (name, type, received, shown) => {
  const { rows, column } = tableOf(name, type, [received]);
  expect(column.textOf(rows[0]!, 600_000)).toBe(shown);
});
