// The `managedFields` that clients send, and the bytes of those that they get back.

import { types } from "../../../../src/apiserver/testing/raw-requests.ts";
import { type Caller, containers, named, type Scenarios } from "./scenario.ts";

/** The managers in a response. A field set is text, because parsing keeps the order of its keys. */
const managersIn = (text: string): unknown =>
  JSON.parse(text).metadata.managedFields?.map(
    ({ manager, fieldsV1 }: { manager: string; fieldsV1: object }) => [
      manager,
      JSON.stringify(fieldsV1),
    ],
  );

/** A built-in kind and a custom one. */
const collectionsOf = (api: Caller): [path: string, type: object][] => [
  [`${api.core}/configmaps`, { apiVersion: "v1", kind: "ConfigMap" }],
  [
    `/apis/example.com/v1/namespaces/${api.name}/widgets`,
    { apiVersion: "example.com/v1", kind: "Widget" },
  ],
];

const pathElements = [
  'k:{"uid":"a"}',
  'k: { "uid" : "a", "name": "\\u0062" } ',
  'k:{"uid":',
  "k:[]",
  'v:"a"',
  "v: 1.0",
  "v:a",
  "i:01",
  "i:a",
  "x:later",
  "uid",
  "",
];

export const managerScenarios: Scenarios = {
  async "the order of keys in managedFields"(api) {
    const path = `${api.core}/pods`;
    const pod = { apiVersion: "v1", kind: "Pod", ...named("p", { spec: { containers } }) };
    const applied = { ...pod, metadata: { name: "p", labels: { z: "", a: "" } } };
    const status = { podIPs: [{ ip: "10.0.0.1" }], message: "m", hostIP: "10.0.0.2" };
    const seen: unknown[] = [];
    for (const [method, at, body, type] of [
      ["POST", "?fieldManager=a", pod, types.json],
      ["PATCH", "/p?fieldManager=b", applied, types.apply],
      ["PATCH", "/p?fieldManager=a", named("p", {}, { y: "", b: "" }), types.merge],
      ["PATCH", "/p/status?fieldManager=c", { status }, types.merge],
    ] as const)
      seen.push(managersIn((await api.client.send({ method, path: path + at, body, type })).text));
    return seen;
  },

  async "each way to empty managedFields"(api) {
    const seen: unknown[] = [];
    for (const [collection, typeMeta] of collectionsOf(api))
      for (const managedFields of [null, [], [{}], [{}, {}]])
        for (const type of [types.json, types.merge, types.strategic, types.jsonPatch]) {
          const name = `o${seen.length}`;
          const object = { ...typeMeta, ...named(name, {}, { a: "b" }) };
          const { metadata } = await api.must("POST", `${collection}?fieldManager=m`, object);
          const body =
            type === types.jsonPatch
              ? [{ op: "add", path: "/metadata/managedFields", value: managedFields }]
              : { ...object, metadata: { ...metadata, managedFields } };
          const method = type === types.json ? "PUT" : "PATCH";
          const path = `${collection}/${name}?fieldManager=m`;
          const { code, text } = await api.client.send({ method, path, body, type });
          seen.push([collection, managedFields, type, code, code === 200 && managersIn(text)]);
        }
    return seen;
  },

  async "spellings of a path element in managedFields"(api) {
    const seen: unknown[] = [];
    for (const element of pathElements) {
      const entry = {
        manager: "sent",
        operation: "Update",
        apiVersion: "v1",
        fieldsType: "FieldsV1",
        fieldsV1: { "f:metadata": { "f:ownerReferences": { [element]: {} } } },
      };
      const { text } = await api.send("POST", `${api.core}/configmaps?dryRun=All`, {
        metadata: { name: "c", managedFields: [entry] },
      });
      seen.push([element, managersIn(text)]);
    }
    return seen;
  },
};
