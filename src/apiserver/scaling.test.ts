// The cost of a request is linear in its size. Each case is sent at size N and 10 N,
// and compared by the CPU time of the process, which other processes do not change.
//
// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import { encodeCbor } from "../api/codec/cbor.ts";
import { decodeJson } from "../api/codec/json.ts";
import { encodeProtobuf } from "../api/codec/protobuf.ts";
import type { Kind } from "../api/kinds/model/kind.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { isExhaustive } from "../testing/needs.ts";
import { rounds, seed, seeded } from "../testing/seed.ts";
import {
  builtinKindGenerator,
  generatorForField,
  type Json,
  type SizedObjectGenerator,
  scalableFields,
  shapes,
  times,
} from "./testing/dimensions.ts";
import {
  defineWidgets,
  type RawRequest,
  send,
  types,
  WIDGETS,
  widget,
} from "./testing/raw-requests.ts";

const N = 1000;
/** Linear work grows 10 times and quadratic work 100 times. */
const MAX_GROWTH = 30;
/** Milliseconds for the garbage collector, the compiler, and the way to the worker and back. */
const SLACK = 250;

/** The requests that are sent first, and the one that is measured. Names are new in each call. */
type Case = (n: number, name: string) => [...RawRequest[], RawRequest];

let s: TestApiServer;
beforeAll(async () => {
  // A generated webhook configuration can outlive its case, and must not be called by later ones.
  s = await startApiServer({
    disabledAdmission: ["ServiceAccount", "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"],
  });
  await defineWidgets(s);
});
afterAll(() => s?.[Symbol.asyncDispose]());

let names = 0;

async function cost(make: Case, n: number): Promise<number> {
  const requests = make(n, `o${names++}`);
  const measured = requests.pop()!;
  for (const request of requests) await send(s, request);
  const before = process.cpuUsage();
  const { code, text } = await send(s, measured);
  const { user, system } = process.cpuUsage(before);
  // Upstream answers 500 to some malformed patches, but never with this reason.
  if (code >= 500) expect(text.slice(0, 300)).not.toMatch(/Internal error occurred|Timeout/);
  if (measured.method !== "GET")
    await send(s, { method: "DELETE", path: measured.path.split("?")[0]! });
  return (user + system) / 1000;
}

/** Noise only adds time, so one attempt within the bound is enough. */
async function expectLinear(make: Case): Promise<void> {
  let [small, large] = [0, 0];
  for (let attempt = 0; attempt < 3; attempt++) {
    [small, large] = [await cost(make, N), await cost(make, 10 * N)];
    if (large < MAX_GROWTH * small + SLACK) return;
  }
  expect(large).toBeLessThan(MAX_GROWTH * small + SLACK);
}

type Operation = (subject: SizedObjectGenerator) => Case;

const create =
  (
    type: string,
    encode: (object: Json, kind: Kind | undefined) => RawRequest["body"] = (object) => object,
  ): Operation =>
  ({ path, kind, object }) =>
  (n, name) => [{ method: "POST", path, type, body: encode(object(n, name, 1), kind) }];

const onStored =
  (request: (path: string, next: Json) => RawRequest): Operation =>
  ({ path, object }) =>
  (n, name) => [
    { method: "POST", path, body: object(n, name, 1) },
    request(`${path}/${name}`, object(n, name, 2)),
  ];

const patch = (type: string, query = "", body: (next: Json) => object = (next) => next) =>
  onStored((path, next) => ({ method: "PATCH", path: path + query, type, body: body(next) }));

const read = (accept: string) => onStored((path) => ({ method: "GET", path, headers: { accept } }));

const operations = {
  "create as JSON": create(types.json),
  // The comment keeps it from being read as JSON.
  "create as YAML": create(types.yaml, (object) => `# flow style\n${JSON.stringify(object)}`),
  "create as CBOR": create(types.cbor, encodeCbor),
  "create as protobuf": create(types.protobuf, (object, kind) =>
    encodeProtobuf(kind!.schema, decodeJson(kind!.schema, object).object),
  ),
  update: onStored((path, body) => ({ method: "PUT", path, body })),
  "merge patch": patch(types.merge),
  "strategic merge patch": patch(types.strategic),
  "JSON patch": patch(types.jsonPatch, "", (next) =>
    Object.entries(next).map(([key, value]) => ({ op: "add", path: `/${key}`, value })),
  ),
  apply: patch(types.apply, "?fieldManager=m&force=true"),
  "conflicting apply": patch(types.apply, "?fieldManager=m"),
  "get as YAML": read(types.yaml),
  "get as protobuf": read(types.protobuf),
  "get as a table": read("application/json;as=Table;g=meta.k8s.io;v=v1"),
  delete: onStored((path) => ({ method: "DELETE", path })),
} satisfies Record<string, Operation>;

const custom = (spec: (n: number, version: number) => object): SizedObjectGenerator => ({
  path: WIDGETS,
  object: (n, name, version) => widget(name, spec(n, version)) as Json,
});

const get =
  (query: (n: number) => string): Case =>
  (n) => [{ method: "GET", path: `/api/v1/namespaces?${query(n)}` }];

const raw =
  (type: string, body: (n: number) => string): Case =>
  (n) => [{ method: "POST", path: `${WIDGETS}?dryRun=All`, type, body: body(n) }];

const deep = (depth: number, leaf: unknown): unknown =>
  times(depth, () => 0).reduce((inner) => ({ a: inner }), leaf);

/** Cases that were once quadratic, and dimensions that built-in schemas lack. */
const known: [string, Case][] = [
  ["apply of map keys", operations.apply(generatorForField("ConfigMap.data"))],
  ["conflicts", operations["conflicting apply"](generatorForField("ConfigMap.data"))],
  ["ports", operations["create as JSON"](generatorForField("Pod.spec.containers.ports"))],
  ["equal ports", operations.update(generatorForField("Pod.spec.containers.ports", "equal"))],
  [
    "equal paths",
    operations["create as CBOR"](generatorForField("Pod.spec.volumes.configMap.items", "equal")),
  ],
  [
    "reordered variables",
    operations["strategic merge patch"](generatorForField("Pod.spec.containers.env", "reversed")),
  ],
  [
    "schema errors",
    operations["create as JSON"](custom((n) => ({ numbers: times(n, () => "x") }))),
  ],
  [
    "a keyed list",
    operations.apply(
      custom((n, v) => ({ keyed: times(n, (i) => ({ name: `n${i}`, value: `${v}` })) })),
    ),
  ],
  ["a set", operations["merge patch"](custom((n, v) => ({ set: times(n, (i) => `${i + v}`) })))],
  ["depth", operations.apply(custom((n, v) => ({ any: deep(n / 5, v) })))],
  ...["duration", "email", "uri", "hostname", "byte", "datetime", "cidr"].map(
    (format): [string, Case] => [
      `a string of format ${format}`,
      operations["create as JSON"](custom((n) => ({ [format]: `${"11s0".repeat(n)}!` }))),
    ],
  ),
  [
    "YAML aliases",
    raw(types.yaml, (n) => `a: [${times(n / 2, (i) => `&a${i} 1, *a${i}`).join(", ")}]`),
  ],
  ["duplicate YAML keys", raw(types.yaml, (n) => "a: 1\n".repeat(n))],
  ["duplicate JSON keys", raw(types.json, (n) => `{${'"a":1,'.repeat(n)}"a":1}`)],
  ["label selector terms", get((n) => `labelSelector=${times(n / 10, (i) => `!a${i}`).join()}`)],
  ["label selector values", get((n) => `labelSelector=a+in+(${times(n / 4, (i) => i).join()})`)],
  ["spaces in a label selector", get((n) => `labelSelector=a${"+".repeat(2 * n)}`)],
  [
    "field selector terms",
    get((n) => `fieldSelector=${times(n / 10, (i) => `metadata.name!=${i}`).join()}`),
  ],
];

test.each(known)("%s", (_, make) => expectLinear(make));

const random = seeded();
const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
const entries = Object.entries(operations);
const collections = scalableFields.filter(({ path }) => path.at(-1)!.list || path.at(-1)!.map);

/** Each operation on a random field, and on many in the exhaustive run. */
const generated = times(rounds(entries.length * (isExhaustive ? 20 : 1)), (i) =>
  pick(i % 4 === 3 ? scalableFields : collections),
).map(({ kind, path, text }, i): [string, Case] => {
  const [name, operation] = entries[(i + seed) % entries.length]!;
  const shape = pick(Object.keys(shapes) as (keyof typeof shapes)[]);
  return [
    `${name}: ${text}, ${shape} (seed ${seed})`,
    operation(builtinKindGenerator(kind, path, shape)),
  ];
});

test.each(generated)("%s", (_, make) => expectLinear(make));
