// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createFileRegistry, fromBinary, toJson } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { kinds } from "../../testing/default-version.ts";
import { lacks } from "../../testing/needs.ts";
import { Discovery } from "../discovery/discovery.ts";
import { definedKind } from "../kinds/model/kind.ts";
import { type CustomShape, MessageSchema } from "../schema.ts";
import { DEFAULT_VERSION } from "../version.ts";
import { v2ContentTypes, v2MediaTypes } from "./media.ts";
import { type Document, OpenApi } from "./mod.ts";
import type { Json } from "./schemas.ts";

const api = new OpenApi(kinds, "1.35");
const bytesOf = async (document: Promise<Document | undefined>) =>
  Buffer.concat((await document)!.parts);
const read = (bytes: Uint8Array) =>
  JSON.parse(new TextDecoder().decode(bytes)) as Record<string, never>;

/** Every reference of a document points at a schema that is there. */
function danglingReferences(document: Json, schemas: Json): string[] {
  const missing = new Set<string>();
  const walk = (v: unknown) => {
    if (typeof v !== "object" || v === null) return;
    for (const [k, x] of Object.entries(v)) {
      if (k === "$ref" && typeof x === "string") {
        const name = x.slice(x.lastIndexOf("/") + 1);
        if (!(name in schemas)) missing.add(name);
      } else walk(x);
    }
  };
  walk(document);
  return [...missing];
}

test("every group version has a document whose references all resolve", async () => {
  const index = read(await bytesOf(api.v3Index())) as unknown as {
    paths: Record<string, { serverRelativeURL: string }>;
  };
  expect(index.paths).toContainKeys(["apis/apps/v1", "version"]);
  for (const [path, { serverRelativeURL }] of Object.entries(index.paths)) {
    const [bytes, { hash }] = [await bytesOf(api.v3(path)), (await api.v3(path))!];
    expect(serverRelativeURL).toBe(`/openapi/v3/${path}?hash=${hash}`);
    const document = read(bytes) as unknown as { components: { schemas: Json } };
    expect(danglingReferences(document as never, document.components.schemas)).toEqual([]);
  }
  expect(await api.v3("apis/none/v1")).toBeUndefined();
});

test("a changed kind changes the hash of its own group only, and no other part is built again", async () => {
  const custom = (group: string, description: string) => {
    const customShape = {
      openApiSchema: () => ({ type: "object", description }),
    } as unknown as CustomShape;
    const schema = new MessageSchema(`${group}.v1.Widget`, () => ({
      kind: true,
      fields: [],
      customShape,
    }));
    const names = {
      kind: "Widget",
      listKind: "WidgetList",
      plural: "widgets",
      singular: "widget",
      shortNames: [],
      categories: [],
    };
    return definedKind({
      ...names,
      group,
      version: "v1",
      namespaced: true,
      subresources: [],
      schema,
    });
  };
  const same = custom("same", "a");
  const [before, after] = ["a", "b"].map(
    (text) => new OpenApi([same, custom("changed", text)], "1.35"),
  ) as [OpenApi, OpenApi];
  const hashes = (path: string) =>
    Promise.all([before, after].map(async (api) => (await api.v3(path))!.hash));
  expect(new Set(await hashes("apis/same/v1")).size).toBe(1);
  expect(new Set(await hashes("apis/changed/v1")).size).toBe(2);
  const known = new Set((await before.v2(v2MediaTypes[1])).parts);
  // The rebuilt parts are its paths, its schema, its list's schema, and the document's head.
  expect((await after.v2(v2MediaTypes[1])).parts.filter((part) => !known.has(part))).toHaveLength(
    4,
  );
});

test("fields carry what apply, patch and explain need", async () => {
  const document = read(await bytesOf(api.v3("apis/apps/v1"))) as unknown as {
    components: { schemas: Record<string, { properties: Json }> };
  };
  const { schemas } = document.components;
  expect(schemas["io.k8s.api.core.v1.PodSpec"]!.properties.containers).toMatchObject({
    type: "array",
    items: { allOf: [{ $ref: "#/components/schemas/io.k8s.api.core.v1.Container" }], default: {} },
    "x-kubernetes-list-map-keys": ["name"],
    "x-kubernetes-list-type": "map",
    "x-kubernetes-patch-merge-key": "name",
    "x-kubernetes-patch-strategy": "merge",
  });
  expect(schemas["io.k8s.api.apps.v1.Deployment"]).toMatchObject({
    "x-kubernetes-group-version-kind": [{ group: "apps", kind: "Deployment", version: "v1" }],
  });
});

test("operation ids are unique and upstream's", async () => {
  const { paths } = read(await bytesOf(api.v2())) as unknown as {
    paths: Record<string, Record<string, { operationId?: string }>>;
  };
  const ids = Object.values(paths).flatMap((p) =>
    Object.values(p).flatMap((o) => o.operationId ?? []),
  );
  expect(new Set(ids).size).toBe(ids.length);
  for (const id of [
    "listCoreV1NamespacedPod",
    "listCoreV1PodForAllNamespaces",
    "createAppsV1NamespacedDeployment",
    "patchAppsV1NamespacedDeploymentScale",
    "deleteCoreV1CollectionNamespacedPod",
    "readCoreV1NamespacedPodLog",
    "connectCoreV1PostNamespacedPodExec",
    "createCoreV1NamespacedPodEviction",
    "listRbacAuthorizationV1ClusterRole",
  ])
    expect(ids).toContain(id);
});

test("the protobuf document has the same content as the JSON one", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kubun-openapi-"));
  try {
    const root = join(import.meta.dirname, "../../..");
    const out = join(directory, "fds.binpb");
    const buf = Bun.spawnSync([join(root, "node_modules/.bin/buf"), "build", "-o", out], {
      cwd: root,
      stderr: "pipe",
    });
    expect(buf.stderr.toString()).toBe("");
    const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(out)));
    const schema = registry.getMessage("openapi.v2.Document")!;
    const document = toJson(
      schema,
      fromBinary(schema, await bytesOf(api.v2(v2MediaTypes[1]))),
    ) as never as {
      swagger: string;
      paths: { path: { name: string }[] };
      definitions: {
        additionalProperties: {
          name: string;
          value: {
            properties: {
              additionalProperties: {
                name: string;
                value: { vendorExtension: { name: string; value: { yaml: string } }[] };
              }[];
            };
          };
        }[];
      };
      securityDefinitions: unknown;
    };
    const json = read(await bytesOf(api.v2())) as unknown as { paths: Json; definitions: Json };
    expect(document.swagger).toBe("2.0");
    expect(document.paths.path.map((p) => p.name)).toEqual(Object.keys(json.paths));
    expect(document.definitions.additionalProperties.map((d) => d.name)).toEqual(
      Object.keys(json.definitions),
    );
    const podSpec = document.definitions.additionalProperties.find(
      (d) => d.name === "io.k8s.api.core.v1.PodSpec",
    )!;
    const containers = podSpec.value.properties.additionalProperties.find(
      (p) => p.name === "containers",
    )!;
    expect(containers.value.vendorExtension).toContainEqual({
      name: "x-kubernetes-patch-merge-key",
      value: { yaml: '"name"' },
    });
  } finally {
    rmSync(directory, { recursive: true });
  }
});

const kubectl = Bun.which("kubectl");

let server: ReturnType<typeof Bun.serve> | undefined;
let home = "";
const requests: string[] = [];

/** Discovery and OpenAPI alone, over plain HTTP. */
beforeAll(() => {
  home = mkdtempSync(join(tmpdir(), "kubun-kubectl-"));
  const discovery = new Discovery(kinds, [], DEFAULT_VERSION);
  server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch(request) {
      const { pathname } = new URL(request.url);
      const accept = request.headers.get("accept") ?? "";
      requests.push(pathname);
      const aggregated = accept.includes("as=APIGroupDiscoveryList");
      if (pathname === "/api" || pathname === "/apis") {
        const which = pathname.slice(1) as "api" | "apis";
        if (aggregated)
          return Response.json(discovery.aggregated(which), {
            headers: {
              "content-type":
                "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
            },
          });
        return Response.json(
          which === "api" ? discovery.versions(request.headers.get("host")!) : discovery.groups(),
        );
      }
      if (pathname === "/openapi/v3")
        return new Response(await bytesOf(api.v3Index()), {
          headers: { "content-type": "application/json" },
        });
      if (pathname.startsWith("/openapi/v3/")) {
        const document = await api.v3(pathname.slice("/openapi/v3/".length));
        return document
          ? new Response(Buffer.concat(document.parts), {
              headers: { "content-type": "application/json" },
            })
          : new Response(null, { status: 404 });
      }
      if (pathname === "/openapi/v2") {
        const type = accept.includes("protobuf") ? v2MediaTypes[1] : v2MediaTypes[0];
        return new Response(await bytesOf(api.v2(type)), {
          headers: { "content-type": v2ContentTypes[type] },
        });
      }
      return Response.json(
        {
          kind: "Status",
          apiVersion: "v1",
          status: "Failure",
          reason: "NotFound",
          code: 404,
          message: pathname,
        },
        { status: 404 },
      );
    },
  });
});
afterAll(() => {
  server?.stop(true);
  rmSync(home, { recursive: true, force: true });
});

async function run(...args: string[]): Promise<{ out: string; err: string; code: number }> {
  const p = Bun.spawn(
    [kubectl!, `--server=http://127.0.0.1:${server!.port}`, `--cache-dir=${home}/cache`, ...args],
    {
      stdout: "pipe",
      stderr: "pipe",
      env: { ...process.env, HOME: home, KUBECONFIG: "/dev/null" },
    },
  );
  const [out, err, code] = await Promise.all([
    new Response(p.stdout).text(),
    new Response(p.stderr).text(),
    p.exited,
  ]);
  return { out, err, code };
}

test.skipIf(lacks("kubectl"))("kubectl explains a field from the v3 document", async () => {
  const { out, err, code } = await run("explain", "deployment.spec.template.spec.containers");
  expect(err).toBe("");
  expect(code).toBe(0);
  expect(out).toContain(
    "GROUP:      apps\nKIND:       Deployment\nVERSION:    v1\n\nFIELD: containers <[]Container>",
  );
  expect(out).toContain("imagePullPolicy\t<string>");
  expect(out).toContain("When the kubelet pulls the image");
  expect(out).toContain('Defaults to "/dev/termination-log".');
});

test.skipIf(lacks("kubectl"))(
  "kubectl explains recursively, and from the v2 document in protobuf",
  async () => {
    const recursive = await run("explain", "pod", "--recursive");
    expect(recursive.code).toBe(0);
    expect(recursive.out).toContain("containerPort");
    const v2 = await run("explain", "service.spec.ports", "--output=plaintext-openapiv2");
    expect(v2.err).toBe("");
    expect(v2.out).toContain("targetPort");
    expect(requests).toContain("/openapi/v2");
  },
);

test.skipIf(lacks("kubectl"))(
  "kubectl lists the resources of the aggregated discovery",
  async () => {
    const { out, err } = await run("api-resources", "--no-headers");
    expect(err).toBe("");
    expect(out).toMatch(/^deployments +deploy +apps\/v1 +true +Deployment$/m);
    expect(out.trim().split("\n").length).toBe(
      new Set(kinds.map(({ group, kind }) => `${group}/${kind}`)).size,
    );
  },
);

test("every built-in type and field has a description, for kubectl explain", async () => {
  const { definitions } = read(await bytesOf(api.v2()));
  const schemas = Object.entries(
    definitions! as Record<string, { description?: string; properties?: Record<string, Json> }>,
  );
  const missing = schemas.flatMap(([name, { description, properties = {} }]) => [
    ...(description ? [] : [name]),
    ...Object.keys(properties).flatMap((field) =>
      properties[field]!.description ? [] : [`${name}.${field}`],
    ),
  ]);
  expect(schemas.length).toBeGreaterThan(500);
  expect(missing).toEqual([]);
});

test("required fields and enums are those that upstream documents in each version", async () => {
  const schemaOf = async (version: "1.35" | "1.37", group: string, name: string): Promise<Json> => {
    const document = read(await bytesOf(new OpenApi(kinds, version).v3(`apis/${group}/v1`)));
    return (document.components as unknown as { schemas: Record<string, Json> }).schemas[
      `io.k8s.api.${name}`
    ]!;
  };
  expect(
    (await schemaOf("1.35", "networking.k8s.io", "networking.v1.ParentReference")).required,
  ).toEqual(["name", "resource"]);
  expect(
    (await schemaOf("1.35", "networking.k8s.io", "networking.v1.IPAddress")).required,
  ).toBeUndefined();
  expect((await schemaOf("1.37", "networking.k8s.io", "networking.v1.IPAddress")).required).toEqual(
    ["spec"],
  );
  expect(await schemaOf("1.37", "discovery.k8s.io", "discovery.v1.EndpointSlice")).toMatchObject({
    required: ["addressType"],
    properties: { addressType: { enum: ["FQDN", "IPv4", "IPv6"] } },
  });
});
