// The writes and the shared watches of Objects, as a generated client sends them.
//
// @integration
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { fromBinary } from "@bufbuild/protobuf";
import {
  Code,
  connectServices,
  Encoding,
  FieldValidation,
  type KubeObject,
  PatchRequest_Type as PatchType,
  type RpcError,
  type Services,
  StatusSchema,
  servicesOf,
  type WatchManyResponse,
} from "../../client/services.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";
import { fanOut } from "../http/watch-sender.ts";
import { send } from "../testing/raw-requests.ts";
import { startKubelet } from "./testing/kubelet.ts";

const json = (value: object) => ({
  content: { case: "json", value: JSON.stringify(value) } as const,
});
const parse = ({ content }: KubeObject) => JSON.parse(content.value as string);
const configMaps = { apiVersion: "v1", kind: "ConfigMap", namespace: "default" };
const pod = { ...configMaps, kind: "Pod", name: "p" };
const web = { apiVersion: "apps/v1", kind: "Deployment", namespace: "default", name: "web" };
const metadata = { name: "web", namespace: "default" };

const resources = new AsyncDisposableStack();
let s: TestApiServer;
let objects: Services["objects"];
let kubeletUrls: string[];

beforeAll(async () => {
  s = resources.use(await startApiServer());
  kubeletUrls = resources.use(await startKubelet(s)).urls;
  objects = resources.use(await connectServices({ kubeconfig: s.kubeconfig })).objects;
  const labels = { app: "web" };
  const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "i" }] } };
  await objects.create({
    ...web,
    object: json({ metadata, spec: { selector: { matchLabels: labels }, template } }),
  });
});
afterAll(() => resources.disposeAsync());

test.each([Encoding.JSON, Encoding.PROTOBUF])(
  "an object with generateName can be created, written back and deleted in encoding %d",
  async (encoding) => {
    const manifest = {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { generateName: "a-", namespace: "default" },
    };
    const created = await objects.create({ object: json(manifest), encoding });
    const { name } = parse(await objects.update({ object: created })).metadata;
    expect(name).toStartWith("a-");
    const dryRun = await objects.delete({ ...configMaps, name, encoding, dryRun: true });
    expect(dryRun).toMatchObject({ pending: false, object: { kind: "Status" } });
    const { items } = await objects.deleteCollection({ selection: { ...configMaps, encoding } });
    expect(items).toMatchObject([{ kind: "ConfigMap", content: { case: created.content.case } }]);
  },
);

test("the scale subresource can be read, updated, patched and applied", async () => {
  const scale = { ...web, subresource: "scale" };
  const read = await objects.get(scale);
  expect([read.apiVersion, read.kind]).toEqual(["autoscaling/v1", "Scale"]);
  const object = (replicas: number) => json({ ...parse(read), metadata, spec: { replicas } });
  const results = [
    await objects.update({ ...scale, object: object(2) }),
    await objects.patch({ ...scale, patch: '{"spec": {"replicas": 3}}' }),
    await objects.apply({ ...scale, object: object(4), fieldManager: "a", force: true }),
  ];
  expect(results.map((result) => parse(result).spec.replicas)).toEqual([2, 3, 4]);
});

const apply = (spec: object, encoding?: Encoding) =>
  objects.apply({ ...web, fieldManager: "b", encoding, object: json({ metadata, spec }) });

test.each<[message: string, field: string | undefined, call: () => Promise<unknown>]>([
  ["field not declared", "spec.replica", () => apply({ replica: 1 })],
  ["expected numeric", "spec.replicas", () => apply({ replicas: "1" }, Encoding.PROTOBUF)],
  [
    "greater than or equal to 0",
    "spec.replicas",
    () => objects.patch({ ...web, patch: '{"spec": {"replicas": -1}}' }),
  ],
  [
    "should not be set",
    "metadata.resourceVersion",
    () =>
      objects.create({
        ...configMaps,
        object: json({ metadata: { name: "a", resourceVersion: "1" } }),
      }),
  ],
  [
    'unknown field "dat"',
    undefined,
    () =>
      objects.create({
        ...configMaps,
        fieldValidation: FieldValidation.STRICT,
        object: json({ metadata, dat: {} }),
      }),
  ],
  [
    "merge key: name",
    undefined,
    () =>
      objects.patch({ ...pod, type: PatchType.STRATEGIC, patch: '{"spec": {"containers": [{}]}}' }),
  ],
  [
    "metadata.name must be a string",
    undefined,
    () => objects.update({ ...configMaps, object: json({ metadata: { name: 1 } }) }),
  ],
  [
    "failed to decode",
    undefined,
    () =>
      objects.create({
        ...configMaps,
        object: { content: { case: "protobuf", value: Uint8Array.of(10, 9) } },
      }),
  ],
  ["unknown patch type 9", undefined, () => objects.patch({ ...web, type: 9 as PatchType })],
  [
    "namespace of the ConfigMap is missing",
    undefined,
    () => objects.deleteCollection({ selection: { ...configMaps, namespace: "" } }),
  ],
  [
    "name of the object is missing",
    undefined,
    () => objects.delete({ ...configMaps, kind: "", resource: "configmaps" }),
  ],
])("a mistake is INVALID_ARGUMENT: %s", async (message, field, call) => {
  const error = (await call().catch((caught) => caught)) as RpcError;
  expect([error.code, error.message]).toEqual([
    Code.InvalidArgument,
    expect.stringContaining(message),
  ]);
  expect(fromBinary(StatusSchema, error.details[0]!.value).details?.causes[0]?.field).toBe(field);
});

test("no verb reaches exec, a proxy or a watch through its path", async () => {
  const byResource = { ...pod, kind: "", resource: "pods" };
  const locations = [
    ...["exec", "attach", "portforward", "proxy", "log", "proxy/a"].map((subresource) => ({
      ...pod,
      subresource,
    })),
    { ...byResource, resource: "pods/p", name: "proxy" },
    { ...byResource, namespace: "", resource: "watch", name: "pods" },
    { ...byResource, namespace: "", resource: "namespaces", name: "default", subresource: "pods" },
  ];
  for (const location of locations)
    for (const verb of ["get", "create", "update", "patch"] as const) {
      const error = await objects[verb]({ ...location, object: json({}) } as never).catch(
        (caught) => caught,
      );
      expect(error.code, `${verb} ${JSON.stringify(location)}`).toBe(Code.InvalidArgument);
    }
  expect(kubeletUrls).toEqual([]);
});

test("a page of another origin cannot write without a preflight", async () => {
  for (const name of ["Create", "Update", "Patch", "DeleteCollection", "UpdateWatches"]) {
    const path = `/kubun.cluster.v1.Objects/${name}`;
    expect(
      (await send(s, { method: "GET", path: `${path}?encoding=json&message=%7B%7D` })).code,
    ).toBe(405);
    expect((await send(s, { method: "POST", path, body: "{}", type: "text/plain" })).code).toBe(
      415,
    );
  }
});

test("only a stream's own user can change its watches, and each fails alone", async () => {
  const responses: WatchManyResponse[] = [];
  const read = async (): Promise<void> => {
    const watches = {
      1: { ...configMaps, encoding: Encoding.PROTOBUF },
      2: { ...configMaps, kind: "Pots" },
    };
    for await (const response of objects.watchMany({ watches })) responses.push(response);
  };
  const reading = read();
  const lastOf = (id: number) => responses.findLast(({ watchId }) => watchId === id);
  await eventually(() => expect([lastOf(1)?.opened, lastOf(2)?.error?.code]).toEqual([true, 400]));
  const { streamId } = responses[0]!;

  const cancel = { streamId, cancel: [1] };
  const denied = { code: Code.PermissionDenied };
  using anonymous = servicesOf({ server: s.server, ca: s.ca });
  await expect(anonymous.objects.updateWatches(cancel)).rejects.toMatchObject(denied);
  const headers = { "impersonate-user": "eve" };
  await expect(objects.updateWatches(cancel, { headers })).rejects.toMatchObject(denied);
  await expect(objects.updateWatches({ streamId, add: { 1: configMaps } })).rejects.toThrow(
    "is in use",
  );
  const add = Object.fromEntries(Array.from({ length: 256 }, (_, i) => [10 + i, configMaps]));
  await expect(objects.updateWatches({ streamId, add })).rejects.toMatchObject({
    code: Code.ResourceExhausted,
  });
  await objects.create({ ...configMaps, object: json({ metadata }) });
  await eventually(() =>
    expect(lastOf(1)?.events).toMatchObject([{ object: { kind: "ConfigMap" } }]),
  );

  await eventually(() => expect(lastOf(0)?.streamId, "a heartbeat").toBe(""));

  await objects.updateWatches({ streamId, cancel: [1] });
  await reading;
  await expect(objects.updateWatches({ streamId })).rejects.toMatchObject({ code: Code.NotFound });
});

test("Watch and WatchMany use the fan-out, keep the order of large events, and end when canceled", async () => {
  using sends = spyOn(fanOut, "send");
  const canceled = new AbortController();
  const options = { signal: canceled.signal };
  const request = { ...configMaps, labelSelector: "fan=out" };
  const single: string[] = [];
  const many: string[] = [];
  const readSingle = async (): Promise<void> => {
    for await (const { object } of objects.watch(request, options))
      single.push(parse(object!).metadata.name);
  };
  const readMany = async (): Promise<void> => {
    for await (const { events } of objects.watchMany({ watches: { 1: request } }, options))
      for (const { object } of events) many.push(parse(object!).metadata.name);
  };
  const reading = Promise.allSettled([readSingle(), readMany()]);
  await eventually(() => expect(sends).toHaveBeenCalledTimes(2));
  const names = ["a", "b", "c", "d"];
  for (const [i, name] of names.entries()) {
    const data = { text: "x".repeat(i % 2 ? 1 : 500_000) };
    const object = json({ metadata: { name, labels: { fan: "out" } }, data });
    await objects.create({ ...configMaps, object });
  }
  await eventually(() => expect([single, many]).toEqual([names, names]));
  canceled.abort();
  await reading;
  await Promise.all(sends.mock.results.map(({ value }) => value));
  expect(sends.mock.calls.map(([watcher]) => watcher.hasEnded)).toEqual([true, true]);
});
