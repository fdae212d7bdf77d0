// Behavior that clients and other projects' tests rely on. The unit tests run this against kubun,
// and the differential tests against kube-apiserver, which shows that the expected values are
// upstream's.
import { beforeAll, describe, expect, test } from "bun:test";
import { mediaTypes } from "../../api/codec/media.ts";
import { builtinSchema, decodeProtobuf } from "../../api/codec/protobuf.ts";
import type { KubeObject } from "../../api/object.ts";
import type { TestApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";
import { startConverter } from "./converter.ts";
import { rareWrites } from "./rare-writes.ts";
import { send, types } from "./raw-requests.ts";

export type Endpoint = Pick<TestApiServer, "server" | "ca" | "admin">;

const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const CORE = "/api/v1/namespaces/kube-public";
const GROUP = "contract.example.com";

const string = { type: "string", maxLength: 20 };
const integer = { type: "integer" };
const objectOf = (properties: object, more?: object): object => ({
  type: "object",
  properties,
  ...more,
});
const podSpec = { containers: [{ name: "c", image: "i" }] };
const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "a" };

/** @param specs the schema of `spec` in v1, v2 and so on */
function definition(
  kind: string,
  specs: readonly object[],
  { conversion, root }: { conversion?: object; root?: object } = {},
) {
  const plural = `${kind.toLowerCase()}s`;
  const versions = specs.map((spec, i) => ({
    name: `v${i + 1}`,
    served: true,
    storage: i === specs.length - 1,
    subresources: { status: {} },
    schema: { openAPIV3Schema: objectOf({ spec }, root) },
  }));
  return {
    metadata: { name: `${plural}.${GROUP}` },
    spec: { group: GROUP, scope: "Cluster", names: { kind, plural }, versions, conversion },
  };
}

function clientOf(endpoint: () => Endpoint) {
  async function call(method: string, path: string, body?: object | string, type?: string) {
    const { code, text } = await send(endpoint(), { method, path, body, type });
    return { code, ...(text.startsWith("{") && JSON.parse(text)) };
  }
  return {
    call,
    get(path: string, headers?: Record<string, string>, method = "GET"): Promise<Response> {
      const { server, ca, admin } = endpoint();
      return fetch(server + path, { method, headers, tls: { ca, ...admin } });
    },
    async define(crd: ReturnType<typeof definition>): Promise<void> {
      expect((await call("POST", CRDS, crd)).message).toBeUndefined();
      await until(
        "the custom resource",
        async () => (await call("GET", `/apis/${GROUP}/v1/${crd.spec.names.plural}`)).code === 200,
      );
    },
    apply(kind: string, name: string, manager: string, version: string, spec: object) {
      const path = `/apis/${GROUP}/${version}/${kind.toLowerCase()}s/${name}?fieldManager=${manager}`;
      return call(
        "PATCH",
        path,
        { apiVersion: `${GROUP}/${version}`, kind, metadata: { name }, spec },
        types.apply,
      );
    },
  };
}

type Client = ReturnType<typeof clientOf>;

function fieldManagement({ call, define, apply }: Client): void {
  test("managers keep a field that a webhook renames", async () => {
    await using converter = startConverter(["size", "count"]);
    const list = { type: "array", items: integer };
    await define(
      definition(
        "Tile",
        [objectOf({ size: integer, note: list }), objectOf({ count: integer, note: list })],
        converter,
      ),
    );
    // kubun handles the larger objects in another thread.
    for (const note of [[1], Array(30_000).fill(1)]) {
      const tile = (name: string, manager: string, version: string, spec: object) =>
        apply("Tile", name + note.length, manager, version, spec);
      for (const name of "abcd") await tile(name, "one", "v1", { size: 1, note });
      await call(
        "PATCH",
        `/apis/${GROUP}/v2/tiles/a${note.length}?fieldManager=two`,
        { spec: { count: 5 } },
        types.merge,
      );
      expect((await tile("a", "one", "v1", { note })).spec.size).toBe(5);
      await tile("b", "two", "v2", { count: 1 });
      expect((await tile("b", "two", "v2", {})).spec.count).toBe(1);
      expect((await tile("c", "two", "v2", { count: 2 })).message).toBe(
        'Apply failed with 1 conflict: conflict with "one": .spec.size',
      );
      expect(Object.keys((await tile("d", "one", "v2", { note })).spec)).toEqual(["note"]);
    }
  });

  test("an apply fails if the object has a field that a manager's version lacks, and a patch does not", async () => {
    await define(
      definition("Slab", [
        objectOf({ a: string }),
        objectOf({ a: string, b: { ...string, default: "b" } }),
      ]),
    );
    await apply("Slab", "a", "one", "v1", { a: "a" });
    expect(await apply("Slab", "a", "one", "v2", { a: "a" })).toMatchObject({
      code: 500,
      message: ".spec.b: field not declared in schema",
    });
    expect(
      (await call("PATCH", `/apis/${GROUP}/v2/slabs/a`, { spec: { a: "c" } }, types.merge)).spec,
    ).toEqual({ a: "c", b: "b" });
  });

  test("an apply rejects unknown fields in atomic values, but not in an object without properties or below a preserving one", async () => {
    const known = objectOf({ a: string });
    const spec = objectOf({
      rows: { type: "array", items: { type: "array", items: known } },
      map: { type: "object", additionalProperties: known, "x-kubernetes-map-type": "atomic" },
      bare: { type: "object" },
      open: objectOf({ known }, { "x-kubernetes-preserve-unknown-fields": true }),
    });
    await define(definition("Plank", [spec]));
    const plank = (value: object) => apply("Plank", "a", "one", "v1", value);
    expect((await plank({ rows: [[{ b: "b" }]] })).message).toEndWith(
      ".spec.rows[0][0].b: field not declared in schema",
    );
    expect((await plank({ map: { key: { b: "b" } } })).message).toEndWith(
      ".spec.map.key.b: field not declared in schema",
    );
    expect((await plank({ bare: { b: "b" }, open: { known: { b: "b" } } })).spec).toEqual({
      bare: {},
      open: { known: {} },
    });
  });

  test("the manager of a part of a map owns all of it once it is atomic", async () => {
    const fields = { a: string, b: string };
    await define(definition("Brick", [objectOf(fields)]));
    await apply("Brick", "a", "one", "v1", { a: "a" });
    await call(
      "PATCH",
      `${CRDS}/bricks.${GROUP}`,
      definition("Brick", [objectOf(fields, { "x-kubernetes-map-type": "atomic" })]),
      types.merge,
    );
    const conflict = await until(
      "a conflict",
      async () => (await apply("Brick", "a", "two&dryRun=All", "v1", { b: "b" })).message,
    );
    expect(conflict).toBe('Apply failed with 1 conflict: conflict with "one": .spec');
  });

  test("managers of an HPA conflict across its versions", async () => {
    const hpa = (manager: string, version: string, spec: object) => {
      const body = {
        apiVersion: `autoscaling/${version}`,
        kind: "HorizontalPodAutoscaler",
        metadata: { name: "a" },
        spec: { scaleTargetRef, maxReplicas: 3, ...spec },
      };
      return call(
        "PATCH",
        `/apis/autoscaling/${version}/namespaces/kube-public/horizontalpodautoscalers/a?fieldManager=${manager}`,
        body,
        types.apply,
      );
    };
    const cpu = (averageUtilization: number) => ({
      metrics: [
        {
          type: "Resource",
          resource: { name: "cpu", target: { type: "Utilization", averageUtilization } },
        },
      ],
    });
    await hpa("one", "v1", { targetCPUUtilizationPercentage: 50 });
    expect((await hpa("two", "v2", cpu(60))).message).toEndWith(
      'conflict with "one": .spec.targetCPUUtilizationPercentage',
    );
    expect((await hpa("one", "v2", cpu(60))).spec).toMatchObject(cpu(60));
    expect((await hpa("two", "v1", { targetCPUUtilizationPercentage: 50 })).message).toEndWith(
      'conflict with "one": .spec.metrics',
    );
  });
}

function rules({ call, define, apply }: Client): void {
  const metadata = objectOf({ name: string, generateName: string, namespace: string });
  const properties = {
    namespace: string,
    a: objectOf({ x: string }),
    b: objectOf({ x: string }),
    wait: { type: "string", format: "duration" },
    inner: objectOf(
      { apiVersion: string, kind: string, metadata },
      { "x-kubernetes-embedded-resource": true },
    ),
  };
  const withRules = (kind: string, ...all: string[]) =>
    definition(kind, [
      objectOf(properties, { "x-kubernetes-validations": all.map((rule) => ({ rule })) }),
    ]);

  test("valid rules are accepted and evaluated", async () => {
    await define(
      withRules(
        "Rule",
        "has(self.namespace) && self.inner.metadata.namespace == self.__namespace__",
        "self.a.x.split('/')[0].matches('^a$')",
        "self.wait == duration('48h')",
        "['a'].exists_one(i, v, v == 'a')",
        "type(ip('::1')) == net.IP && type(cidr('::/0')) == net.CIDR",
        "[1, 2].indexOf(2) == 1",
        "sign(quantity('-1')) == -1",
        "['1', '1.5k', '1e3', '99Ti'].all(q, quantity(q).isInteger()) && quantity('0m').add(2).sub(quantity('1')).asInteger() == 1",
        "!['1000m', '1.0', '1.5Gi', '100Ti'].exists(q, quantity(q).isInteger()) && !quantity('500m').add(quantity('500m')).isInteger()",
        "'abc'.findAll('b*') == ['', 'b', '']",
        "{1.5: 1}[1.5] == 1 && !(dyn(1.5) in {1: 1}) && {[1]: 1}.size() == 1 && duration('1s') in {duration('1000ms'): 1}",
        "null in {null: 1}",
        "[[], [1]].size() == 2 && [optional.none(), optional.of(1)].size() == 2 && [{}, {'a': [1]}, {'b': []}].size() == 3",
        "'%.2f %.0f'.format([2.675, 9223372036854775808.0]) == '2.67 9,223,372,036,854,775,808'",
        "!isURL('https://a^b') && !isURL('https://a#b') && isURL('https://<a>') && url('/?a=1;b').getQuery().size() == 0",
      ),
    );
    const spec = {
      namespace: "n",
      a: { x: "a/b" },
      wait: "2d",
      inner: { apiVersion: "v1", kind: "K", metadata: { namespace: "n" } },
    };
    expect((await apply("Rule", "a", "one", "v1", spec)).message).toBeUndefined();
    expect((await apply("Rule", "a", "one", "v1", { ...spec, namespace: "m" })).message).toContain(
      "failed rule: has(self.namespace)",
    );
  });

  test.each([
    ["self.a == self.b", "found no matching overload for '_==_' applied to '(selfType"],
    ["quantity('1').sign() == 1", "found no matching overload for 'sign'"],
    [
      "'%d'.format([self.namespace]) == ''",
      "decimal clause can only be used on integers, was given string",
    ],
    ["int('a') == 1", "program instantiation failed: type conversion error"],
    ["self.namespace.find('(') == ''", "program instantiation failed: error parsing regexp"],
    ["timestamp(253402300800) > timestamp(0)", "1:11: invalid timestamp argument"],
    ["outer(inner)", "compilation failed: ERROR: <input>:1:6: undeclared reference to 'outer'"],
    ["int('a')", "cel expression must evaluate to a bool"],
    ["1 in [dyn(1), 2]", "expected type 'dyn' but found 'int'"],
    ["[[1], [dyn(1)]].size() == 2", "expected type 'list(int)' but found 'list(dyn)'"],
    [
      "[1, 'a'] == other",
      "compilation failed: ERROR: <input>:1:13: undeclared reference to 'other'",
    ],
    ["jsonpatch.escapeKey('a') == 'a'", "undeclared reference to 'jsonpatch'"],
  ])("%s is rejected", async (rule, message) => {
    expect((await call("POST", CRDS, withRules("Wrong", rule))).message).toContain(message);
  });

  const ruled = (rule: string, schema: object = { ...integer, default: 1 }) => ({
    ...schema,
    "x-kubernetes-validations": [{ rule }],
  });
  const integers = { type: "array", maxItems: 2, items: integer };
  test.each<[message: string, schema: object]>([
    ["rule compile error: cel expression must evaluate to a bool", ruled("self")],
    ["'no such overload: isSemver(int)'", ruled("isSemver(dyn(self))")],
    ["'no such overload'", ruled("'a'.contains(dyn(self))")],
    ["no formatting function for map key of type list", ruled("'%s'.format([{[self]: 1}]) == ''")],
    ["invalid qualifier type", ruled("{[self]: 1}[[self]] == 1")],
    ["no '/'", ruled("cidr(string(self)).prefixLength() == 0")],
    [
      "failed rule",
      ruled("self != [2, 1]", { ...integers, "x-kubernetes-list-type": "set", default: [1, 2] }),
    ],
    ["default.[0]: Invalid value", { ...integers, default: ["a"] }],
    [
      ": .a in body must be of type",
      { type: "object", additionalProperties: integer, default: { a: "a" } },
    ],
  ])("a default is rejected with %s", async (message, schema) => {
    expect((await call("POST", CRDS, definition("Wrong", [schema]))).message).toContain(message);
  });
}

function decoding({ call, get }: Client): void {
  test.each([
    ["/api", ""],
    ["/api/v1", ""],
    ["/apis", ""],
    ["/apis/apps", ""],
    ["/apis/apps/v1", ""],
    ["/api", ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"],
  ])("the discovery document %s%s has the same content in protobuf", async (path, parameters) => {
    const {
      apiVersion = "v1",
      kind,
      ...content
    } = (await (await get(path, { accept: mediaTypes.json + parameters })).json()) as KubeObject;
    const response = await get(path, { accept: mediaTypes.protobuf + parameters });
    expect(response.headers.get("content-type")).toBe(mediaTypes.protobuf + parameters);
    expect(
      decodeProtobuf(await response.bytes(), () => builtinSchema({ apiVersion, kind: kind! })),
    ).toMatchObject(content);
  });

  test("an empty list increases a NetworkPolicy's generation", async () => {
    const path = "/apis/networking.k8s.io/v1/namespaces/kube-public/networkpolicies";
    const body = { metadata: { name: "a" }, spec: { ingress: [] } };
    await call("POST", path, body);
    expect((await call("PUT", `${path}/a`, body)).metadata.generation).toBe(2);
    const patch = [{ op: "add", path: "/spec/ingress", value: [] }];
    expect((await call("PATCH", `${path}/a`, patch, types.jsonPatch)).metadata.generation).toBe(3);
  });

  test("an empty value is no change of an immutable field", async () => {
    const map = { metadata: { name: "sealed" }, immutable: true };
    await call("POST", `${CORE}/configmaps`, map);
    expect((await call("PUT", `${CORE}/configmaps/sealed`, { ...map, data: {} })).code).toBe(200);
    const path = "/apis/resource.k8s.io/v1/namespaces/kube-public/resourceclaimtemplates";
    await call("POST", path, { metadata: { name: "a" }, spec: { spec: {} } });
    const { details } = await call(
      "PATCH",
      `${path}/a`,
      { spec: { metadata: { finalizers: [] } } },
      types.merge,
    );
    expect(new Set(details.causes.map(({ field }: { field: string }) => field))).toEqual(
      new Set(["spec.metadata.finalizers"]),
    );
  });

  test("the creator owns an empty list that is stored as null", async () => {
    const role = await call(
      "POST",
      "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-public/roles",
      {
        metadata: { name: "a" },
        rules: [],
      },
    );
    expect([role.rules, role.metadata.managedFields[0].fieldsV1]).toEqual([
      null,
      { "f:rules": {} },
    ]);
  });

  test("a malformed apply to the status of an absent Service is reported before its absence", async () => {
    const body = {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "absent", finalizers: ["a/b", "a/b"] },
    };
    expect(
      (await call("PATCH", `${CORE}/services/absent/status?fieldManager=a`, body, types.apply))
        .message,
    ).toContain("duplicate entries");
  });

  test("each type of patch treats a wrong kind and a null in its own way", async () => {
    const path = "/apis/apps/v1/namespaces/kube-public/deployments";
    const spec = {
      selector: { matchLabels: { a: "b" } },
      template: { metadata: { labels: { a: "b" } }, spec: podSpec },
    };
    await call("POST", path, { metadata: { name: "a" }, spec });
    const body = { apiVersion: "extensions/v9", kind: "deployment", spec: { replicas: 2 } };
    for (const target of [`${path}/a?fieldManager=a`, `${path}/a/scale?fieldManager=a`]) {
      expect((await call("PATCH", target, body, types.strategic)).spec.replicas).toBe(2);
      expect((await call("PATCH", target, body, types.merge)).code).toBe(422);
      expect((await call("PATCH", target, body, types.apply)).message).toBe(
        "invalid object type: extensions/v9, Kind=deployment",
      );
      expect((await call("PATCH", target, "null", types.jsonPatch)).code).toBe(200);
      expect((await call("PATCH", target, "null", types.merge)).code).toBe(400);
    }
  });

  test.each<[field: string, path: string, body: object]>([
    [
      "spec.validation.openAPIV3Schema",
      CRDS,
      definition("Wrong", [string], { root: { allOf: [] } }),
    ],
    [
      "spec.validation.openAPIV3Schema.properties[spec].dependencies",
      CRDS,
      definition("Wrong", [{ ...string, dependencies: {} }]),
    ],
    [
      "spec.resources.claims",
      `${CORE}/pods`,
      { spec: { ...podSpec, volumes: [], resources: { claims: [] } } },
    ],
    [
      "spec.behavior.scaleUp.policies",
      "/apis/autoscaling/v2/namespaces/kube-public/horizontalpodautoscalers",
      { spec: { scaleTargetRef, maxReplicas: 1, behavior: { scaleUp: { policies: [] } } } },
    ],
  ])("an empty value is not an absent one in %s", async (field, path, body) => {
    expect(
      (await call("POST", path, { metadata: { name: "empty" }, ...body })).details.causes,
    ).toMatchObject([{ field }]);
  });
}

function customResources({ call, get, define, apply }: Client): void {
  const path = `/apis/${GROUP}/v1/plates`;
  const list = { type: "array", items: objectOf({ a: string }, { required: ["a"] }) };
  const keyed = { ...list, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["a"] };
  const bare = { type: "object", maxProperties: 1 };
  const free = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
  const embedded = {
    type: "object",
    additionalProperties: { ...free, "x-kubernetes-embedded-resource": true },
  };
  const root = objectOf({
    spec: objectOf({ b: string, a: integer, list, keyed, bare, free, embedded }),
    status: bare,
  });
  beforeAll(() => define(definition("Plate", [{}], { root })));

  test("need a kind and an apiVersion", async () => {
    const metadata = { name: "a" };
    expect((await call("POST", path, { metadata })).message).toContain(
      "Object 'Kind' is missing in",
    );
    expect((await call("POST", path, { kind: "Plate", metadata })).message).toStartWith(
      "the API version in the data () does not match",
    );
  });

  test.each<[spec: object, code: number, message: string]>([
    [{ list: [{ c: "" }] }, 500, ".spec.list[0].c: field not declared in schema"],
    [{ a: "1" }, 500, ".spec.a: expected numeric (int or float), got string"],
    [{ b: 1 }, 500, ".spec.b: expected string, got &value.valueUnstructured{Value:1}"],
    [{ b: null }, 422, 'spec.b in body must be of type string: "null"'],
    [{ keyed: [{ a: null }] }, 422, 'spec.keyed[0].a in body must be of type string: "null"'],
    [{ bare: { a: 1, b: 1 } }, 422, "spec.bare: Too many: 2"],
  ])("cannot be applied with %j", async (spec, code, message) => {
    expect(await apply("Plate", "a", "one", "v1", spec)).toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  });

  test("are pruned after an apply has increased their generation", async () => {
    for (const generation of [1, 2]) {
      const { metadata, spec } = await apply("Plate", "a-pruned", "one", "v1", { bare: { a: 1 } });
      expect([metadata.generation, spec]).toEqual([generation, { bare: {} }]);
    }
  });

  test("are not written if pruning undoes the only change", async () => {
    await apply("Plate", "a-status", "one", "v1", {});
    const body = { apiVersion: `${GROUP}/v1`, kind: "Plate", status: { a: 1 } };
    const applyStatus = async () =>
      (await call("PATCH", `${path}/a-status/status?fieldManager=one`, body, types.apply)).metadata;
    // Applies in different seconds do change the manager's time.
    await until("an apply without a write", async () => {
      const { resourceVersion } = await applyStatus();
      return (await applyStatus()).resourceVersion === resourceVersion;
    });
  });

  test("accept an applied null for an absent status, but not for another manager's empty object", async () => {
    await apply("Plate", "a-null", "one", "v1", { bare: {} });
    const body = { apiVersion: `${GROUP}/v1`, kind: "Plate", status: null };
    const { code, status } = await call(
      "PATCH",
      `${path}/a-null/status?fieldManager=one`,
      body,
      types.apply,
    );
    expect([code, status]).toEqual([200, undefined]);
    expect((await apply("Plate", "a-null", "two", "v1", { bare: null })).code).toBe(409);
  });

  test("have map keys in brackets in the path of an embedded resource's unknown metadata", async () => {
    const body = {
      apiVersion: `${GROUP}/v1`,
      kind: "Plate",
      spec: { embedded: { a: { metadata: { b: 1 } } } },
    };
    expect((await call("POST", `${path}?fieldValidation=Strict`, body)).message).toContain(
      'unknown field "spec.embedded[a].metadata.b"',
    );
  });

  test("give an applier the unknown objects themselves, as well as their fields", async () => {
    const { metadata } = await apply("Plate", "a-free", "one", "v1", { free: { a: { b: 1 } } });
    expect(metadata.managedFields[0].fieldsV1).toEqual({
      "f:spec": { "f:free": { "f:a": { ".": {}, "f:b": {} } } },
    });
    expect((await apply("Plate", "a-free", "one", "v1", { free: { c: 1 } })).spec).toEqual({
      free: { c: 1 },
    });
  });

  test("have sorted keys in the defaults of their CRD", async () => {
    const { spec } = await call(
      "POST",
      `${CRDS}?dryRun=All`,
      definition("Sorted", [{ ...free, default: { b: 1, a: 1 } }]),
    );
    expect(JSON.stringify(spec)).toContain('"default":{"a":1,"b":1}');
  });

  test("have sorted keys and Go's escapes, and a malformed parameter is ignored", async () => {
    await apply("Plate", "b", "one", "v1", { b: "<", a: 1 });
    expect(await (await get(`${path}?labelSelector=a;b`)).text()).toContain(
      '"spec":{"a":1,"b":"\\u003c"}}],"kind":"PlateList","metadata":{"continue":"",',
    );
  });
}

function responses({ call, get }: Client): void {
  test.each([CORE, `${CORE}/secrets`, `${CORE}/secrets/absent`, "/apis/apps/v1"])(
    "%s ends with a newline unless it is indented",
    async (path) => {
      const response = await get(path);
      expect(await response.text()).toMatch(/^\{.*\}\n$/);
      expect([
        response.headers.get("cache-control"),
        response.headers.get("audit-id")?.length,
      ]).toEqual(["no-cache, private", 36]);
      expect(await (await get(path, { "user-agent": "curl/8" })).text()).toMatch(/^\{\n.*\n\}$/s);
    },
  );

  test.each<[path: string, accept: string, code: number, type: string, part: string]>([
    [`${CORE}/secrets/absent`, types.yaml, 404, types.yaml, "reason: NotFound"],
    [`${CORE}/secrets/absent`, types.protobuf, 404, types.protobuf, "k8s\0"],
    [`${CORE}/secrets/a<b`, types.json, 404, types.json, "a\\u003cb"],
    [
      "/apis/absent.example.com/v1/things",
      types.json,
      404,
      "text/plain; charset=utf-8",
      "404 page not found\n",
    ],
    [
      "/apis/apps/v1/things",
      types.json,
      404,
      types.json,
      "the server could not find the requested resource",
    ],
    [CORE, types.yaml, 200, types.yaml, 'creationTimestamp: "'],
    [
      CORE,
      `${types.json};as=Table;g=meta.k8s.io;v=v1beta1`,
      200,
      types.json,
      '"apiVersion":"meta.k8s.io/v1beta1"',
    ],
    [`${CORE}?export=True`, types.json, 400, types.json, "no longer supported"],
    [`${CORE}/secrets?limit=`, types.json, 400, types.json, "strconv.ParseInt"],
    [`${CORE}/secrets?watch=False&includeObject=x`, types.json, 200, types.json, "SecretList"],
  ])("GET %s as %s gives %d", async (path, accept, code, type, part) => {
    const response = await get(path, { accept });
    expect([response.status, response.headers.get("content-type"), await response.text()]).toEqual([
      code,
      type,
      expect.stringContaining(part),
    ]);
  });

  test("an HPA's table shows <nil> if a metric's status has another type of value than its target", async () => {
    const path = "/apis/autoscaling/v2/namespaces/kube-public/horizontalpodautoscalers";
    const metricsWith = (values: object) => [
      { type: "External", external: { metric: { name: "a" }, ...values } },
    ];
    const spec = {
      scaleTargetRef,
      maxReplicas: 1,
      metrics: metricsWith({ target: { type: "Value", value: "2" } }),
    };
    await call("POST", path, { metadata: { name: "table" }, spec });
    await call(
      "PATCH",
      `${path}/table/status`,
      { status: { currentMetrics: metricsWith({ current: { averageValue: "1" } }) } },
      types.merge,
    );
    const table = await get(`${path}/table`, {
      accept: `${types.json};as=Table;g=meta.k8s.io;v=v1`,
    });
    expect(await table.json()).toMatchObject({
      rows: [{ cells: expect.arrayContaining(["<nil>/2"]) }],
    });
  });

  test.each([2n ** 63n - 1n, -(2n ** 63n)].map(String))(
    "the int64 %s is stored exactly, or refused",
    async (sent) => {
      const name = `int${sent}`;
      const spec = {
        ...podSpec,
        tolerations: [{ key: "a", effect: "NoExecute", tolerationSeconds: "SECONDS" }],
      };
      const { code } = await call(
        "POST",
        `${CORE}/podtemplates`,
        JSON.stringify({ metadata: { name }, template: { spec } }).replace('"SECONDS"', sent),
      );
      const text = await (await get(`${CORE}/podtemplates/${name}`)).text();
      expect(text).toContain(code === 422 ? "not found" : `"tolerationSeconds":${sent}`);
    },
  );

  test("validation errors have upstream's wording", async () => {
    const long = await call("POST", "/api/v1/namespaces", { metadata: { name: "a".repeat(64) } });
    expect(long.message).toContain("must be no more than 63 characters");
    const binding = {
      metadata: { name: "a" },
      roleRef: { kind: "Role", name: "a" },
      subjects: [{ kind: "Robot", name: "a" }],
    };
    const { message } = await call(
      "POST",
      "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-public/rolebindings",
      binding,
    );
    expect(message).toEndWith('supported values: "ServiceAccount", "User", "Group"');
  });

  test("a write for another UID is a storage error", async () => {
    const metadata = { name: "recreated", uid: "other" };
    const pod = await call("POST", `${CORE}/pods`, { metadata, spec: podSpec });
    const conflict = (prefix: string): string =>
      `Operation cannot be fulfilled on pods "recreated": StorageError: invalid object, Code: 4, Key: ${prefix}/pods/kube-public/recreated, ResourceVersion: 0, AdditionalErrorMsg: Precondition failed: UID in precondition: other, UID in object meta: ${pod.metadata.uid}`;
    const path = `${CORE}/pods/recreated`;
    expect((await call("PUT", `${path}/status`, { metadata, spec: podSpec })).message).toBe(
      conflict("/registry"),
    );
    expect((await call("PUT", `${path}?dryRun=All`, { metadata, spec: podSpec })).message).toBe(
      conflict(""),
    );
    expect(
      (await call("POST", `${path}/binding`, { metadata, target: { name: "n" } })).message,
    ).toBe(conflict("/registry"));
  });

  test("a refusal names a bound role that does not exist", async () => {
    const binding = {
      metadata: { name: "b" },
      roleRef: { kind: "Role", name: "absent" },
      subjects: [{ kind: "User", name: "bound" }],
    };
    await call(
      "POST",
      "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-public/rolebindings",
      binding,
    );
    const refusal = async (): Promise<string> =>
      (await get(`${CORE}/secrets`, { "impersonate-user": "bound" })).text();
    await until("the binding", async () => (await refusal()).includes("RBAC"));
    expect(JSON.parse(await refusal()).message).toMatch(
      /"kube-public": (rbac: )?RBAC: role.rbac.authorization.k8s.io "absent" not found$/,
    );
  });

  test("authorization comes before the method and the query", async () => {
    const headers = { "impersonate-user": "nobody" };
    for (const method of ["OPTIONS", "GET"])
      expect((await get(`${CORE}/secrets?limit=a`, headers, method)).status).toBe(403);
  });

  test("a path with /watch/ serves only watches, and its selector does not count for RBAC", async () => {
    const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-public";
    const metadata = { name: "legacy" };
    const verbs = ["watch"];
    const rules = [{ apiGroups: [""], resources: ["secrets"], resourceNames: ["legacy"], verbs }];
    const roleRef = { kind: "Role", name: "legacy" };
    const subjects = [{ kind: "User", name: "legacy" }];
    await call("POST", `${rbac}/roles`, { metadata, rules });
    await call("POST", `${rbac}/rolebindings`, { metadata, roleRef, subjects });
    const legacy = "/api/v1/watch/namespaces/kube-public/secrets";
    const statusOf = async (method: string, path: string): Promise<number> =>
      (await get(path, { "impersonate-user": "legacy" }, method)).status;
    await until("the binding", async () => (await statusOf("PATCH", `${legacy}/legacy`)) !== 403);

    expect(await statusOf("PATCH", `${legacy}/legacy`)).toBe(405);
    expect(await statusOf("PATCH", `${legacy}/other`)).toBe(403);
    expect(await statusOf("GET", `${legacy}?fieldSelector=metadata.name=legacy`)).toBe(403);
  });

  test("a watch has the plain type of JSON, and warnings", async () => {
    const { headers, body } = await get(`${CORE}/endpoints?watch=True`);
    await body!.cancel();
    expect([headers.get("content-type"), headers.get("warning")]).toEqual([
      types.json,
      expect.stringContaining("deprecated"),
    ]);
  });

  test("metrics count deprecated APIs, applies and dry runs", async () => {
    const body = { apiVersion: "v1", kind: "Endpoints", metadata: { name: "a" } };
    await call("PATCH", `${CORE}/endpoints/a?fieldManager=a&dryRun=All`, body, types.apply);
    const text = await (await get("/metrics")).text();
    expect(text).toContain(
      'apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints",subresource="",version="v1"} 1',
    );
    expect(text).toContain(
      'apiserver_admission_step_admission_duration_seconds_count{operation="CREATE",rejected="false",type="validate"}',
    );
    expect(text).toContain(
      '_controller_admission_duration_seconds_count{name="NamespaceLifecycle",operation="CREATE",rejected="false",type="admit"}',
    );
    expect(text).toMatch(
      /^apiserver_request_total\{(?=.*dry_run="All")(?=.*resource="endpoints").*verb="APPLY"/m,
    );
  });
}

/**
 * @param endpoint returns the server under test, which must have ServiceAccount admission disabled;
 *   called only while tests run
 */
export function apiContract(endpoint: () => Endpoint): void {
  const client = clientOf(endpoint);
  describe("field management across versions", () => fieldManagement(client));
  describe("CEL", () => rules(client));
  describe("decoding", () => decoding(client));
  describe("custom resources", () => customResources(client));
  describe("rare writes", () => rareWrites(client.call));
  describe("responses", () => responses(client));
}
