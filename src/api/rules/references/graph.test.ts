import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { KubeObject } from "../../object.ts";
import { referenceFields } from "./fields.ts";
import { type IsListed, referenceGraph } from "./graph.ts";
import { referencesOf } from "./references.ts";

const object = (apiVersion: string, kind: string, spec: object, namespace = "shop") =>
  ({
    apiVersion,
    kind,
    metadata: { name: "web", namespace, labels: { app: "web" } },
    spec,
  }) as KubeObject;

const pod = object("v1", "Pod", {
  containers: [
    {
      ports: [{ containerPort: 8080 }],
      envFrom: [{ secretRef: { name: "db" } }, { secretRef: { name: "extra", optional: true } }],
    },
  ],
});

function faultsOf(
  objects: KubeObject[],
  isListed: IsListed = ({ kind }) => kind !== "Namespace",
): string[] {
  const { links, selections } = referenceGraph(objects, isListed);
  return [...links, ...selections].flatMap(({ faults }) =>
    faults.map(({ field, message }) => `${field}: ${message}`),
  );
}

test("each broken edge from a route to a pod's Secret has its field and a sentence", () => {
  const backendRefs = [{ name: "web", namespace: "shop", port: 81 }];
  const route = object(
    "gateway.networking.k8s.io/v1",
    "HTTPRoute",
    { rules: [{ backendRefs }] },
    "edge",
  );
  const service = object("v1", "Service", { selector: { app: "web" }, ports: [{ port: 80 }] });
  expect(faultsOf([route, service, pod])).toEqual([
    "spec.rules[0].backendRefs[0]: Service web has no port 81",
    "spec.containers[0].envFrom[0].secretRef: Secret db does not exist",
    "spec.ports[0].targetPort: port 80 leads to port 80, and the selected pods declare only 8080",
  ]);
});

test("a target of a kind that could not be listed is unknown, and not missing", () => {
  const service = object("v1", "Service", { selector: { app: "other" } });
  expect(faultsOf([service, pod])).toHaveLength(2);
  expect(faultsOf([service, pod], () => false)).toEqual([]);
});

test("a value of any type in a reference field gives a name or nothing", async () => {
  const rows = Object.entries(referenceFields).flatMap(([kind, fields]) =>
    fields.map(([path]) => ({ kind, path })),
  );
  await fc.assert(
    fc.property(fc.constantFrom(...rows), fc.jsonValue(), fc.nat(9), (row, value, depth) => {
      const [group, kind] = row.kind.split("/");
      const fields = row.path
        .split(".")
        .slice(0, depth + 1)
        .reduceRight<unknown>((inner, key) => ({ [key.split("|")[0]!]: inner }), value);
      const source = {
        apiVersion: group ? `${group}/v1` : "v1",
        kind,
        metadata: {},
        ...(fields as object),
      };
      for (const { target } of referencesOf(source)) expect(target.name).toMatch(/./s);
    }),
  );
});
