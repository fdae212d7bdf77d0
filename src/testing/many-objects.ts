// Fills a cluster with many large CRDs, custom resources and ConfigMaps.
import type { KubeObject } from "../api/object.ts";
import { builtin, configMaps } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";

const BATCH = 32;

/** Returns a CRD of about 10 KB of JSON. */
function definition(i: number): KubeObject {
  const field = (n: number) => ({
    type: "object",
    description: `Settings of part ${n}. ${"They apply to every replica that the controller creates. ".repeat(3)}`,
    properties: {
      size: { type: "integer", minimum: 0, default: 1 },
      name: { type: "string", pattern: "^[a-z]+$", maxLength: 63 },
    },
    "x-kubernetes-validations": [{ rule: "self.size < 1000" }],
  });
  const spec = {
    type: "object",
    properties: Object.fromEntries(Array.from({ length: 25 }, (_, n) => [`part${n}`, field(n)])),
  };
  const schema = { openAPIV3Schema: { type: "object", properties: { spec } } };
  const [group, plural] = [`g${i % 30}.example.com`, `things${i}`];
  const versions = [{ name: "v1", served: true, storage: true, schema }];
  const content = {
    spec: { group, scope: "Namespaced", names: { plural, kind: `Thing${i}` }, versions },
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${group}` },
    ...content,
  };
}

async function inBatches(count: number, create: (i: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += BATCH)
    await Promise.all(
      Array.from({ length: Math.min(BATCH, count - from) }, (_, i) => create(from + i)),
    );
}

/**
 * Half of the objects are ConfigMaps, and the others are spread over the CRDs. All are named
 * object-N, in the namespace default.
 */
export async function fillCluster(api: ApiTransport, crds: number, objects: number): Promise<void> {
  await inBatches(crds, (i) =>
    api.create(builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), definition(i)),
  );
  await inBatches(objects, (i) => {
    const metadata = { name: `object-${i}`, labels: { app: `app-${i % 50}` } };
    if (i % 2 === 0)
      return api.create(
        { ...configMaps, namespace: "default" },
        { apiVersion: "v1", kind: "ConfigMap", metadata, data: { text: "x".repeat(500) } },
      );
    const n = (i >> 1) % crds;
    const target = {
      group: `g${n % 30}.example.com`,
      version: "v1",
      resource: `things${n}`,
      namespace: "default",
    };
    return api.create(target, {
      apiVersion: `${target.group}/v1`,
      kind: `Thing${n}`,
      metadata,
      spec: { part0: { name: "a" }, part1: { size: 2 } },
    });
  });
}
