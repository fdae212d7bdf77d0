// The validation of CRDs' schemas and of their objects, and the schemas that OpenAPI publishes.
import type { Body } from "./hooks.ts";
import { CRDS, crd, define, groupOf } from "./objects.ts";
import { dryRun, get, patch, post, put, type Scenario, type Trial } from "./trial.ts";

const text = { type: "string" };
const integer = { type: "integer" };
const intOrString = { "x-kubernetes-int-or-string": true };
const preserving = { "x-kubernetes-preserve-unknown-fields": true };
const embedded = { "x-kubernetes-embedded-resource": true };
const object = (properties: object, more?: object): object => ({
  type: "object",
  properties,
  ...more,
});
const mapOf = (additionalProperties: unknown, more?: object): object => ({
  type: "object",
  additionalProperties,
  ...more,
});
const listOf = (items: object, more?: object): object => ({ type: "array", items, ...more });
const rule = (expression: string, more?: object): object => ({
  "x-kubernetes-validations": [{ rule: expression, ...more }],
});
const specWith = (properties: object, more?: object): object => ({
  versions: [
    {
      name: "v1",
      served: true,
      storage: true,
      schema: { openAPIV3Schema: object(properties) },
      ...more,
    },
  ],
});
const pathOf = (t: Trial): string => t.path("things", `${groupOf(t)}/v1`);
const thing = (t: Trial, fields: object): object => ({
  apiVersion: `${groupOf(t)}/v1`,
  kind: "Thing",
  metadata: { name: "a" },
  ...fields,
});
const pick = (): null => null;

/** A field's schema, and the values to send for it. */
type Row = readonly [schema: object, ...values: unknown[]];

const valuesScenario =
  (rows: Readonly<Record<string, Row>>): Scenario =>
  async (t) => {
    const properties = Object.entries(rows).map(([name, [schema]]) => [name, schema]);
    await define(t, "Thing", specWith(Object.fromEntries(properties)));
    for (const [name, [, ...values]] of Object.entries(rows))
      for (const value of values) {
        const request = dryRun(pathOf(t), thing(t, { [name]: value }));
        await t.step(`${name} ${JSON.stringify(value)}`, request, { pick: (body) => body[name] });
      }
  };

const formatted = (format: string, ...values: string[]): Row => [{ ...text, format }, ...values];
const dateTimes = ["T00:00:00z", " 00:00:00Z", "T24:00:00Z", "T23:59:60Z", "T00:00:00+0100"]
  .concat(["T00:00:00,5Z", "T00:00:00", "T00:00Z", "T00:00:00+99:99"])
  .map((time) => `2020-01-01${time}`);

const formats = valuesScenario({
  duration: formatted("duration", "P1D", "PT5M", "1d, 2h", "1x2s", "1y", "1", "", "1 hrs", "2wks"),
  time: formatted("date-time", ...dateTimes),
  email: formatted("email", '"a b"@c', "a..b@c", "a@b>", "a@b (c)", " a@b ", "a,b@c", "A <a@b>"),
  host: formatted("hostname", "a-b-c", "ab-c", "a-", "a.b", "a.bc.", "a_b", "1.2.3.4", "a.b1"),
  ipv4: formatted("ipv4", "01.2.3.4", "::ffff:1.2.3.4", "1.2.3"),
  ipv6: formatted("ipv6", "::ffff:1.2.3.4", "fe80::1%a", "00001::"),
  cidr: formatted("cidr", "1.2.3.4/08", "::ffff:1.2.3.4/120", "1.2.3.4/33"),
  ssn: formatted("ssn", "123456789", "123-45-6789"),
  rgb: formatted("rgbcolor", "rgb(01,2,3)", "rgb(1, 2, 3)"),
  byte: formatted("byte", "", "YQ", "YQ==\n", "-_-_"),
  uri: formatted("uri", "a", "/a", "a:b", "*", "http://a b"),
  name: formatted("k8s-short-name", "A"),
});

const atomicPair = object({ a: text, b: text }, { "x-kubernetes-map-type": "atomic" });
const resource = { apiVersion: "v1", kind: "A", metadata: { name: "a" } };

const values = valuesScenario({
  closed: [mapOf(false), {}, { a: 1 }],
  open: [mapOf(true), { a: { b: 1 } }],
  noEnum: [{ ...text, enum: [] }, "a"],
  zero: [{ type: "number", multipleOf: 0 }, 1, 1.5],
  negative: [{ ...integer, multipleOf: -2 }, 4],
  half: [{ ...integer, minimum: 0.5, maximum: 2.5 }, 0, 1, 3],
  large: [{ ...integer, maximum: 1e7 }, 2e7],
  largeFloat: [{ type: "number", maximum: 1e7 }, 2e7 + 0.5],
  few: [object({ a: text, b: text }, { minProperties: 2, required: ["b"] }), { a: 1 }],
  set: [
    listOf(atomicPair, { "x-kubernetes-list-type": "set" }),
    [
      { a: "1", b: "2" },
      { b: "2", a: "1" },
    ],
  ],
  nulls: [listOf({ ...text, nullable: true, enum: ["a"] }), [null]],
  resource: [
    { type: "object", ...embedded, ...preserving, ...rule("self.metadata.name == self.kind") },
    resource,
    { ...resource, kind: "a" },
  ],
  key: [mapOf(text, rule("false", { fieldPath: "['a.b']" })), {}],
  escape: [mapOf(text, rule("false", { fieldPath: "['a\\tb']" })), {}],
  duplicate: [object({ a: text }, rule("false", { reason: "FieldValueDuplicate" })), { a: "1" }],
  list: [listOf(text, rule("false")), ["a"]],
  reserved: [
    object({ namespace: text }, rule("self.namespace == self.__namespace__")),
    { namespace: "a" },
  ],
  instant: [
    { ...text, format: "date-time", ...rule("self.getHours() == 1") },
    "2020-01-01t01:00:00z",
    "2020-01-01T01:00:00,5Z",
  ],
  encoded: [{ ...text, format: "byte", ...rule("size(self) == 3") }, "+/+/", "YWJj"],
  period: [
    { ...text, format: "duration", ...rule("self == duration('26h')") },
    "P1DT2H",
    "1d, 2h",
    "PT5M",
  ],
  ...Object.fromEntries(
    ["[\\p{Lu}\\pN]", "\\P{^Latin}", "(?P<a>a)(?P<a>.)", "[(?P<a>](?P<a>a)"].map(
      (pattern, i): [string, Row] => [
        `pattern${i}`,
        [{ ...text, pattern, ...rule(`self.matches(r'${pattern}')`) }, "A", "aa", "é", "-"],
      ],
    ),
  ),
  defaulted: [
    object({
      a: {
        type: "object",
        ...embedded,
        ...preserving,
        default: { ...resource, metadata: { name: "a", b: 1 } },
      },
    }),
    {},
  ],
  either: [{ ...intOrString, ...rule("self > 1") }, 1, "a", 1.5],
});

const withMetadata = (properties: object): object => ({
  a: object({ metadata: object(properties) }, embedded),
});

const definitions: Scenario = async (t) => {
  const rows = [
    { metadata: { type: "object", example: {} } },
    { metadata: { type: "object", required: [] } },
    { metadata: { type: "object", description: "a" } },
    { a: mapOf(text, rule("true", { fieldPath: "['\\q']" })) },
    withMetadata({ name: { ...text, default: "a/b" } }),
    withMetadata({ labels: mapOf(text, { default: { "a b": "c" } }) }),
    withMetadata({ labels: mapOf(text, { default: { a: "c" } }) }),
    { a: object({ kind: { ...text, default: "a b" } }, embedded) },
    { a: object({ apiVersion: { ...text, default: "a/b/c" } }, embedded) },
    { a: { ...preserving, ...rule("true") } },
    { a: { ...text, allOf: [{ additionalProperties: false }] } },
    { a: { ...text, format: "unknown" } },
    { a: object({ b: text }, { default: { b: null } }) },
    { a: { ...text, ...rule("self.matches('(')") } },
    { metadata: { type: "object", externalDocs: { url: "https://example.com" } } },
    ...["ASCII", "Letter", "latin", "old italic", "Decimal_Number", "Nothing"].map((name) => ({
      a: { ...text, pattern: `\\p{${name}}` },
    })),
    {
      a: listOf(
        { type: "object", ...embedded, ...preserving },
        {
          maxItems: 100,
          ...rule("self.all(a, self.exists_one(b, a.metadata.name == b.metadata.name))"),
        },
      ),
    },
  ];
  for (const row of rows)
    await t.step(JSON.stringify(row), dryRun(CRDS, crd(t, "Thing", specWith(row))), { pick });
};

const ratcheting: Scenario = async (t) => {
  const keyed = { "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["k"] };
  const fields = (more: object, rules: object): object => ({
    other: text,
    kept: { type: "object", ...preserving, ...more },
    keyed: listOf(object({ k: text, v: text }, { required: ["k"], ...more }), keyed),
    plain: listOf(object({ k: text }, rules), { maxItems: 5 }),
    mark: { ...text, ...(more === rules ? {} : { enum: ["new"] }) },
  });
  const none = {};
  await define(t, "Thing", specWith(fields(none, none)));
  const stored = { kept: { a: 1 }, keyed: [{ k: "a" }], plain: [{ k: "a" }] };
  for (const [name, value] of Object.entries(stored))
    await t.prepare(post(pathOf(t), thing(t, { metadata: { name }, [name]: value })));
  const spec = specWith(fields({ minProperties: 2 }, rule("false")));
  await t.prepare(patch(`${CRDS}/things.${groupOf(t)}`, { spec }));
  await t.waitFor(dryRun(pathOf(t), thing(t, { mark: "old" })), "422");
  const change = (name: string, body: object): Promise<unknown> =>
    t.step(JSON.stringify([name, body]), patch(`${pathOf(t)}/${name}?dryRun=All`, body), { pick });
  for (const name of Object.keys(stored)) await change(name, { other: "a" });
  await change("keyed", { keyed: [{ k: "b", v: "b" }, { k: "a" }] });
  await change("plain", { plain: [{ k: "a" }, { k: "b" }] });
};

/** What was stored as plain data becomes an embedded resource, whose metadata is then decoded. */
const reinterpreted: Scenario = async (t) => {
  const open = { type: "object", ...preserving };
  await define(t, "Thing", specWith({ a: open, mark: text }));
  const stored = [
    { ...resource, metadata: { name: "a", annotations: { a: 1 }, labels: { a: "b" } } },
    { ...resource, metadata: { name: 1, unknown: true, finalizers: "a" } },
    { ...resource, kind: 1 },
  ];
  for (const [i, a] of stored.entries())
    await t.prepare(post(pathOf(t), thing(t, { metadata: { name: `t${i}` }, a })));
  const spec = specWith({ a: { ...open, ...embedded }, mark: { ...text, enum: ["new"] } });
  await t.prepare(patch(`${CRDS}/things.${groupOf(t)}`, { spec }));
  await t.waitFor(dryRun(pathOf(t), thing(t, { mark: "old" })), "422");
  for (const i of stored.keys()) {
    await t.step(`read ${i}`, get(`${pathOf(t)}/t${i}`), { pick: ({ a }) => a });
    await t.step(`update ${i}`, patch(`${pathOf(t)}/t${i}`, { mark: "new" }), { pick });
  }
};

const set = { "x-kubernetes-list-type": "set", maxItems: 5 };
const mapList = {
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": ["a"],
  maxItems: 5,
};
const time = { ...text, format: "date-time" };
const noon = "2020-01-01T12:00:00Z";

/** A field's schema, its stored value, and the updates that `self == oldSelf` judges. */
const immutables: Readonly<Record<string, Row>> = {
  objects: [
    listOf(atomicPair, set),
    [{ a: "1" }, { b: "1" }],
    [{ a: "2" }, { b: "1" }],
    [{ b: "1" }, { a: "1" }],
  ],
  lists: [listOf(listOf(text), set), [["a"]], [["b"]], [["a"]]],
  times: [listOf(time, set), [noon], ["2020-01-02T12:00:00Z"], ["2020-01-01T13:00:00+01:00"]],
  periods: [listOf({ ...text, format: "duration" }, set), ["1h"], ["2h"], ["60m"]],
  bytes: [listOf({ ...text, format: "byte" }, set), ["YQ=="], ["Yg=="]],
  either: [listOf(intOrString, set), [1, "a"], ["a", 1], ["1", "a"]],
  keyed: [
    listOf(object({ a: text, b: text }, { required: ["a"] }), mapList),
    [{ a: "1" }, { a: "2" }],
    [{ a: "2" }, { a: "1" }],
    [{ a: "2" }, { a: "1", b: "1" }],
  ],
  unknown: [{ type: "object", ...preserving }, { a: 1 }, { a: 2 }, { b: 1 }, {}],
  open: [mapOf(true), { a: 1 }, { a: 2 }, { b: 1 }],
  nullable: [object({ a: { ...text, nullable: true } }), { a: null }, {}, { a: "1" }, { a: null }],
  values: [mapOf({ ...text, nullable: true }), { a: null }, { b: null }, { a: null }],
  odd: [object({ "a b": text, "1": text }), { "a b": "1" }, { "a b": "2" }, { "1": "1" }],
  untyped: [object({ a: preserving }), { a: { b: 1 } }, { a: { b: 2 } }, { a: { b: 1 } }],
  resource: [
    { type: "object", ...embedded, ...preserving },
    resource,
    { ...resource, metadata: { name: "b" } },
    { ...resource, metadata: { name: "a", labels: { a: "b" } } },
  ],
};

const transitions: Scenario = async (t) => {
  const rows = Object.entries(immutables);
  const properties = rows.map(([name, [schema]]) => [
    name,
    { ...schema, ...rule("self == oldSelf") },
  ]);
  await define(t, "Thing", specWith(Object.fromEntries(properties)));
  for (const [name, [, stored, ...updates]] of rows) {
    const { metadata } = await t.prepare(
      post(pathOf(t), thing(t, { metadata: { name }, [name]: stored })),
    );
    for (const value of updates) {
      const request = put(`${pathOf(t)}/${name}?dryRun=All`, thing(t, { metadata, [name]: value }));
      await t.step(`${name} ${JSON.stringify(value)}`, request, { pick });
    }
  }
};

const published: Scenario = async (t) => {
  const properties = {
    example: { ...text, example: "a", externalDocs: { url: "https://example.com" } },
    defaulted: { ...text, default: "a", format: "unknown" },
    either: intOrString,
    constrained: { ...intOrString, anyOf: [{ minimum: 1 }, { pattern: "a" }] },
    unfolded: { ...intOrString, allOf: [{ anyOf: [integer, text] }] },
    nullable: object({ a: { ...text, nullable: true } }, { required: ["a"] }),
    nullableValues: mapOf({ ...text, nullable: true }, { required: ["a"] }),
    kept: object({ a: text }, { ...preserving, required: ["a"] }),
    resource: object({ a: text }, embedded),
    ruled: { ...text, ...rule("true", { message: "a" }) },
  };
  const selectableFields = [{ jsonPath: ".example" }];
  await define(t, "Thing", specWith(properties, { selectableFields }));
  const things = (schemas: Body): unknown => {
    const own = Object.entries(schemas).filter(([name]) => name.includes(`.${t.name}.v1.`));
    const described = JSON.stringify(Object.fromEntries(own));
    return JSON.parse(described, (key, value) => (key === "description" ? undefined : value));
  };
  const v3 = get(`/openapi/v3/apis/${groupOf(t)}/v1`);
  await t.waitFor(v3, "nullableValues");
  await t.step("v3", v3, { pick: (body) => things(body.components.schemas) });
  await t.waitFor(get("/openapi/v2"), "nullableValues");
  await t.step("v2", get("/openapi/v2"), { pick: (body) => things(body.definitions) });
};

export const schemaScenarios: Readonly<Record<string, Scenario>> = {
  formats,
  keywords: values,
  definitions,
  ratcheting,
  reinterpreted,
  transitions,
  published,
};
