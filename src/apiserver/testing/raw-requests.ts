// Requests with any body and media type, and a CRD to send them to.

import { stringifyJson } from "../../platform/bigint-json.ts";
import type { TestApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";

export const types = {
  json: "application/json",
  yaml: "application/yaml",
  protobuf: "application/vnd.kubernetes.protobuf",
  cbor: "application/cbor",
  jsonPatch: "application/json-patch+json",
  merge: "application/merge-patch+json",
  strategic: "application/strategic-merge-patch+json",
  apply: "application/apply-patch+yaml",
} as const;

export interface RawRequest {
  readonly method: string;
  readonly path: string;
  /** Objects are sent as JSON. */
  readonly body?: string | Uint8Array | object;
  readonly type?: string;
  readonly headers?: Record<string, string>;
  readonly anonymous?: boolean;
}

export interface RawResponse {
  readonly code: number;
  readonly text: string;
  readonly warnings: string;
  /** The response's Content-Type. Set only by tests that compare it. */
  readonly type?: string;
}

export async function send(
  s: Pick<TestApiServer, "server" | "ca" | "admin">,
  { method, path, body, type = types.json, headers, anonymous }: RawRequest,
): Promise<RawResponse> {
  const response = await fetch(s.server + path, {
    method,
    headers: { "content-type": type, ...headers },
    body: (typeof body === "object" && !(body instanceof Uint8Array)
      ? stringifyJson(body)
      : body) as BodyInit,
    tls: { ca: s.ca, ...(!anonymous && { cert: s.admin.cert, key: s.admin.key }) },
  });
  return {
    code: response.status,
    text: await response.text(),
    warnings: response.headers.get("warning") ?? "",
  };
}

export const WIDGETS = "/apis/example.com/v1/namespaces/default/widgets";

export const widget = (name: string, spec: object): object => ({
  apiVersion: "example.com/v1",
  kind: "Widget",
  metadata: { name },
  spec,
});

const string = { type: "string" };
const listOf = (items: object, more?: object) => ({ type: "array", items, ...more });
const named = { type: "object", required: ["name"], properties: { name: string, value: string } };

/**
 * Creates the Widget CRD, whose spec covers the main schema features: list types, maps, defaults,
 * CEL rules and formats.
 */
export async function defineWidgets(s: Pick<TestApiServer, "call">): Promise<void> {
  const properties = {
    any: { "x-kubernetes-preserve-unknown-fields": true },
    numbers: listOf({ type: "integer" }),
    set: listOf(string, { "x-kubernetes-list-type": "set" }),
    keyed: listOf(named, {
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": ["name"],
    }),
    map: { type: "object", additionalProperties: string },
    defaulted: listOf({
      type: "object",
      properties: { text: { ...string, default: "x".repeat(10_000) } },
    }),
    ruled: {
      ...string,
      "x-kubernetes-validations": [{ rule: "self != 'no'", message: "not that" }],
    },
    ...Object.fromEntries(
      ["duration", "email", "uri", "hostname", "byte", "datetime", "cidr"].map((format) => [
        format,
        { ...string, format },
      ]),
    ),
  };
  const schema = {
    openAPIV3Schema: { type: "object", properties: { spec: { type: "object", properties } } },
  };
  const spec = {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "Widget", plural: "widgets" },
    versions: [{ name: "v1", served: true, storage: true, schema }],
  };
  await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: "widgets.example.com" },
    spec,
  });
  await until("widgets to be served", async () => (await s.call("GET", WIDGETS)).code === 200);
}
