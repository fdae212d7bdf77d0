// The OpenAPI v3 document of /version.
import { type KubernetesVersion, releaseOf, versionInfo } from "../version.ts";
import { v3Document } from "./v3.ts";

const INFO = "io.k8s.apimachinery.pkg.version.Info";

export function versionDocument(version: KubernetesVersion): string {
  const fields = Object.keys(versionInfo(version));
  const info = {
    description: "The version of the API server, and how it was built.",
    type: "object",
    properties: Object.fromEntries(fields.map((name) => [name, { type: "string" }])),
    required: fields.filter((name) => !/^(emulation|minCompatibility)/.test(name)),
  };
  const content = { "application/json": { schema: { $ref: `#/components/schemas/${INFO}` } } };
  const get = {
    tags: ["version"],
    description: "get the version of the API server",
    operationId: "getCodeVersion",
    responses: { 200: { description: "OK", content }, 401: { description: "Unauthorized" } },
  };
  return JSON.stringify(v3Document(releaseOf(version), { "/version/": { get } }, { [INFO]: info }));
}
