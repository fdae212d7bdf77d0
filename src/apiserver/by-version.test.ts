// What the API server does differently from one Kubernetes version to the next. Each test lists
// 1.35, 1.36 and 1.37.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { constants, gunzipSync } from "node:zlib";
import { MemoryStore } from "../store/memory.ts";
import { type ApiResponse, startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { decodeFamilies, PROTOBUF_ACCEPT } from "../testing/prometheus.ts";
import { until } from "../testing/until.ts";

const versions = ["1.35", "1.36", "1.37"] as const;
const stores = versions.map(() => new MemoryStore());
const tokens = [{ token: "ann-token", user: "ann" }];
let servers: TestApiServer[] = [];

beforeAll(async () => {
  servers = await Promise.all(
    versions.map((kubernetesVersion, i) =>
      startApiServer({
        kubernetesVersion,
        store: stores[i]!,
        tokens,
        disabledAdmission: ["ServiceAccount"],
        isProxyableIp: () => true,
      }),
    ),
  );
});
afterAll(() => Promise.all(servers.map((s) => s[Symbol.asyncDispose]())));

const each = <T>(run: (s: TestApiServer, i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(servers.map(run));
const get = (
  s: TestApiServer,
  path: string,
  headers: Record<string, string> = {},
  more: BunFetchRequestInit = {},
) =>
  fetch(s.server + path, {
    headers,
    tls: { ca: s.ca, ...(!headers.authorization && s.admin) },
    ...more,
  });
const warning = ({ headers }: ApiResponse) => headers.get("warning") ?? "";
const has = (text: string): string => expect.stringContaining(text);

const CORE = "/api/v1/namespaces/default";
const RBAC = "/apis/rbac.authorization.k8s.io/v1";
const ADMISSION = "/apis/admissionregistration.k8s.io/v1";
const MERGE = "application/merge-patch+json";
const pod = (name: string, spec: object = {}) => ({
  metadata: { name, labels: { app: name } },
  spec: { containers: [{ name: "a", image: "a" }], ...spec },
});

function define(s: TestApiServer, plural: string, schema: object): Promise<ApiResponse> {
  const served = {
    name: "v1",
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: "object", ...schema } },
  };
  return s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: `${plural}.example.com` },
    spec: {
      group: "example.com",
      scope: "Cluster",
      names: { plural, kind: plural.toUpperCase() },
      versions: [served],
    },
  });
}

test("/statusz and /flagz are served from 1.36, as text or as the kind that is asked for", async () => {
  expect(await each(async (s) => (await get(s, "/statusz")).status)).toEqual([404, 200, 200]);
  const s = servers[1]!;
  expect(await (await get(s, "/flagz")).text()).toContain(
    "\nservice-node-port-range=30000-32767\n",
  );
  const accept = (kind: string, version = "v1beta1") => ({
    accept: `application/json;v=${version};g=config.k8s.io;as=${kind}`,
  });
  expect(await (await get(s, "/statusz", accept("Statusz"))).json()).toMatchObject({
    apiVersion: "config.k8s.io/v1beta1",
    metadata: { name: "apiserver" },
    emulationVersion: "1.36",
    paths: ["/flagz", "/healthz", "/livez", "/metrics", "/readyz", "/statusz", "/version"],
  });
  expect((await get(s, "/flagz", accept("Flagz", "v1alpha1"))).headers.get("warning")).toContain(
    "deprecated",
  );
  expect((await get(s, "/flagz", accept("Statusz"))).status).toBe(406);
  expect((await get(s, "/flagz", { accept: "application/json" })).status).toBe(406);
  expect((await get(s, "/flagz", { authorization: "Bearer ann-token" })).status).toBe(403);
});

test("from 1.36 /livez and /healthz have the check loopback-serving-certificate, and /readyz does not", async () => {
  const codes = (path: string) =>
    each(async (s) => (await get(s, `${path}/loopback-serving-certificate`)).status);
  expect(await codes("/livez")).toEqual([404, 200, 200]);
  expect(await codes("/healthz")).toEqual([404, 200, 200]);
  expect(await codes("/readyz")).toEqual([404, 404, 404]);
});

test("from 1.36 a user can be allowed to impersonate for certain requests only", async () => {
  const codes = await each(async (s) => {
    const grant = async (name: string, rules: object[]) => {
      await s.call("POST", `${RBAC}/clusterroles`, { metadata: { name }, rules });
      const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name };
      await s.call("POST", `${RBAC}/clusterrolebindings`, {
        metadata: { name },
        roleRef,
        subjects: [{ kind: "User", name }],
      });
    };
    await grant("bob", [{ apiGroups: [""], resources: ["pods", "secrets"], verbs: ["list"] }]);
    await grant("ann", [
      {
        apiGroups: ["authentication.k8s.io"],
        resources: ["users"],
        resourceNames: ["bob"],
        verbs: ["impersonate:user-info"],
      },
      { apiGroups: [""], resources: ["pods"], verbs: ["impersonate-on:user-info:list"] },
    ]);
    const asBob = async (path: string) =>
      (await get(s, path, { authorization: "Bearer ann-token", "impersonate-user": "bob" })).status;
    return [await asBob(`${CORE}/pods`), await asBob(`${CORE}/secrets`)].join();
  });
  expect(codes).toEqual(["403,403", "200,403", "200,403"]);
});

test("externalIPs get a warning from 1.36", async () => {
  const service = {
    metadata: { name: "outer" },
    spec: { ports: [{ port: 80 }], externalIPs: ["192.0.2.7"] },
  };
  const deprecated = has("spec.externalIPs is deprecated");
  expect(
    await each(async (s) => warning(await s.call("POST", `${CORE}/services`, service))),
  ).toEqual(["", deprecated, deprecated]);
});

test("numbers in custom resources have to fit their format from 1.36", async () => {
  const properties = {
    small: { type: "integer", format: "int32" },
    real: { type: "number", format: "float" },
    odd: { type: "integer", format: "uint8" },
  };
  const unknown = has("unrecognized format");
  expect(await each(async (s) => warning(await define(s, "counts", { properties })))).toEqual([
    "",
    unknown,
    unknown,
  ]);
  const create = (fields: object) =>
    each(async (s) => {
      const object = {
        apiVersion: "example.com/v1",
        kind: "COUNTS",
        metadata: { generateName: "c" },
        ...fields,
      };
      return (await s.call("POST", "/apis/example.com/v1/counts", object)).body.message;
    });
  const outOfRange = (text: string) => [undefined, has(text), has(text)];
  expect(await create({ small: 2 ** 31 })).toEqual(
    outOfRange("Checked value must be of type integer with format int32 in small"),
  );
  expect(await create({ real: 1e39 })).toEqual(
    outOfRange("must be of type number with format float in real"),
  );
  expect(await create({ small: -(2 ** 31), real: 0.1, odd: 300 })).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});

test("from 1.37 the cost of a rule on metadata.name is that of a valid name, and sets of objects get a warning (kubernetes#139573)", async () => {
  const rule = "self.metadata.name.matches('^" + "[a-z]".repeat(40) + "$')";
  expect(
    await each(
      async (s) => (await define(s, "names", { "x-kubernetes-validations": [{ rule }] })).code,
    ),
  ).toEqual([422, 422, 201]);
  const set = {
    type: "array",
    "x-kubernetes-list-type": "set",
    items: { type: "object", "x-kubernetes-map-type": "atomic" },
  };
  expect(
    await each(async (s) => warning(await define(s, "sets", { properties: { set } }))),
  ).toEqual(["", "", has("is not supported by server-side apply")]);
});

test("the baseline Pod Security Standard allows two more sysctls from 1.37, if the cluster is that new", async () => {
  const codes = (version: string) =>
    each(async (s) => {
      const name = version.replace(".", "-");
      const labels = {
        "pod-security.kubernetes.io/enforce": "baseline",
        "pod-security.kubernetes.io/enforce-version": version,
      };
      await s.call("POST", "/api/v1/namespaces", { metadata: { name, labels } });
      const securityContext = { sysctls: [{ name: "net.ipv4.tcp_notsent_lowat", value: "1" }] };
      return (
        await s.call("POST", `/api/v1/namespaces/${name}/pods`, pod("a", { securityContext }))
      ).code;
    });
  expect(await codes("latest")).toEqual([403, 403, 201]);
  expect(await codes("v1.37")).toEqual([403, 403, 201]);
  expect(await codes("v1.36")).toEqual([403, 403, 403]);
});

test("a binding has to name a valid node from 1.37 (kubernetes#136776)", async () => {
  const codes = await each(async (s) => {
    await s.call("POST", `${CORE}/pods`, pod("bound"));
    const { code, body } = await s.call("POST", `${CORE}/pods/bound/binding`, {
      metadata: { name: "bound" },
      target: { name: "No_Node" },
    });
    return code === 422 && body.details.causes[0].field === "target.name";
  });
  expect(codes).toEqual([false, false, true]);
});

test("an eviction that a broken budget forbids has a cause from 1.37", async () => {
  const causes = await each(async (s) => {
    const budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    await s.call("POST", `${CORE}/pods`, pod("guarded"));
    await s.call("PATCH", `${CORE}/pods/guarded/status`, { status: { phase: "Running" } }, MERGE);
    await s.call("POST", budgets, {
      metadata: { name: "b" },
      spec: { selector: { matchLabels: { app: "guarded" } } },
    });
    const disruptedPods = Object.fromEntries(
      Array.from({ length: 2001 }, (_, i) => [`p${i}`, "2026-01-01T00:00:00Z"]),
    );
    await s.call(
      "PATCH",
      `${budgets}/b/status`,
      { status: { observedGeneration: 1, disruptedPods } },
      MERGE,
    );
    const { code, body } = await s.call("POST", `${CORE}/pods/guarded/eviction`, {
      metadata: { name: "guarded" },
    });
    return `${code} ${body.details.causes?.[0].reason}`;
  });
  expect(causes).toEqual(["403 undefined", "403 undefined", "403 DisruptionBudget"]);
});

test("services/proxy follows EndpointSlices from 1.37", async () => {
  await using backend = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => new Response("hello"),
  });
  const codes = await each(async (s, i) => {
    await s.call("POST", `${CORE}/pods`, pod("web"));
    await s.call(
      "PATCH",
      `${CORE}/pods/web/status`,
      { status: { podIP: "127.0.0.1", podIPs: [{ ip: "127.0.0.1" }] } },
      MERGE,
    );
    await s.call("POST", `${CORE}/services`, {
      metadata: { name: "web" },
      spec: { ports: [{ port: 80 }] },
    });
    // Validation refuses a loopback address, so this goes to the store directly.
    const slice = {
      kind: "EndpointSlice",
      apiVersion: "discovery.k8s.io/v1",
      metadata: {
        name: "web",
        namespace: "default",
        labels: { "kubernetes.io/service-name": "web" },
      },
      addressType: "IPv4",
      ports: [{ name: "", port: backend.port }],
      endpoints: [
        { addresses: ["127.0.0.1"], targetRef: { kind: "Pod", namespace: "default", name: "web" } },
      ],
    };
    await write(i, "endpointslices/default/web", JSON.stringify(slice));
    await s.call("GET", "/apis/discovery.k8s.io/v1/endpointslices");
    return (await get(s, `${CORE}/services/web/proxy/`)).status;
  });
  expect(codes).toEqual([404, 404, 200]);
});

const write = (i: number, key: string, value: string) =>
  stores[i]!.txn(
    [],
    [{ type: "put", key: Buffer.from(`/registry/${key}`), value: Buffer.from(value) }],
  );

test("names for admission manifests are reserved, and rules for reviews get a warning", async () => {
  const rules = [
    {
      operations: ["CREATE"],
      apiGroups: ["authentication.k8s.io"],
      apiVersions: ["v1"],
      resources: ["tokenreviews"],
    },
  ];
  const hook = {
    name: "a.example.com",
    clientConfig: { url: "https://127.0.0.1:1" },
    sideEffects: "None",
    admissionReviewVersions: ["v1"],
  };
  const create = (name: string, webhooks: object[]) =>
    each(async (s) => {
      const answer = await s.call(
        "POST",
        `${ADMISSION}/validatingwebhookconfigurations?dryRun=All`,
        { metadata: { name }, webhooks },
      );
      return `${answer.code} ${warning(answer)}`.trim();
    });
  expect(await create("a.static.k8s.io", [hook])).toEqual([
    "201",
    has("are reserved for static"),
    has("422"),
  ]);
  expect(await create("a", [{ ...hook, rules }])).toEqual([
    "201",
    "201",
    has("tokenreviews.authentication.k8s.io is excluded"),
  ]);
});

test("an object that cannot be decoded can be deleted from 1.37, and no other in that way (kubernetes#137582)", async () => {
  const options = { ignoreStoreReadErrorWithClusterBreakingPotential: true };
  const path = `${CORE}/secrets/lost`;
  await each((_, i) => write(i, "secrets/default/lost", "k8s:enc:aesgcm:v1:gone:data"));
  const s = servers[2]!;
  expect((await s.call("DELETE", path, { ...options, dryRun: ["All"] })).code).toBe(200);
  expect(
    (await s.call("DELETE", path, { ...options, gracePeriodSeconds: 0 })).body.message,
  ).toContain("cannot be set together");
  expect((await s.call("DELETE", `${CORE}/secrets`, options)).body.message).toContain(
    "is not allowed with DELETECOLLECTION",
  );
  const rules = [{ apiGroups: [""], resources: ["secrets"], verbs: ["delete"] }];
  await s.call("POST", `${RBAC}/namespaces/default/roles`, { metadata: { name: "ann" }, rules });
  const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "ann" };
  await s.call("POST", `${RBAC}/namespaces/default/rolebindings`, {
    metadata: { name: "ann" },
    roleRef,
    subjects: [{ kind: "User", name: "ann" }],
  });
  const asAnn = await get(
    s,
    path,
    { authorization: "Bearer ann-token" },
    { method: "DELETE", body: JSON.stringify(options) },
  );
  expect(await asAnn.text()).toContain("cannot unsafe-delete-ignore-read-errors");

  expect(await each(async (each) => (await each.call("DELETE", path, options)).code)).toEqual([
    500, 500, 200,
  ]);
  expect((await s.call("DELETE", path, options)).code).toBe(404);
  await s.call("POST", `${CORE}/secrets`, { metadata: { name: "lost" } });
  expect((await s.call("DELETE", path, options)).body.message).toContain(
    "the object is decodable from storage",
  );
});

test("a watch that begins with the list is compressed from 1.37, and each event can be read on arrival", async () => {
  const path = `${CORE}/configmaps?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true`;
  const watch = (s: TestApiServer, query = "") =>
    get(s, path + query, { "accept-encoding": "gzip" }, { decompress: false });
  const encodings = await each(async (s) => {
    const response = await watch(s);
    await response.body!.cancel();
    return response.headers.get("content-encoding");
  });
  expect(encodings).toEqual([null, null, "gzip"]);

  const s = servers[2]!;
  await s.call("POST", `${CORE}/configmaps`, {
    metadata: { name: "large" },
    data: { a: "a".repeat(100_000) },
  });
  const reader = (await watch(s)).body!.getReader();
  const chunks: Uint8Array[] = [];
  const arrival = (text: string) =>
    until(text, async () => {
      chunks.push((await reader.read()).value!);
      return gunzipSync(Buffer.concat(chunks), { finishFlush: constants.Z_SYNC_FLUSH }).includes(
        text,
      );
    });
  await arrival("k8s.io/initial-events-end");
  await s.call("POST", `${CORE}/configmaps`, { metadata: { name: "later" } });
  await arrival('"later"');
  await reader.cancel();
  expect(Buffer.concat(chunks).length).toBeLessThan(5000);
  // This verifies the checksum at the end.
  expect(gunzipSync(await (await watch(s, "&timeoutSeconds=1")).bytes()).toString()).toContain(
    '"later"',
  );
});

test("errors have the texts of each version, from 1.37 those of declarative validation", async () => {
  const refusals = (method: string, path: string, body: object) =>
    each(async (s) =>
      (
        await s.call(method, path, body, method === "PATCH" ? MERGE : undefined)
      ).body.message.replace(/^.*? is invalid: /, ""),
    );
  const classes = "/apis/storage.k8s.io/v1/storageclasses";
  await each((s) =>
    s.call("POST", classes, { metadata: { name: "a" }, provisioner: "example.com/a" }),
  );
  expect(await refusals("PATCH", `${classes}/a`, { provisioner: "example.com/b" })).toEqual([
    "provisioner: Forbidden: updates to provisioner are forbidden.",
    'provisioner: Invalid value: "example.com/b": field is immutable',
    "provisioner: Invalid value: null: field is immutable",
  ]);
  const detailed = "rules[0].verbs: Required value: verbs must contain at least one value";
  const role = { metadata: { name: "a" }, rules: [{ apiGroups: [""], resources: ["pods"] }] };
  expect(await refusals("POST", `${RBAC}/clusterroles`, role)).toEqual([
    detailed,
    detailed,
    "rules[0].verbs: Required value",
  ]);
  const unindexed = 'metadata.ownerReferences.uid: Invalid value: "": must not be empty';
  const owned = {
    metadata: { name: "a", ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "a" }] },
  };
  expect(await refusals("POST", `${CORE}/configmaps`, owned)).toEqual([
    unindexed,
    unindexed,
    "metadata.ownerReferences[0].uid: Required value: must not be empty",
  ]);
});

test("the examples of a CRD are published from 1.36", async () => {
  const published = await each(async (s) => {
    await define(s, "samples", {
      properties: { size: { type: "string", example: "extra-large" } },
    });
    await s.call("GET", "/apis/example.com/v1/samples");
    return (await (await get(s, "/openapi/v3/apis/example.com/v1")).text()).includes("extra-large");
  });
  expect(published).toEqual([false, true, true]);
});

test("1.38 has includes() in CEL, and its own errors for values that are too short", async () => {
  await using s = await startApiServer({ kubernetesVersion: "1.38" });
  const list = {
    type: "array",
    minItems: 2,
    maxItems: 9,
    items: { type: "integer" },
    "x-kubernetes-validations": [{ rule: "self.includes(7)" }],
  };
  const schema = { properties: { list, text: { type: "string", minLength: 2 } } };
  expect((await define(servers[2]!, "lists", schema)).body.message).toContain(
    "undeclared reference to 'includes'",
  );
  await define(s, "lists", schema);
  const create = (fields: object) =>
    s.call("POST", "/apis/example.com/v1/lists", {
      apiVersion: "example.com/v1",
      kind: "LISTS",
      metadata: { name: "a" },
      ...fields,
    });
  expect(
    (await create({ list: [1], text: "a" })).body.details.causes.map(
      ({ message }: { message: string }) => message,
    ),
  ).toEqual([
    "Too few: 1: must have at least 2 items",
    "Too short: must be at least 2 characters",
    has("failed rule: self.includes(7)"),
  ]);
  expect((await create({ list: [1, 7] })).code).toBe(201);
});

test("from 1.38 a list or a watch can ask for a shard", async () => {
  await using s = await startApiServer({ kubernetesVersion: "1.38" });
  // FNV-1a of "a" is 0xaf63dc4c8601ec8c.
  const selector =
    "shardRange(object.metadata.namespace, '0xaf63dc4c8601ec8c', '0xaf63dc4c8601ec8d')";
  const path = (text: string) => `/api/v1/secrets?shardSelector=${encodeURIComponent(text)}`;
  for (const name of ["b", "a"]) {
    await s.call("POST", "/api/v1/namespaces", { metadata: { name } });
    await s.call("POST", `/api/v1/namespaces/${name}/secrets`, { metadata: { name } });
  }
  const { body } = await s.call("GET", path(selector.replaceAll("'", '"')));
  expect(body).toMatchObject({
    metadata: { shardInfo: { selector } },
    items: [{ metadata: { name: "a" } }],
  });
  const others =
    "shardRange(object.metadata.namespace, '0xaf63dc4c8601ec8d', '0x10000000000000000')";
  expect((await s.call("GET", path(`${selector} || ${others}`))).body.items).toHaveLength(2);
  const events = (await get(s, `${path(others)}&watch=1`)).body!.getReader();
  expect(
    JSON.parse(Buffer.from((await events.read()).value!).toString()).object.metadata.name,
  ).toBe("b");
  await events.cancel();
  for (const wrong of [
    "true",
    selector.replace("namespace", "name"),
    selector.replace("8d", "8c"),
    `${selector} || ${others.replace("namespace", "uid")}`,
  ])
    expect((await s.call("GET", path(wrong))).body.message).toStartWith("invalid shard selector: ");
  expect((await servers[2]!.call("GET", path("true"))).code).toBe(200);
});

test("MutatingAdmissionPolicies apply without a gate from 1.36", async () => {
  const replicas = await each(async (s) => {
    const resourceRules = [
      {
        operations: ["CREATE"],
        apiGroups: ["apps"],
        apiVersions: ["v1"],
        resources: ["deployments"],
      },
    ];
    const mutations = [
      {
        patchType: "ApplyConfiguration",
        applyConfiguration: { expression: "Object{spec: Object.spec{replicas: 1337}}" },
      },
    ];
    const metadata = { name: "p" };
    await s.call("POST", `${ADMISSION}/mutatingadmissionpolicies`, {
      metadata,
      spec: { matchConstraints: { resourceRules }, mutations, reinvocationPolicy: "Never" },
    });
    await s.call("POST", `${ADMISSION}/mutatingadmissionpolicybindings`, {
      metadata,
      spec: { policyName: "p" },
    });
    const spec = { selector: { matchLabels: { app: "a" } }, template: pod("a") };
    return (
      await s.call("POST", "/apis/apps/v1/namespaces/default/deployments", { metadata, spec })
    ).body.spec.replicas;
  });
  expect(replicas).toEqual([1, 1337, 1337]);
});

test("metrics.k8s.io has the version v1 from 1.37", async () => {
  const served = (version: string) =>
    each(async (s) => (await s.call("GET", `/apis/metrics.k8s.io/${version}/nodes`)).body.kind);
  expect(await served("v1")).toEqual(["Status", "Status", "NodeMetricsList"]);
  expect(await served("v1beta1")).toEqual(versions.map(() => "NodeMetricsList"));
});

test("/metrics has native histograms from 1.37, for a scraper that asks for protobuf", async () => {
  const responses = await each((s) =>
    get(s, "/version").then(() => get(s, "/metrics", { accept: PROTOBUF_ACCEPT })),
  );
  expect(responses.map(({ headers }) => headers.get("content-type"))).toEqual([
    has("text/plain"),
    has("text/plain"),
    has("protobuf"),
  ]);
  const families = await decodeFamilies(await responses[2]!.bytes());
  for (const name of ["apiserver_request_duration_seconds", "workqueue_work_duration_seconds"])
    expect(new Set(families.get(name)!.metric.map(({ histogram }) => histogram!.schema))).toEqual(
      new Set([3]),
    );
});

const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const codes = (responses: readonly ApiResponse[]): number[] => responses.map(({ code }) => code);

test("a rule above embedded resources counts with bounded names from 1.37", async () => {
  const items = {
    type: "object",
    "x-kubernetes-embedded-resource": true,
    "x-kubernetes-preserve-unknown-fields": true,
  };
  const rule = "self.all(a, self.exists_one(b, a.metadata.name == b.metadata.name))";
  const list = { type: "array", maxItems: 100, items, "x-kubernetes-validations": [{ rule }] };
  expect(codes(await each((s) => define(s, "bundles", { properties: { list } })))).toEqual([
    422, 422, 201,
  ]);
});

test("an example for a CRD's metadata is refused from 1.36", async () => {
  const properties = { metadata: { type: "object", example: {} } };
  expect(codes(await each((s) => define(s, "exampleds", { properties })))).toEqual([201, 422, 422]);
});

test("a deleted CRD that a finalizer keeps takes no objects, in any version", async () => {
  const created = await each(async (s) => {
    const path = `${CRDS}/kepts.example.com`;
    await define(s, "kepts", {});
    await s.call("PATCH", path, { metadata: { finalizers: ["example.com/hold"] } }, MERGE);
    await s.call("DELETE", path);
    await until("the cleanup", async () =>
      JSON.stringify((await s.call("GET", path)).body).includes("InstanceDeletionCompleted"),
    );
    const object = { apiVersion: "example.com/v1", kind: "KEPTS", metadata: { name: "a" } };
    return s.call("POST", "/apis/example.com/v1/kepts", object);
  });
  expect(codes(created)).toEqual([403, 403, 403]);
});

test("a Service's Endpoints are left to their controller from 1.37, and its proxy has none", async () => {
  const seen = await each(async (s) => {
    const metadata = { name: "leaving" };
    await s.call("POST", `${CORE}/services`, { metadata, spec: { ports: [{ port: 80 }] } });
    await s.call("POST", `${CORE}/endpoints`, { metadata });
    await s.call("DELETE", `${CORE}/services/leaving`);
    return codes([
      await s.call("GET", `${CORE}/endpoints/leaving`),
      await s.call("GET", `${CORE}/services/leaving/proxy/`),
    ]);
  });
  expect(seen).toEqual([
    [404, 404],
    [404, 404],
    [200, 503],
  ]);
});

test("a DeviceTaintRule of v1 is updated only with a resourceVersion", async () => {
  const path = "/apis/resource.k8s.io/v1/devicetaintrules";
  const rule = { metadata: { name: "blind" }, spec: { taint: { key: "a", effect: "NoSchedule" } } };
  const s = servers[2]!;
  const responses = [
    await s.call("POST", path, rule),
    await s.call("PUT", `${path}/blind`, rule),
    await s.call("PUT", `${path}/blind/status`, rule),
  ];
  expect(codes(responses)).toEqual([201, 422, 422]);
});

test("the beta versions that v1 replaced are deprecated from 1.37", async () => {
  const warnings = await Promise.all(
    (["1.36", "1.37"] as const).map(async (kubernetesVersion) => {
      const runtimeConfig = { "api/beta": true };
      await using s = await startApiServer({ kubernetesVersion, runtimeConfig });
      return warning(await s.call("GET", `${ADMISSION}beta1/mutatingadmissionpolicies`));
    }),
  );
  expect(warnings).toEqual(["", has("unavailable in v1.40+; use admissionregistration.k8s.io/v1")]);
});

test("the reason of a refusal names its authorizer from 1.37", async () => {
  const reasons = await each(async (s) => {
    await s.call("POST", `${RBAC}/clusterrolebindings`, {
      metadata: { name: "dangling" },
      roleRef: { kind: "ClusterRole", name: "absent" },
      subjects: [{ kind: "User", name: "dangling" }],
    });
    const spec = { user: "dangling", resourceAttributes: { verb: "get", resource: "pods" } };
    const { body } = await s.call("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {
      spec,
    });
    return body.status.reason.split(" ")[0];
  });
  expect(reasons).toEqual(["RBAC:", "RBAC:", "rbac:"]);
});

test("from 1.37, refusing a token for a webhook configuration names the gate", async () => {
  const apiVersion = "admissionregistration.k8s.io/v1";
  const boundObjectRef = { apiVersion, kind: "MutatingWebhookConfiguration", name: "a" };
  const messages = await each(async (s) => {
    const path = `${CORE}/serviceaccounts`;
    await s.call("POST", path, { metadata: { name: "caller" } });
    return (await s.call("POST", `${path}/caller/token`, { spec: { boundObjectRef } })).body
      .message;
  });
  const plain = expect.stringMatching(/Kind=MutatingWebhookConfiguration$/);
  expect(messages).toEqual([plain, plain, has("APIServerWebhookAuthenticationToken is disabled")]);
});
