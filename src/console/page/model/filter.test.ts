import { expect, test } from "bun:test";
import { columnsOf, type Row } from "./cells.ts";
import { filterRows } from "./filter.ts";

const MINUTE = 60_000;

/** Each row was received at the time 0, and is filtered ten minutes later. */
const pod = (cells: string, minutes: number, labels: Record<string, string>): Row => ({
  uid: cells,
  name: cells.split(",")[0]!,
  namespace: "",
  labels,
  createdAt: -minutes * MINUTE,
  receivedAt: 0,
  cells: [...cells.split(","), `${minutes}m`],
});

const rows = [
  pod("web-1,Running,0,1m,512Mi", 5, { app: "web", tier: "front" }),
  pod("web-db-1,Pending,12 (3m ago),250m,2Gi", 50, { app: "web-db", tier: "back" }),
  pod("hello-1,Running,2,1,1Gi", 600, { app: "hello" }),
  pod("site-tier,Error,3,,<none>", 2, {}),
];
const columns = columnsOf(
  ["Name", "Status", "Restarts", "CPU", "Memory limit", "Age"].map((name) => ({
    name,
    type: "string",
    description: "",
    priority: 0,
  })),
  rows,
);
const filtered = (filter: string) => filterRows({ rows, columns, now: 10 * MINUTE }, filter);

test.each([
  ["", "web-1 web-db-1 hello-1 site-tier"],
  ["WEB", "web-1 web-db-1"],
  ["app=web", "web-1"],
  ["-l app == web", "web-1"],
  ["app=Web", ""],
  ["app!=hello", "web-1 web-db-1 site-tier"],
  ["app in (web, hello),tier!=front", "hello-1"],
  ["tier notin (front,back)", "hello-1 site-tier"],
  ["!tier", "hello-1 site-tier"],
  ['status="Running"', "web-1 hello-1"],
  ["status=Running web", "web-1"],
  ["status!=running", "web-db-1 site-tier"],
  ["status=pending|error", "web-db-1 site-tier"],
  ["hello|site", "hello-1 site-tier"],
  ["hello || site", "hello-1 site-tier"],
  ["!running", "web-db-1 site-tier"],
  ["!hello|site", "web-1 web-db-1"],
  ["!tier=front", "web-db-1 hello-1 site-tier"],
  ["tier=front|tier=back", "web-1 web-db-1"],
  ["tier=front|back|status=error", "web-1 web-db-1 site-tier"],
  ["hello|tier in (back)|site", "web-db-1 hello-1 site-tier"],
  ["status=error|tier!=front", "web-db-1 hello-1 site-tier"],
  ["cpu=1m", "web-1"],
  ["cpu=1000m", "hello-1"],
  ["250m", "web-db-1"],
  ["cpu<1", "web-1 web-db-1"],
  ["restarts=12", "web-db-1"],
  ["restarts >= 3", "web-db-1 site-tier"],
  ["restarts>2|cpu>0.5", "web-db-1 hello-1 site-tier"],
  ["memory-limit>600Mi", "web-db-1 hello-1"],
  ["memory-limit=<none>", "site-tier"],
  ['restarts>"2"', "web-db-1 site-tier"],
  ["age=15m", "web-1"],
  ["age<14m", "site-tier"],
  ["age>1h30m", "hello-1"],
])("the filter %p selects %p", (filter, names) => {
  expect(filtered(filter)).toEqual({
    rows: rows.filter(({ name }) => names.split(" ").includes(name)),
  });
});

test.each([
  ["^web", "not supported"],
  ["hello|web.*1", "not supported"],
  ["name=web*", "not supported"],
  ["name!=web*", "not supported"],
  ["name=~web", "not supported"],
  ["tier=front&&app=web", "not supported"],
  ["hello and web", "not supported"],
  ["status>a", "not a column of numbers"],
  ["tier>1", "not a column of numbers"],
  ["age>5", "needs a value"],
  ["restarts>1|2", "needs a value"],
  ["status.phase!=Running", "Field selectors"],
  ["staus!=running", "named staus"],
])("the filter %p selects nothing, and says why", (filter, reason) => {
  expect(filtered(filter)).toEqual({ rows: [], problem: expect.stringContaining(reason) });
});

test.each([
  ["kubernetes=1.30", "a"],
  ['phase="Not ready"', "a"],
  ["phase!='not ready'", "b c"],
  ['phase in ("Not ready", "a|b, c")', "a c"],
  ['"t re"', "a"],
  ["phase=ready", "b"],
  ["phase=gone", ""],
  ["phase=Not ready", 'Put a value with a space in quotes: phase="not ready".'],
])("in the text columns of a custom resource, %p gives %p", (filter, result) => {
  const rows = [
    ["a", "1.30", "Not ready"],
    ["b", "1.3", "Ready"],
    ["c", "1.9", "a|b, c"],
  ].map((cells) => ({ ...pod(cells[0]!, 0, {}), cells }));
  const definitions = ["Name", "Kubernetes", "Phase"].map((name) => ({ ...columns[0]!, name }));
  const found = filterRows({ rows, columns: columnsOf(definitions, rows), now: 0 }, filter);
  expect(found.problem ?? found.rows.map(({ name }) => name).join(" ")).toBe(result);
});

test("a value that a row has is not taken for the start of a longer one", () => {
  const rows = ["a,Ready", "b,Ready soon"].map((cells) => pod(cells, 0, {}));
  const table = { rows, columns: columnsOf(columns.slice(0, 2), rows), now: 0 };
  expect(filterRows(table, "status=ready")).toEqual({ rows: [rows[0]!] });
});
