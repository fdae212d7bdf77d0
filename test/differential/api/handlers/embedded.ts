// Metadata of the wrong type, in a custom resource and in the resources that it embeds.

import { outcome, type Scenarios } from "./scenario.ts";

const embedded = {
  type: "object",
  "x-kubernetes-embedded-resource": true,
  "x-kubernetes-preserve-unknown-fields": true,
};

const properties = {
  one: embedded,
  list: { type: "array", items: embedded },
  map: { type: "object", additionalProperties: embedded },
};

export const embeddedScenarios: Scenarios = {
  async "embedded resources with metadata of the wrong type"(api) {
    const group = `${api.name}.example.com`;
    const schema = { openAPIV3Schema: { type: "object", properties } };
    await api.must("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
      metadata: { name: `boxes.${group}` },
      spec: {
        group,
        scope: "Cluster",
        names: { kind: "Box", plural: "boxes" },
        versions: [{ name: "v1", served: true, storage: true, schema }],
      },
    });
    const path = `/apis/${group}/v1/boxes`;
    await api.until(path, ({ code }) => code === 200);
    const seen: unknown[] = [];
    for (const wrong of [
      { metadata: { namespace: 1 } },
      { metadata: { name: "a", labels: { a: true } } },
      { metadata: { ownerReferences: [{ uid: [] }] } },
      { metadata: "a" },
      { kind: 1 },
      { apiVersion: {} },
    ]) {
      const inner = { apiVersion: "v1", kind: "A", ...wrong };
      const places: object[] = [{ one: inner }, { list: [inner] }, { map: { a: inner } }];
      if (wrong.metadata) places.push(wrong);
      for (const place of places) {
        const box = { apiVersion: `${group}/v1`, kind: "Box", metadata: { name: "b" }, ...place };
        const refusal = outcome(await api.send("POST", path, box));
        // Upstream's way of quoting a value depends on its version.
        seen.push(refusal.replace(/(?<=Invalid value: ).*?(?=: (json|must))/, ""));
      }
    }
    return seen;
  },
};
