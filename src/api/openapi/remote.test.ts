import { expect, test } from "bun:test";
import { kindNamed } from "../kinds/mod.ts";
import { DEFAULT_VERSION } from "../version.ts";
import { OpenApi } from "./mod.ts";
import { remoteSwaggerOf } from "./remote.ts";

const OBJECT_META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta";
const pretty = { name: "pretty", in: "query", type: "string" };
const item = { parameters: [{ $ref: "#/parameters/pretty-1" }] };
const text = JSON.stringify({
  paths: { "/apis/example.com/v1/things": item, "/api/v1/pods": item },
  parameters: { "pretty-1": pretty },
  definitions: { "com.example.Thing": { type: "object" }, [OBJECT_META]: { type: "string" } },
});

test("/openapi/v2 has an aggregated API's own paths, and the definitions that are new", async () => {
  const remote = {
    group: "example.com",
    version: "v1",
    priority: { group: 1, version: 1 },
    resources: [],
    stale: false,
    swagger: remoteSwaggerOf(text, "/apis/example.com/v1/"),
  };
  const kinds = [kindNamed("v1/ConfigMap")];
  const merged = await new OpenApi(kinds, DEFAULT_VERSION, [remote]).v2();
  const { paths, definitions } = JSON.parse(Buffer.concat(merged.parts).toString());
  expect(paths["/apis/example.com/v1/things"]).toEqual({ parameters: [pretty] });
  expect(paths["/api/v1/pods"]).toBeUndefined();
  expect(definitions["com.example.Thing"]).toEqual({ type: "object" });
  expect(definitions[OBJECT_META].type).toBe("object");
  expect(merged.hash).not.toBe((await new OpenApi(kinds, DEFAULT_VERSION).v2()).hash);
});

test("a document that protobuf cannot carry is refused", () => {
  const broken = JSON.stringify({ definitions: { a: { properties: { b: null } } } });
  expect(() => remoteSwaggerOf(broken, "/")).toThrow();
});
