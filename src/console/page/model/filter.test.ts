import { expect, test } from "bun:test";
import { type Filterable, filterRows } from "./filter.ts";

const pod = (
  name: string,
  status: string,
  labels: Record<string, string>,
): Filterable & { name: string } => ({
  name,
  labels,
  cellsByColumn: { name, status },
  filterText: [name, status, ...Object.entries(labels).map((label) => label.join("="))].join("\n"),
});

const rows = [
  pod("web-1", "running", { app: "web", tier: "front" }),
  pod("web-db-1", "pending", { app: "web-db", tier: "back" }),
  pod("hello-1", "running", { app: "hello" }),
  pod("site-tier", "error", {}),
];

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
  ["missing=web", ""],
  ["status=Running web", "web-1"],
  ["status!=running", "web-db-1 site-tier"],
  ["status=pending|error", "web-db-1 site-tier"],
  ["hello|site", "hello-1 site-tier"],
  ["!running", "web-db-1 site-tier"],
])("the filter %p selects %p", (filter, names) => {
  expect(filterRows(rows, filter)).toEqual({
    rows: rows.filter(({ name }) => names.split(" ").includes(name)),
  });
});

test.each(["^web", "web.*1", "restarts>2", "status.phase!=Running"])(
  "the filter %p selects nothing, and says that it is not supported",
  (filter) => {
    expect(filterRows(rows, filter)).toEqual({
      rows: [],
      problem: expect.stringContaining("not supported"),
    });
  },
);
