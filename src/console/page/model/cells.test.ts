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

test.each<[string, string, unknown[], (number | undefined)[]]>([
  ["Replicas", "string", ["2", "10"], [2, 10]],
  ["Release", "string", ["2", "1.30"], [undefined, undefined]],
  ["Cores", "string", ["2", "1.30"], [2, 1.3]],
  ["Size", "string", ["1.5", "2k"], [1.5, 2000]],
  ["Size", "string", ["5m", "<none>"], [0.005, undefined]],
  ["Size", "string", ["5m", "large"], [undefined, undefined]],
  ["Timeout", "string", ["5m"], [300_000]],
  ["Version", "string", ["2"], [undefined]],
  ["Version", "integer", [2], [2]],
  ["Version", "number", [1.5], [1.5]],
  ["Ready", "boolean", ["1"], [undefined]],
  ["Age", "integer", [0], [0]],
  ["Last Seen", "string", ["5m", "<unknown>"], [360_000, undefined]],
  ["Synced", "date", ["5m", "never"], [undefined, undefined]],
])("a minute later, the %s of type %s compares %j as %j", (name, type, values, numbers) => {
  const { rows, column } = tableOf(name, type, values);
  expect(rows.map((row) => column.numberOf(row, 60_000))).toEqual(numbers);
});

const HOUR = 3600;

test.each([
  ["Age", 3.5 * HOUR, 3.5 * HOUR],
  ["Age", 3 * HOUR - 2, 3 * HOUR - 2],
  ["Age", 4 * HOUR + 2, 4 * HOUR + 2],
  ["Age", 3 * HOUR - 3, 3 * HOUR],
  ["Age", 4 * HOUR + 3, 3 * HOUR],
  ["Last Seen", 3.5 * HOUR, 3 * HOUR],
])("the %s 3h of an object that is %d seconds old counts as %d", (name, age, seconds) => {
  const { rows, column } = tableOf(name, "string", ["3h"]);
  const receivedAt = 100 * HOUR * 1000;
  const row = { ...rows[0]!, receivedAt, createdAt: receivedAt - age * 1000 };
  expect(column.numberOf(row, receivedAt + 1000)).toBe((seconds + 1) * 1000);
});
