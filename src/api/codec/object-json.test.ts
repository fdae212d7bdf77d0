import { expect, test } from "bun:test";
import type { KubeObject } from "../object.ts";
import { objectJson } from "./object-json.ts";
import { internFieldSet } from "./raw-json.ts";

const entry = (manager: string, fieldsV1?: object) => ({
  manager,
  operation: "Update",
  apiVersion: "v1",
  ...(fieldsV1 && { fieldsType: "FieldsV1", fieldsV1 }),
  subresource: "status",
});
const status = (ip: string) => ({
  "f:status": {
    "f:conditions": { ".": {}, 'k:{"type":"Ready"}': { ".": {}, "f:status": {} } },
    "f:podIPs": { ".": {}, [`k:{"ip":${JSON.stringify(ip)}}`]: { ".": {}, "f:ip": {} } },
  },
});
const pod = (managedFields: unknown[], more: object = {}) =>
  ({
    kind: "Pod",
    apiVersion: "v1",
    metadata: { name: "a", managedFields, resourceVersion: "7" },
    spec: { a: [1, null] },
    ...more,
  }) as KubeObject;

test("an object with managers has the text that JSON.stringify gives it", () => {
  const gap = '"fieldsV1":0';
  const labels = { fieldsV1: "0", text: gap, [gap]: gap };
  const objects = [
    pod([]),
    pod([
      entry("none"),
      entry(gap, status("10.0.0.1")),
      entry("shared", internFieldSet(status("10.0.0.1"))),
    ]),
    pod([entry('é"\\', { "f:spec": {} })], {
      status: { managedFields: [{ fieldsV1: 0 }], absent: undefined },
    }),
    {
      kind: "Pod",
      metadata: {
        labels,
        managedFields: [entry("a", { "f:metadata": { "f:labels": { [`f:${gap}`]: {} } } })],
      },
    },
    { spec: { fieldsV1: 0 }, metadata: { managedFields: [entry("a", status("::1"))] } },
  ] as KubeObject[];
  for (const object of objects) expect(objectJson(object)).toBe(JSON.stringify(object));
});

test("field sets with a pod's IP address share their other subtrees", () => {
  const [a, b] = [internFieldSet(status("10.0.0.1")), internFieldSet(status("10.0.0.2"))];
  expect(a).not.toEqual(b);
  expect(a["f:status"]["f:conditions"]).toBe(b["f:status"]["f:conditions"]);
  expect(JSON.stringify(b)).toBe(JSON.stringify(status("10.0.0.2")));
});
