// Every field of a Service or an EndpointSlice is either read by some component, or listed below
// with the reason why not.
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import schema from "../api/gen/schema.json";

const root = join(import.meta.dir, "..");
const packages = [
  "proxy",
  "dns",
  "controllers/endpointslice",
  "controllers/loadbalancer",
  "apiserver/services",
  "api/rules",
];

const messages = {
  "k8s.io.api.core.v1": [
    "ServiceSpec",
    "ServicePort",
    "ServiceStatus",
    "SessionAffinityConfig",
    "ClientIPConfig",
    "LoadBalancerIngress",
  ],
  "k8s.io.api.discovery.v1": [
    "EndpointSlice",
    "Endpoint",
    "EndpointConditions",
    "EndpointHints",
    "EndpointPort",
  ],
};

const withoutEffect: Record<string, string> = {
  "Endpoint.deprecatedTopology": "is for versions before v1",
};

const sources = packages.flatMap((directory) =>
  readdirSync(join(root, directory), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !/test(ing)?\.ts$|^gen/.test(file))
    .map((file) =>
      readFileSync(join(root, directory, file), "utf8").replace(/^\s*(\/\/|\*|\/\*).*$/gm, ""),
    ),
);

test("every field of Services and EndpointSlices is implemented, or listed as having no effect", () => {
  const ignored: string[] = [];
  for (const [group, names] of Object.entries(messages))
    for (const name of names) {
      const { fields } = (
        schema.messages as unknown as Record<string, { fields: { json: string }[] }>
      )[`${group}.${name}`]!;
      for (const { json } of fields) {
        if (["metadata", "spec", "status"].includes(json)) continue;
        if (!sources.some((text) => new RegExp(`\\b${json}\\b`).test(text)))
          ignored.push(`${name}.${json}`);
      }
    }
  expect(ignored.sort()).toEqual(Object.keys(withoutEffect).sort());
});
