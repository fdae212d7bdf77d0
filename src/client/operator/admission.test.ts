import { afterAll, expect, test } from "bun:test";
import { applyJsonPatch } from "../../api/patch/json.ts";
import { forbidden, internalError, unauthorized } from "../../api/status.ts";
import { setLogWriter } from "../../platform/log.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { answerWebhook, type Installation } from "../installation.ts";
import { builtin } from "../resources.ts";
import { admissionWebhook } from "./admission.ts";
import { kindOfHook } from "./callers.ts";
import { convertedTo } from "./conversion.ts";
import type { Hook } from "./layout.ts";
import { OperatorMetrics } from "./metrics.ts";
import {
  type Any,
  memoryClient,
  objectOf,
  operatorOf,
  pools,
  sites,
  unfit,
  V1,
  V2,
  withMetadata,
} from "./testing/sites.ts";
import { addWebhooks } from "./webhooks.ts";

afterAll(setLogWriter(() => {}));

const crds = builtin(kindOfHook.convert);

async function answerOf(
  hook: Hook,
  operator: Any,
  request: object,
  { client } = memoryClient(),
): Promise<Any> {
  const resource = { version: operator.of.version };
  const review = { request: { uid: "1", resource, oldObject: null, ...request } };
  return ((await admissionWebhook(client, operator, hook)(review)) as Any).response;
}

const patched = (object: object, { patch }: Any): Any =>
  applyJsonPatch(object, JSON.parse(Buffer.from(patch, "base64").toString()));

const allowed = { uid: "1", allowed: true, warnings: [] };
const denial = (code: number, message: string) => ({
  allowed: false,
  status: { code, message: expect.stringContaining(message) },
});
const site = objectOf(V2, { env: { a: "1" } });

test.each<[unknown, object]>([
  [undefined, allowed],
  ["", allowed],
  [[], allowed],
  ["no", denial(403, "no")],
  [["one", "", "two"], denial(403, "one; two")],
  [false, denial(500, "validate failed: TypeError: it must return nothing")],
  [["no", true], denial(500, "it must return nothing")],
])("a validate that returns %j answers %j", async (result, answer) => {
  const operator = operatorOf(sites, { validate: async () => result });
  expect(await answerOf("validate", operator, { object: site })).toMatchObject(answer);
});

test("the edits of default become a patch, and no edit none", async () => {
  const operator = operatorOf(sites, {
    default(object: Any) {
      object.spec.env = { "a/b": "2" };
      return object;
    },
    validate: () => "not called",
  });
  const answer = await answerOf("default", operator, { object: site });
  const object = patched(site, answer);
  expect(answer).toMatchObject({ ...allowed, patchType: "JSONPatch" });
  expect(object).toEqual(objectOf(V2, { env: { "a/b": "2" } }));
  expect(await answerOf("default", operator, { object })).toEqual(allowed);
});

test.each<[string, (object: Any) => unknown, object]>([
  ["a copy is an error", (object) => ({ ...object }), denial(500, "must change its argument")],
  ["a part of its argument is not", ({ spec }) => spec, allowed],
  ["a string is not", () => "text", allowed],
])("for default to return %s", async (_, change, answer) => {
  const operator = operatorOf(sites, { default: change });
  expect(await answerOf("default", operator, { object: site })).toMatchObject(answer);
});

/** What `validate` is called with, if it is called. */
async function callOf(of: object, request: object, peers = memoryClient()): Promise<Any> {
  let call: object | undefined;
  const operator = operatorOf(of, {
    validate(object: object, { old, user, warn }: Any) {
      call = { object, old, user };
      warn("careful");
    },
  });
  const warnings = () => (call ? ["careful"] : []);
  const answer = await answerOf("validate", operator, request, peers);
  expect(answer).toEqual({ ...allowed, warnings: warnings() });
  return call;
}

test("validate gets the object, the stored one, and the user", async () => {
  const user = { username: "alice" };
  const old = objectOf(V2, {});
  expect(await callOf(sites, { object: site, oldObject: old, userInfo: user })).toEqual({
    object: site,
    old,
    user,
  });
  expect(await callOf(sites, { object: site })).toEqual({ object: site, old: undefined });
});

test("validate is not called if only finalizers or owners change", async () => {
  const object = withMetadata(site, {
    finalizers: ["a/b"],
    ownerReferences: [{}],
    managedFields: [{}],
  });
  expect(await callOf(sites, { object, oldObject: site })).toBeUndefined();
});

test.each([
  ["v1", { size: 1 }, { replicas: 4 }, 4],
  ["v2", { replicas: 1 }, { replicas: 4 }, 4],
  ["v2", { replicas: 1 }, {}, 0],
])(
  "validate sees a scale in %s from %j to %j as the object that it makes",
  async (version, spec, scale, replicas) => {
    const peers = memoryClient();
    await peers.api.create(crds, pools.crd);
    await peers.api.create({ ...pools, namespace: "shop" }, { metadata: { name: "a" }, spec });
    const request = {
      resource: { version },
      subResource: "scale",
      namespace: "shop",
      name: "a",
      object: { spec: scale },
    };
    expect(await callOf(pools, request, peers)).toMatchObject({
      object: { apiVersion: V2, kind: "Site", spec: { replicas } },
      old: { apiVersion: V2, spec: { replicas: 1 } },
    });
  },
);

test("the scale of a built-in kind sets spec.replicas", async () => {
  const peers = memoryClient();
  const of = builtin("apps/v1/Deployment");
  await peers.api.create(
    { ...of, namespace: "shop" },
    { metadata: { name: "a" }, spec: { paused: true } },
  );
  const request = {
    subResource: "scale",
    namespace: "shop",
    name: "a",
    object: { spec: { replicas: 4 } },
  };
  expect((await callOf(of, request, peers)).object.spec).toEqual({ paused: true, replicas: 4 });
});

test("protect denies a write that cannot be converted, and calls no function of the operator", async () => {
  const operator = operatorOf(sites, { validate: () => "no", default: () => site });
  const resource = { version: "v1" };
  expect(await answerOf("protect", operator, { resource, object: unfit })).toMatchObject(
    denial(403, "65535"),
  );
  expect(await answerOf("protect", operator, { object: site })).toEqual(allowed);
});

test("an apply gets an empty value for its null, by the schema of its own version", async () => {
  const object = objectOf(V2, { env: null, listeners: null });
  const request = { object, oldObject: site };
  const answer = await answerOf("apply", operatorOf(sites), request);
  expect(patched(object, answer).spec).toEqual({ env: {}, listeners: [] });
  expect(
    await answerOf("apply", operatorOf(sites), { ...request, resource: { version: "v1" } }),
  ).toEqual(allowed);
});

test.each([
  [undefined, "would lose spec.env,"],
  ["status", "would lose status.url,"],
])("an apply to the subresource %p is denied if it %s", async (subResource, message) => {
  const fieldsV1 = { "f:spec": { "f:env": {} }, "f:status": { "f:url": {} } };
  const managedFields = [{ operation: "Apply", apiVersion: V2, fieldsV1 }];
  const object = { ...objectOf(V2, {}, { managedFields }), status: {} };
  const request = { subResource, object, oldObject: { ...site, status: { url: "a" } } };
  expect(await answerOf("apply", operatorOf(sites), request)).toMatchObject(denial(403, message));
});

test("an unclear edit is denied before a default can convert it", async () => {
  const listeners = [{ port: 80, name: "http" }];
  const oldObject = convertedTo(sites, objectOf(V2, { listeners }), V1);
  const request = {
    resource: { version: "v1" },
    oldObject,
    object: { ...oldObject, spec: { port: 81 } },
  };
  expect(await answerOf("apply", operatorOf(sites), request)).toMatchObject(
    denial(403, "hidden part of spec.listeners"),
  );
});

type Peers = ReturnType<typeof memoryClient>;

/** The answer to a deletion of the operator, and the whole seconds that it takes. */
async function removalWith(
  peers: Peers,
  afterSecond: () => unknown = () => {},
): Promise<[Any, number]> {
  let answer: unknown;
  void answerOf("remove", operatorOf(sites), {}, peers).then((each) => {
    answer = each;
  });
  for (let time = 0; time <= 30_000; time += 200) {
    await nextTurn();
    if (answer) return [answer, time / 1000];
    if (time === 800) await afterSecond();
    peers.clock.advance(200);
  }
  throw new Error("the API server has given up");
}

async function withCrd(isDeleted: boolean): Promise<Peers> {
  const peers = memoryClient();
  await peers.api.create(crds, withMetadata(sites.crd, { finalizers: ["a/b"] }));
  if (isDeleted) await peers.api.delete({ ...crds, name: "sites.example.com" });
  return peers;
}

const stillNeeded = denial(403, "delete the manifests again");

test("the operator can be deleted at once unless its CRD is being deleted", async () => {
  expect(await removalWith(await withCrd(false))).toEqual([allowed, 0]);
  expect(await removalWith(memoryClient())).toEqual([allowed, 0]);
});

test("its deletion waits until the CRD is gone, and is denied after 25 seconds", async () => {
  const peers = await withCrd(true);
  expect(await removalWith(peers)).toMatchObject([stillNeeded, 25]);
  const finalize = () =>
    peers.api.patch({ ...crds, name: "sites.example.com" }, "merge", {
      metadata: { finalizers: [] },
    });
  expect(await removalWith(peers, finalize)).toEqual([allowed, 1]);
});

test("an operator that stops does not allow its deletion, and does not wait", async () => {
  const peers = await withCrd(true);
  expect(await removalWith(peers, () => peers.client.environment.end())).toMatchObject([
    stillNeeded,
    1,
  ]);
});

test.each([
  [unauthorized(), allowed],
  [forbidden(crds, "sites", "no"), allowed],
  [internalError("down"), stillNeeded],
  [new Error("connection refused"), stillNeeded],
])(
  "an operator that cannot read its CRD is kept, unless it has lost its permissions (%#)",
  async (error, answer) => {
    const peers = memoryClient();
    peers.api.get = () => Promise.reject(error);
    expect((await removalWith(peers))[0]).toMatchObject(answer);
  },
);

test("each path has its hook, conversions that fail are counted, and no operator is an error", async () => {
  const installation: Installation = {
    name: "team",
    namespace: "ops",
    isInProcess: true,
    hasMountedCertificate: false,
    webhooks: new Set(),
  };
  const call = async (path: string, request: object): Promise<Any> =>
    JSON.parse(await answerWebhook(installation, path, JSON.stringify({ request }))).response;
  const convert = (...objects: object[]) =>
    call("/convert/sites.example.com", { desiredAPIVersion: V2, objects });
  const validate = (version: string) =>
    call(`/validate/sites.example.com/${version}`, { resource: { version }, object: site });
  const metrics = new OperatorMetrics();
  const failures = (): string[] | null =>
    metrics.set.text().match(/^operator_conversion_failures_total.*/gm);
  const counted = (count: number) => [
    `operator_conversion_failures_total{webhook="/convert/sites.example.com"} ${count}`,
  ];
  {
    const operator = operatorOf(sites, { validate: () => "no" });
    using _ = addWebhooks(memoryClient().client, installation, operator, (path, answer) =>
      metrics.measure(path, answer),
    );
    expect(await validate("v2")).toMatchObject(denial(403, "no"));
    expect(await validate("v1")).toMatchObject(denial(500, "no running operator of team serves"));
    await convert(unfit, objectOf(V1, {}), unfit);
    expect(failures()).toEqual(counted(1));
    await convert(objectOf("example.com/v9", {}));
    expect(failures()).toEqual(counted(2));
  }
  await expect(validate("v2")).rejects.toThrow("no running operator");
});
