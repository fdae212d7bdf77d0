// Writes boundary values to every integer field and option. Whatever the server stores must read
// alike in every media type. It needs no upstream: the media types are compared with each other.
import { afterAll, expect, test } from "bun:test";
import { decodeJson } from "../../../src/api/codec/json.ts";
import { type Format, mediaTypes } from "../../../src/api/codec/media.ts";
import { serializerOf } from "../../../src/api/codec/serializers.ts";
import type { FieldSchema } from "../../../src/api/schema.ts";
import { type RawRequest, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { MemoryStore } from "../../../src/store/memory.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { isExhaustive } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { definition } from "./custom-resource.ts";
import { boundaries, type Edit, edited, type Json, type JsonObject, Random } from "./edits.ts";
import { parseExact, stringifyExact } from "./exact-json.ts";
import { samples } from "./samples.ts";
import { describeEdit, requestOf, type Step } from "./script.ts";
import { fieldEdits, held } from "./sweep.ts";
import { targetOf } from "./targets.ts";

const MAX_INT64 = 2n ** 63n - 1n;
/** The boundaries that a double cannot hold, or that are no int64. */
const isLong = (value: Json): boolean => typeof value === "bigint";
const admin = { name: "admin", groups: ["system:masters"] };

// One server writes and the other reads, so that every object is decoded from the store.
const store = new MemoryStore();
const disabledAdmission = [
  "ServiceAccount",
  "ResourceQuota",
  "LimitRanger",
  "Priority",
  "MutatingAdmissionWebhook",
  "ValidatingAdmissionWebhook",
];
const servers = [
  await startApiServer({
    store: store.client(),
    disabledAdmission,
    storageMediaType: "application/json",
  }),
  await startApiServer({
    store: store.client(),
    disabledAdmission,
    storageMediaType: "application/vnd.kubernetes.protobuf",
  }),
] as const;
afterAll(() => Promise.all(servers.map((server) => server[Symbol.asyncDispose]())));

function send(
  { api }: TestApiServer,
  { method, path, body, type = types.json, headers }: RawRequest,
): Promise<Response> {
  const encoded = body === undefined || body instanceof Uint8Array ? body : stringifyExact(body);
  const init = {
    method,
    headers: { "content-type": type, ...headers },
    body: encoded as BodyInit | undefined,
  };
  return api.fetch(new Request(`https://localhost${path}`, init), { target: path, user: admin });
}

await send(servers[0], {
  method: "POST",
  path: "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
  body: definition,
});
for (const server of servers)
  await until(
    "widgets",
    async () => (await send(server, { method: "GET", path: "/apis/example.com/v2/widgets" })).ok,
  );

/** Returns the object, or undefined if it does not exist. */
async function expectAlike(
  server: TestApiServer,
  kind: string,
  name: string,
  why: string,
): Promise<JsonObject | undefined> {
  const { path, schema } = targetOf(kind);
  const get = (format: Format) =>
    send(server, {
      method: "GET",
      path: `${path}/${name}`,
      headers: { accept: mediaTypes[format] },
    });
  const response = await get("json");
  if (response.status === 404) return undefined;
  expect(response.status, why).toBe(200);
  const text = await response.text();
  const object = parseExact<JsonObject>(text);
  for (const format of kind.endsWith("/Widget")
    ? (["yaml", "cbor"] as const)
    : (["yaml", "cbor", "protobuf"] as const)) {
    const other = await get(format);
    expect(other.status, `${why} as ${format}`).toBe(200);
    const { value } = (await serializerOf(format)).decodeObject(await other.bytes());
    // Protobuf has zero values that JSON omits.
    const canonical = (decoded: unknown): unknown =>
      format === "protobuf" ? decodeJson(schema, decoded).object : decoded;
    expect(canonical(parseExact(stringifyExact(value))), `${why} as ${format}`).toEqual(
      canonical(object),
    );
  }
  return object;
}

/** A request may be refused, but may not fail. */
async function isAccepted(
  server: TestApiServer,
  request: RawRequest,
  why: string,
): Promise<boolean> {
  const response = await send(server, request);
  const text = await response.text();
  expect(response.status, `${why}: ${text}`).toBeLessThan(500);
  return response.ok;
}

const isUntyped = ({ message, any }: FieldSchema): boolean =>
  any === true || /^RAW_/.test(message?.json ?? "");
const isInteger = ({ type, message }: FieldSchema): boolean =>
  /^int|^double$/.test(type ?? "") || message?.json === "INT_OR_STRING";

const random = new Random(seeded(seed));

/** The largest value of the field's type, which validation is most likely to accept, and others. */
function valuesOf(field: FieldSchema): Json[] {
  if (!isUntyped(field) && !isInteger(field)) return [];
  const is32Bits = field.type === "int32" || field.message?.json === "INT_OR_STRING";
  const longest = isUntyped(field) ? MAX_INT64 : 2 ** 63 - 1024;
  const largest = is32Bits ? 2 ** 31 - 1 : longest;
  const integers = [largest, ...(isExhaustive ? boundaries : [random.pick(boundaries)])];
  return integers.map((integer) => held(field, isUntyped(field) ? { untyped: integer } : integer));
}

let written = 0;

/** Writes the edits, deletes the object, and returns whether the server took the edits. */
async function writeAndDelete(
  kind: string,
  sample: number,
  edits: Edit[],
  gracePeriodSeconds: Json,
): Promise<boolean> {
  const name = `o${written++}`;
  const [writer, reader] = random.chance(0.5) ? servers : [servers[1], servers[0]];
  const why = `KUBUN_SEED=${seed}: ${kind} ${edits.map(describeEdit).join(" ")}, gracePeriodSeconds=${gracePeriodSeconds}`;
  const { path, subresources } = targetOf(kind);
  const write = (step: Step) =>
    isAccepted(
      writer,
      requestOf({ kind, sample, steps: [], watch: false }, step, name, undefined),
      why,
    );
  const finalizer: Edit = { path: ["metadata", "finalizers"], value: ["example.com/keep"] };
  const isStatus = edits[0]?.path[0] === "status" && subresources.includes("status");
  if (!(await write({ verb: "create", edits: isStatus ? [finalizer] : [...edits, finalizer] })))
    return false;
  const { status } = edited(targetOf(kind).samples[sample]!, edits);
  const patch = {
    method: "PATCH",
    path: `${path}/${name}/status`,
    type: types.merge,
    body: { status },
  };
  const isStored = !isStatus || (await isAccepted(writer, patch, why));
  const object = await expectAlike(reader, kind, name, why);
  const { untyped } = (edits.at(-1)?.value ?? {}) as JsonObject;
  if (isStored && untyped !== undefined && untyped !== 2n ** 63n)
    expect(stringifyExact(object), why).toContain(`"untyped":${untyped}}`);
  const deletion =
    gracePeriodSeconds !== null && random.chance(0.5)
      ? { path: `${path}/${name}?gracePeriodSeconds=${gracePeriodSeconds}` }
      : { path: `${path}/${name}`, body: { gracePeriodSeconds } };
  const isDeleted = await isAccepted(writer, { method: "DELETE", ...deletion }, why);
  expect(isDeleted, why).toBe(
    !isLong(gracePeriodSeconds) && gracePeriodSeconds !== Number.MAX_SAFE_INTEGER,
  );
  await expectAlike(reader, kind, name, `${why}, deleted`);
  return isStored;
}

const visited = new Set<string>();
// The others are never stored, or need names of their own.
const kinds = Object.keys(samples).filter(
  (kind) => !targetOf(kind).isCreateOnly && !targetOf(kind).hasStatusController,
);

test("boundary values in every integer field and in raw JSON are refused, or read alike before and after a deletion", async () => {
  const outcomes = { stored: 0, refused: 0 };
  for (const kind of kinds) {
    const { sample, all } = fieldEdits(kind, { valuesOf, visited });
    for (const edits of all)
      outcomes[
        (await writeAndDelete(kind, sample, edits, random.pick(boundaries))) ? "stored" : "refused"
      ]++;
  }
  console.log(`Boundary values: ${outcomes.stored} stored, ${outcomes.refused} refused.`);
  expect(outcomes.stored).toBeGreaterThan(100);
}, 600_000);

test.each(boundaries.map((value) => [String(value), value]))(
  "%s as a scheduled pod's grace period, and as a list option",
  async (_, value) => {
    const scheduled: Edit = { path: ["spec", "nodeName"], value: "n" };
    expect(await writeAndDelete("v1/Pod", 0, [scheduled], value)).toBe(true);
    const isStored = await writeAndDelete(
      "v1/Pod",
      0,
      [scheduled, { path: ["spec", "terminationGracePeriodSeconds"], value }],
      null,
    );
    expect(isStored).toBe(!isLong(value) || value === MAX_INT64);
    for (const query of [`limit=${value}`, `timeoutSeconds=${value}`]) {
      const request = {
        method: "GET",
        path: `/api/v1/pods?${query}`,
        headers: { accept: types.protobuf },
      };
      expect(await isAccepted(servers[0], request, query)).toBe(value !== 2n ** 63n);
    }
  },
);

test("a CRD's default, enum and bounds keep their integers, and so do the objects that it defaults", async () => {
  const properties = {
    id: { type: "integer", default: MAX_INT64, enum: [MAX_INT64, 1], maximum: MAX_INT64 },
  };
  const versions = [
    {
      name: "v1",
      served: true,
      storage: true,
      schema: { openAPIV3Schema: { type: "object", properties } },
    },
  ];
  const spec = {
    group: "example.com",
    scope: "Cluster",
    names: { kind: "Counter", plural: "counters" },
    versions,
  };
  const kind = "apiextensions.k8s.io/v1/CustomResourceDefinition";
  const name = "counters.example.com";
  expect(
    await isAccepted(
      servers[1],
      { method: "POST", path: targetOf(kind).path, body: { metadata: { name }, spec } },
      kind,
    ),
  ).toBe(true);
  const path = "/apis/example.com/v1/counters";
  await until("counters", async () => (await send(servers[0], { method: "GET", path })).ok);
  expect(stringifyExact(await expectAlike(servers[0], kind, name, kind))).toContain(
    `"default":${MAX_INT64},`,
  );
  const create = (more: object) =>
    send(servers[0], {
      method: "POST",
      path,
      body: { apiVersion: "example.com/v1", kind: "Counter", metadata: { name: "a" }, ...more },
    });
  expect((await create({ id: MAX_INT64 - 1n })).status).toBe(422);
  expect(await (await create({})).text()).toContain(`"id":${MAX_INT64},`);
  for (const document of ["/openapi/v2", "/openapi/v3/apis/example.com/v1"])
    expect(await (await send(servers[0], { method: "GET", path: document })).text()).toContain(
      `[${MAX_INT64},1]`,
    );
});
