// Compares the table of reference fields with the API's own description.
import { expect, test } from "bun:test";
import kinds from "../../gen/kinds.json" with { type: "json" };
import type { MessageSchema } from "../../message-schema.ts";
import { messageSchema } from "../../schema.ts";
import { referenceFields } from "./fields.ts";

const REFERENCE_TYPE = /(Reference|Ref|Subject|ServiceBackend)$/;
const REFERENCE_NAME = /(class|claim|template|secret|service|account|policy)Name$/i;

const leftOut: Readonly<Record<string, RegExp>> = {
  "a controller or a request sets it":
    /\/(Event|Binding|Endpoints|EndpointSlice|IPAddress|TokenRequest|PodCertificateRequest|VolumeAttachment|CSIStorageCapacity):/,
  "it names no object":
    /storagePolicyName|FlowSchema:spec.rules.subjects|PersistentVolume:spec.(storage|volumeAttributes)ClassName/,
  "nothing runs it": /\/PodTemplate:/,
  "another object has its kind": /paramRef/,
  "its API is off by default": /workloadRef|\bscheduling\./,
};

/** Each field's path, and whether its type or its name is that of a reference. */
const fieldsOf = (schema: MessageSchema, prefix: string): [string, boolean][] =>
  schema.fields
    .filter(({ json }) => !["metadata", "status", "openAPIV3Schema"].includes(json))
    .flatMap(({ json, message, inline }): [string, boolean][] => {
      const path = inline ? prefix.slice(0, -1) : prefix + json;
      const isReference = REFERENCE_TYPE.test(message?.name ?? "") || REFERENCE_NAME.test(json);
      return [[path, isReference], ...(message ? fieldsOf(message, `${path}.`) : [])];
    });

const inApi = kinds
  .filter(({ version, plural }) => /^v\d$/.test(version) && plural)
  .flatMap(({ group, kind, message }) => fieldsOf(messageSchema(message), `${group}/${kind}:`));

const inTable = Object.entries(referenceFields).flatMap(([kind, rows]) =>
  rows.flatMap(([path]) =>
    path
      .split(".")
      .reduce(
        (paths, keys) => paths.flatMap((each) => keys.split("|").map((key) => `${each}.${key}`)),
        [""],
      )
      .map((each) => `${kind}:${each.slice(1)}`),
  ),
);

test("every reference field of the API is in the table, or is left out for a reason", () => {
  const missing = inApi
    .flatMap(([path, isReference]) => (isReference ? path : []))
    .filter(
      (path) => !inTable.includes(path) && !inTable.includes(path.replace(/\.secretName$/, "")),
    )
    .filter((path) => !Object.values(leftOut).some((pattern) => pattern.test(path)));
  expect(missing).toEqual([]);
});

test("every path of a built-in kind in the table is a field of the API", () => {
  const paths = new Map(inApi);
  expect(inTable.filter((path) => !paths.has(path) && !path.startsWith("gateway."))).toEqual([]);
});
