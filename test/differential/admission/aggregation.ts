// APIServices, and discovery.
import type { Body } from "./hooks.ts";
import { crdVersion, define, groupOf } from "./objects.ts";
import { BACKEND } from "./programs.ts";
import { get, patch, post, remove, type Scenario, type Trial } from "./trial.ts";

const API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices";
const accepting = (version: string): Record<string, string> => ({
  accept: `application/json;g=apidiscovery.k8s.io;v=${version};as=APIGroupDiscoveryList,application/json`,
});

const resources = [
  { name: "things", singularName: "thing", kind: "Thing", namespaced: true, verbs: ["get"] },
  { name: "things/log", singularName: "", kind: "Log", namespaced: true, verbs: ["get"] },
];

/** The headers that tell a backend about the client and its request. */
const DESCRIBING =
  /^(x-remote-(user|group)|x-forwarded-|impersonate-|authorization|x-mine|accept$)/;

function openApiV2(group: string): object {
  const schema = { $ref: "#/definitions/com.example.Thing" };
  const responses = { 200: { description: "OK", schema } };
  const kinds = [{ group, version: "v1", kind: "Thing" }];
  const query = { name: "dryRun", in: "query", type: "string", uniqueItems: true };
  const patch = {
    operationId: "patchThing",
    consumes: ["application/merge-patch+json"],
    produces: ["application/json"],
    parameters: [{ name: "body", in: "body", required: true, schema }, query],
    responses: { ...responses, 401: { description: "Unauthorized" } },
    "x-kubernetes-group-version-kind": kinds[0],
  };
  const properties = { a: { ...schema, description: "a" }, b: { type: "array", items: schema } };
  return {
    swagger: "2.0",
    info: { title: "backend", version: "v1" },
    paths: {
      [`/apis/${group}/v1/things`]: {
        get: { operationId: "listThing", responses },
        patch,
        parameters: [{ ...query, name: "pretty" }],
      },
      "/apis/other.example.com/v1/things": { get: { operationId: "listOther", responses } },
    },
    definitions: {
      "com.example.Thing": { type: "object", properties, "x-kubernetes-group-version-kind": kinds },
      "com.example.Unused": { type: "object" },
    },
  };
}

/** Serves v1 properly, and v2 with a discovery document that cannot be read. */
async function startBackend(t: Trial): Promise<void> {
  const group = groupOf(t);
  t.hooks.add("openapi", (_, { url }) =>
    url.endsWith("/v2") ? openApiV2(group) : new Response("not found", { status: 404 }),
  );
  t.hooks.add("apis", (body, request) => {
    const { pathname, search } = new URL(request.url);
    if (pathname === "/apis") return new Response("not found", { status: 404 });
    if (pathname === `/apis/${group}/v2`) return new Response("broken");
    if (pathname === `/apis/${group}/v1`)
      return { kind: "APIResourceList", apiVersion: "v1", groupVersion: `${group}/v1`, resources };
    if (pathname.endsWith("/moved")) return Response.redirect("/apis", 302);
    const headers = [...request.headers].filter(([name]) => DESCRIBING.test(name));
    const query = Object.fromEntries(new URLSearchParams(search));
    const path = decodeURIComponent(pathname);
    return { method: request.method, path, query, body, headers: Object.fromEntries(headers) };
  });
  await addService(t, BACKEND);
}

async function addService(t: Trial, name: string): Promise<void> {
  const spec = { type: "ExternalName", externalName: "127.0.0.1" };
  await t.prepare(post("/api/v1/namespaces/default/services", { metadata: { name }, spec }));
}

async function register(t: Trial, version: string, reason: string, more?: object): Promise<void> {
  const group = groupOf(t);
  const name = `${version}.${group}`;
  const spec = {
    group,
    version,
    service: { namespace: "default", name: BACKEND, port: t.hooks.port },
    caBundle: btoa(t.hooks.ca),
    groupPriorityMinimum: 17_650,
    versionPriority: 10,
    ...more,
  };
  await t.prepare(post(API_SERVICES, { metadata: { name }, spec }));
  await t.waitFor(get(`${API_SERVICES}/${name}`), reason);
  await t.step(`status of ${version}`, get(`${API_SERVICES}/${name}`), { pick: (s) => s.status });
}

const aggregated: Scenario = async (t) => {
  const group = groupOf(t);
  await startBackend(t);
  await register(t, "v1", "Passed", { versionPriority: 20 });
  await register(t, "v2", "Passed");
  await register(t, "v3", "ServiceNotFound", { service: { namespace: "default", name: "none" } });
  const path = t.path("things", `${group}/v1`);
  await t.waitFor(get(path), "200");
  const headers = { "x-mine": "a", "x-remote-group": "mine", "x-forwarded-for": "192.0.2.9" };
  await t.step("get", get(`${path}/a:b%20c/*/?a=1&b=%2F`, headers));
  await t.step("post", post(path, { a: 1 }));
  await t.step(
    "impersonated",
    get(path, { "impersonate-user": "a", "impersonate-group": "system:masters" }),
  );
  await t.step("forbidden", get(path), { user: ["nobody"] });
  await t.step("redirect", get(`${path}/moved`));
  await t.step("unavailable", get(`/apis/${group}/v3`));
  await t.step("group", get(`/apis/${group}`));
  const isCompared = (name: string): boolean => !/example|metrics/.test(name) || name === group;
  await t.step("order of groups", get("/apis"), {
    pick: ({ groups }) =>
      groups
        .map(({ name }: Body) => name)
        .filter(isCompared)
        .join(),
  });
  await t.waitFor(get("/apis", accepting("v2")), '"singularResource":"thing","verbs":["get"]');
  await t.waitFor(get("/apis", accepting("v2")), '"Stale"},{"version":"v2"');
  await t.step("aggregated discovery", get("/apis", accepting("v2")), {
    pick: ({ items }) => items.find(({ metadata }: Body) => metadata.name === group),
  });
  await t.waitFor(get("/openapi/v2"), "listThing");
  await t.step("OpenAPI v2", get("/openapi/v2"), {
    pick: ({ paths, definitions }) => [
      Object.entries(paths).filter(([key]) => key.includes(group) || key.includes("other.")),
      Object.entries(definitions).filter(([key]) => /^com\.example\.\w+$/.test(key)),
    ],
  });
  const v3 = get(`/openapi/v3/apis/${group}/v1`);
  await t.waitFor(get("/openapi/v3"), `apis/${group}/v1?hash=`);
  await t.step("OpenAPI v3 from v2", v3, {
    pick: ({ paths, components }) => [paths[`/apis/${group}/v1/things`], components.schemas],
  });
  for (const version of ["v1", "v2", "v3"])
    await t.prepare(remove(`${API_SERVICES}/${version}.${group}`));
};

const discovery: Scenario = async (t) => {
  const kindOf = ({ kind, apiVersion }: Body): unknown => [kind, apiVersion];
  for (const version of ["v2beta1", "v3"])
    await t.step(version, get("/apis", accepting(version)), { pick: kindOf });
  for (const path of ["/api/", "/apis/", "/apis/apps/", "/apis/apps/v1/", "/apis/none", "/api/v2"])
    await t.step(path, get(path), { pick: kindOf });
  for (const hook of ["apiservice-registration-controller", "rbac/bootstrap-roles"])
    await t.step(hook, get(`/readyz/poststarthook/${hook}`));
  for (const path of ["/api/v1", "/apis/apps/v1"]) {
    await t.step(`DELETE ${path}`, remove(path));
    const accept = "application/json;as=Table;g=meta.k8s.io;v=v1";
    await t.step(`a Table of ${path}`, get(path, { accept }));
  }
  await t.step("OpenAPI v3", get("/openapi/v3"), {
    pick: ({ paths }) =>
      Object.keys(paths)
        .filter((key) => /^apis?\/(.*\/)?v\d/.test(key) && !/example|metrics/.test(key))
        .sort(),
  });
  await define(t, "Thing");
  const service = `${API_SERVICES}/v1.${groupOf(t)}`;
  await t.waitFor(get(service), "Local");
  await t.step("the APIService of a CRD", get(service), {
    pick: ({ metadata, spec, status }) => [metadata.labels, spec, status],
  });
  await t.prepare(patch(service, { spec: { service: { namespace: "default", name: "none" } } }));
  await t.waitFor(get(`/apis/${groupOf(t)}/v1/things`), "200");
  await t.waitFor(get(service), '"spec":{"group"');
};

/** Versions that a CRD serves, with APIServices that an administrator has taken over. */
const priorities: Scenario = async (t) => {
  const group = groupOf(t);
  const spec = { group, version: "v1", groupPriorityMinimum: 17_950, versionPriority: 200 };
  await t.prepare(post(API_SERVICES, { metadata: { name: `v1.${group}` }, spec }));
  await define(t, "Thing", {
    versions: [crdVersion("v1"), { ...crdVersion("v2"), storage: false }],
  });
  await t.waitFor(get(`/apis/${group}`), `${group}/v2`);
  await t.step("group", get(`/apis/${group}`));
  await t.step("groups", get("/apis"), { pick: ({ groups }) => groups.slice(0, 3) });
  await t.waitFor(get("/apis", accepting("v2")), `"group":"${group}","version":"v2"`);
  await t.step("aggregated", get("/apis", accepting("v2")), {
    pick: ({ items }) =>
      items
        .map(({ metadata, versions }: Body) => `${versions[0].version}.${metadata.name}`)
        .filter((name: string) => name.endsWith(group) || name === "v1.apps")
        .join(),
  });
  await t.prepare(remove(`${API_SERVICES}/v1.${group}`));
};

/** A server whose aggregated discovery says more than its list of resources. */
const modern: Scenario = async (t) => {
  const group = groupOf(t);
  const responseKind = { group, version: "v1", kind: "Rich" };
  const subresources = [{ subresource: "log", acceptedTypes: [responseKind], verbs: ["get"] }];
  const rich = {
    resource: "riches",
    responseKind,
    scope: "Cluster",
    singularResource: "rich",
    verbs: ["get"],
    subresources,
  };
  const versions = [{ version: "v1", resources: [rich], freshness: "Current" }];
  const list = {
    kind: "APIGroupDiscoveryList",
    apiVersion: "apidiscovery.k8s.io/v2",
    items: [{ metadata: { name: group }, versions }],
  };
  const headers = { "content-type": accepting("v2").accept!.split(",")[0]! };
  t.hooks.add("apis", (_, { url }) =>
    url.endsWith("/apis") ? new Response(JSON.stringify(list), { headers }) : {},
  );
  await addService(t, "modern");
  await register(t, "v1", "Passed", {
    service: { namespace: "default", name: "modern", port: t.hooks.port },
    caBundle: undefined,
    insecureSkipTLSVerify: true,
  });
  await t.waitFor(get("/apis", accepting("v2")), "riches");
  await t.step("aggregated discovery", get("/apis", accepting("v2")), {
    pick: ({ items }) => items.find(({ metadata }: Body) => metadata.name === group),
  });
  await t.prepare(remove(`${API_SERVICES}/v1.${group}`));
};

export const aggregationScenarios: Readonly<Record<string, Scenario>> = {
  aggregated,
  modern,
  discovery,
  priorities,
};
