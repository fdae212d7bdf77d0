// CRDs with several versions, with and without a conversion webhook.

import { afterAll, beforeAll, expect, test } from "bun:test";
import type { ConversionReview } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { testPki } from "../../testing/certificates.ts";
import { untilTrue } from "../../testing/until.ts";

type Tile = KubeObject & { spec: { size?: string; width?: number; height?: number } };

const store = new MemoryStore();
let s: TestApiServer;
let hook: Bun.Server<undefined>;
let caBundle: string;
/** What the webhook does with a review, and the reviews that it was sent. */
let answer: (review: ConversionReview) => unknown;
const reviews: ConversionReview[] = [];

/** v1 has "2x3" where v2 has a width and a height. */
function convert(object: Tile, apiVersion: string): Tile {
  const { size, width, height } = object.spec;
  const spec = apiVersion.endsWith("v1")
    ? { size: `${width}x${height}` }
    : { width: Number(size!.split("x")[0]), height: Number(size!.split("x")[1]) };
  return { ...object, apiVersion, spec };
}
const converted = (
  { apiVersion, kind, request }: ConversionReview,
  change = (tile: Tile) => tile,
) => {
  const { uid, objects, desiredAPIVersion } = request!;
  const convertedObjects = objects.map((o) => change(convert(o as Tile, desiredAPIVersion)));
  return { apiVersion, kind, response: { uid, convertedObjects, result: { status: "Success" } } };
};

beforeAll(async () => {
  const pki = testPki();
  const { cert, key } = pki.issue("webhook");
  caBundle = Buffer.from(pki.ca).toString("base64");
  hook = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert, key },
    async fetch(request) {
      const review = (await request.json()) as ConversionReview;
      reviews.push(review);
      return Response.json(answer(review));
    },
  });
  s = await startApiServer({ store });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
  await hook?.stop(true);
});

const number = { type: "integer" };
const versionOf = (name: string, properties: object, storage: boolean) => ({
  name,
  served: true,
  storage,
  schema: {
    openAPIV3Schema: { type: "object", properties: { spec: { type: "object", properties } } },
  },
  subresources: { status: {} },
});

async function define(plural: string, kind: string, conversion?: object) {
  const created = await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: `${plural}.example.com` },
    spec: {
      group: "example.com",
      scope: "Cluster",
      names: { plural, kind },
      versions: [
        versionOf("v1", { size: { type: "string" } }, true),
        versionOf("v2", { size: { type: "string" }, width: number, height: number }, false),
      ],
      conversion,
    },
  });
  expect([created.code, created.body.message]).toEqual([201, undefined]);
  await untilTrue(async () => (await s.call("GET", `/apis/example.com/v2/${plural}`)).code !== 404);
}

test("without a webhook, versions differ only in apiVersion and in the fields that their schemas keep", async () => {
  await define("slabs", "Slab");
  const created = await s.call("POST", "/apis/example.com/v2/slabs", {
    metadata: { name: "a" },
    spec: { size: "1x1", width: 1 },
  });
  // The storage version has no width.
  expect([created.code, created.body.apiVersion, created.body.spec]).toEqual([
    201,
    "example.com/v2",
    { size: "1x1" },
  ]);
  const old = await s.call("GET", "/apis/example.com/v1/slabs/a");
  expect([old.body.apiVersion, old.body.spec]).toEqual(["example.com/v1", { size: "1x1" }]);
  const hashOf = async (version: string) =>
    (await s.call("GET", `/apis/example.com/${version}`)).body.resources[0].storageVersionHash;
  expect(await hashOf("v2")).toBe(await hashOf("v1"));
  const list = await s.call("GET", "/apis/example.com/v1/slabs");
  expect([list.body.apiVersion, list.body.items[0].apiVersion]).toEqual([
    "example.com/v1",
    "example.com/v1",
  ]);
});

const V1 = "/apis/example.com/v1/tiles";
const V2 = "/apis/example.com/v2/tiles";

test("a webhook converts what is written and what is read, each object once", async () => {
  answer = converted;
  const webhook = {
    clientConfig: { url: `https://localhost:${hook.port}/convert`, caBundle },
    conversionReviewVersions: ["v1"],
  };
  await define("tiles", "Tile", { strategy: "Webhook", webhook });
  reviews.length = 0;
  const created = await s.call("POST", V2, {
    metadata: { name: "a" },
    spec: { width: 2, height: 3 },
  });
  expect([created.code, created.body.spec]).toEqual([201, { width: 2, height: 3 }]);
  expect((await s.call("GET", `${V1}/a`)).body.spec).toEqual({ size: "2x3" });
  for (const name of ["b", "c"])
    await s.call("POST", V1, { metadata: { name }, spec: { size: "4x5" } });
  reviews.length = 0;
  const list = await s.call("GET", V2);
  expect(list.body.items.map((t: Tile) => t.spec.width)).toEqual([2, 4, 4]);
  await s.call("GET", `${V2}/b`);
  // The create response has already converted the first object to this version.
  expect(reviews.map((r) => r.request!.objects.length)).toEqual([2]);
  const patched = await s.call(
    "PATCH",
    `${V2}/b`,
    { spec: { width: 9 } },
    "application/merge-patch+json",
  );
  expect([patched.code, patched.body.spec]).toEqual([200, { width: 9, height: 5 }]);
  expect((await s.call("GET", `${V1}/b`)).body.spec).toEqual({ size: "9x5" });
});

test("a watch shows its version, in order", async () => {
  const { body } = await s.call("GET", V2);
  const response = await fetch(
    `${s.server}${V2}?watch=1&resourceVersion=${body.metadata.resourceVersion}`,
    {
      tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
    },
  );
  await s.call("POST", V1, { metadata: { name: "d" }, spec: { size: "6x7" } });
  await s.call("DELETE", `${V1}/d`);
  const events: string[] = [];
  let rest = "";
  for await (const part of response.body!) {
    const lines = (rest + Buffer.from(part).toString()).split("\n");
    rest = lines.pop()!;
    for (const line of lines) {
      const { type, object } = JSON.parse(line) as { type: string; object: Tile };
      events.push(`${type} ${object.apiVersion} ${object.spec.width}`);
    }
    if (events.length === 2) break;
  }
  expect(events).toEqual(["ADDED example.com/v2 6", "DELETED example.com/v2 6"]);
});

test.each<[string, (review: ConversionReview) => unknown, string]>([
  [
    "says so",
    ({ apiVersion, kind, request }) => ({
      apiVersion,
      kind,
      response: { uid: request!.uid, result: { status: "Failed", message: "no way" } },
    }),
    "failed: no way",
  ],
  [
    "answers for another",
    (r) => ({ ...converted(r), response: { ...converted(r).response, uid: "x" } }),
    "failed: expected response.uid=",
  ],
  [
    "loses objects",
    (r) => ({ ...converted(r), response: { ...converted(r).response, convertedObjects: [] } }),
    "returned 0 objects, expected 1",
  ],
  [
    "renames them",
    (r) => converted(r, (t) => ({ ...t, metadata: { ...t.metadata, name: "z" } })),
    "returned invalid object: must have the same name: e != z",
  ],
  [
    "stays in the old version",
    (r) => converted(r, (t) => ({ ...t, apiVersion: "example.com/v1" })),
    "returned invalid object at index 0: invalid groupVersion (expected example.com/v2, received example.com/v1)",
  ],
])("a webhook that %s fails the request with upstream's message", async (_, bad, why) => {
  answer = converted;
  await s.call("DELETE", `${V1}/e`);
  await s.call("POST", V1, { metadata: { name: "e" }, spec: { size: "1x1" } });
  answer = bad;
  const { code, body } = await s.call("GET", `${V2}/e`);
  expect([code, body.message]).toEqual([
    500,
    expect.stringContaining(`conversion webhook for example.com/v1, Kind=Tile ${why}`),
  ]);
  // Reading the storage version needs no webhook.
  expect((await s.call("GET", `${V1}/e`)).code).toBe(200);
});

test("a webhook may change labels and annotations, and no other metadata", async () => {
  answer = (r) =>
    converted(r, (t) => ({
      ...t,
      metadata: { ...t.metadata, labels: { by: "hook" }, generation: 99 },
    }));
  await s.call("POST", V1, {
    metadata: { name: "f", annotations: { kept: "yes" } },
    spec: { size: "1x1" },
  });
  const { metadata } = (await s.call("GET", `${V2}/f`)).body;
  expect([metadata.labels, metadata.annotations, metadata.generation]).toEqual([
    { by: "hook" },
    { kept: "yes" },
    1,
  ]);
});

test("an object that its webhook cannot convert can be deleted unsafely, and no other", async () => {
  answer = converted;
  await s.call("POST", V1, { metadata: { name: "stuck" }, spec: { size: "1x1" } });
  const options = { ignoreStoreReadErrorWithClusterBreakingPotential: true };
  const remove = async (path: string) => (await s.call("DELETE", `${path}/stuck`, options)).code;
  expect(await remove(V2)).toBe(409);
  answer = () => ({});
  expect([await remove(V1), await remove(V2), await remove(V1)]).toEqual([409, 200, 404]);
});

test("metadata that is malformed in the store is dropped when it is read", async () => {
  answer = converted;
  const metadata = { name: "odd", uid: "1", annotations: { a: 1 }, labels: { a: "b" } };
  const stored = { apiVersion: "example.com/v1", kind: "Tile", metadata, spec: { size: "1x1" } };
  const key = Buffer.from("/registry/example.com/tiles/odd");
  await store.txn([], [{ type: "put", key, value: Buffer.from(JSON.stringify(stored)) }]);
  const { code, body } = await s.call(
    "PATCH",
    `${V1}/odd`,
    { spec: { size: "2x2" } },
    "application/merge-patch+json",
  );
  expect([code, body.metadata.annotations, body.metadata.labels]).toEqual([
    200,
    undefined,
    { a: "b" },
  ]);
});
