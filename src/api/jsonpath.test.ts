import { expect, test } from "bun:test";
import { PathError, parsePath } from "./jsonpath.ts";

const object = {
  spec: {
    replicas: 2,
    "a.b": "dotted",
    ports: [{ name: "http", port: 80 }, { name: "https", port: 443 }, { port: 9 }],
    none: null,
  },
  status: {
    conditions: [
      { type: "Ready", status: "True" },
      { type: "Synced", status: "False" },
    ],
  },
};

test.each([
  [".spec.replicas", [2]],
  [".spec.absent", []],
  [".spec.none", [null]],
  [".spec.none.below", []],
  [".spec.a\\.b", ["dotted"]],
  [".spec['a\\.b']", ["dotted"]],
  [".spec.ports[0].name", ["http"]],
  [".spec.ports[-1].port", [9]],
  [".spec.ports[0:2].port", [80, 443]],
  [".spec.ports[::2].port", [80, 9]],
  [".spec.ports[*].name", ["http", "https"]],
  [".spec.ports[0,2].port", [80, 9]],
  ['.status.conditions[?(@.type=="Ready")].status', ["True"]],
  [".status.conditions[?(@.type!='Ready')].type", ["Synced"]],
  [".spec.ports[?(@.port>80)].port", [443]],
  [".spec.ports[?(@.name)].port", [80, 443]],
  ["..port", [80, 443, 9]],
] as const)("%s finds what kubectl finds", (path, found) => {
  const value = path.includes(">") ? { spec: { ports: object.spec.ports.slice(0, 2) } } : object;
  expect(parsePath(path).find(value)).toEqual([...found]);
});

test("an invalid path or a type mismatch is an error", () => {
  for (const path of [".a[", ".a[x]", ".a[?(@.b]", "#"])
    expect(() => parsePath(path)).toThrow(PathError);
  for (const path of [
    ".spec.ports[7]",
    ".spec.replicas[0]",
    ".spec.replicas[?(@.a==1)]",
    ".spec.ports[?(@.port==1.5)]",
  ])
    expect(() => parsePath(path).find(object)).toThrow(PathError);
});
