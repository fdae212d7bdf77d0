// A restore that is cut off before any of its writes is finished by the next one.
//
// @integration
import { afterAll, expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Cluster } from "../../library/mod.ts";
import { Creator } from "./create.ts";
import { LiveObjects } from "./live.ts";
import { inCreationOrder } from "./objects.ts";

const cluster = await Cluster.start();
afterAll(() => cluster.stop());
const api = cluster.client.transport;

const pod = { restartPolicy: "Never", containers: [{ name: "a", image: "a" }] };
const job = { template: { spec: pod } };
const owner = {
  apiVersion: "batch/v1",
  kind: "CronJob",
  name: "nightly",
  uid: "1",
  controller: true,
};
const time = "2020-01-01T00:00:00Z";
const finished = {
  succeeded: 1,
  startTime: time,
  completionTime: time,
  conditions: ["SuccessCriteriaMet", "Complete"].map((type) => ({ type, status: "True" })),
};

function savedObjects(namespace: string): KubeObject[] {
  const object = (
    apiVersion: string,
    kind: string,
    metadata: object,
    rest: object,
  ): KubeObject => ({
    apiVersion,
    kind,
    metadata: { namespace, ...metadata },
    ...rest,
  });
  const ownerReferences = [owner];
  return [
    object(
      "batch/v1",
      "CronJob",
      { name: "nightly", uid: "1" },
      { spec: { schedule: "@yearly", jobTemplate: { spec: job } } },
    ),
    object(
      "batch/v1",
      "Job",
      { name: "run", uid: "2", ownerReferences },
      { spec: job, status: finished },
    ),
    object(
      "v1",
      "Secret",
      { name: "password", uid: "3", ownerReferences },
      { data: { a: "Yg==" } },
    ),
    object(
      "v1",
      "ServiceAccount",
      { name: "default", uid: "4" },
      { imagePullSecrets: [{ name: "a" }] },
    ),
  ];
}

function restore(
  transport: ApiTransport,
  name: string,
  objects = savedObjects(name),
  definitions: KubeObject[] = [],
): Promise<Creator> {
  const creator = new Creator(new LiveObjects(transport, name), definitions, () => {});
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name } };
  return creator.createAll(namespace, inCreationOrder(objects)).then(() => creator);
}

/** Loses its connection after some writes. */
function cutAfter(writes: number): ApiTransport {
  let left = writes;
  const check = async (): Promise<void> => {
    if (left-- <= 0) throw new Error("cut off");
  };
  return {
    get: (target) => api.get(target),
    raw: (path) => api.raw(path),
    create: (...args) => check().then(() => api.create(...args)),
    patch: (...args) => check().then(() => api.patch(...args)),
  } as ApiTransport;
}

test("a repeat gives every object its owner and status, and runs no finished Job", async () => {
  for (let writes = 0, isCut = true; isCut; writes++) {
    const name = `cut-${writes}`;
    isCut = await restore(cutAfter(writes), name).then(
      () => false,
      () => true,
    );
    expect([...(await restore(api, name)).failures]).toEqual([]);
    const { uid } = (await cluster.in("batch/v1/CronJob", name).get("nightly")).metadata;
    const metadata = { ownerReferences: [{ ...owner, uid }] };
    const all = [
      await cluster.in("batch/v1/Job", name).get("run"),
      await cluster.in("v1/Secret", name).get("password"),
      await cluster.in("v1/ServiceAccount", name).get("default"),
      await cluster.in("v1/Namespace").get(name),
    ];
    expect(all).toMatchObject([
      { metadata, spec: { suspend: false }, status: finished },
      { metadata },
      { imagePullSecrets: [{ name: "a" }] },
      {},
    ]);
    expect(all.filter((each) => each.metadata.labels?.["kubun.dev/restoring"])).toEqual([]);
  }
  expect((await api.list({ group: "", version: "v1", resource: "pods" })).items).toEqual([]);
});

test("no workload is created while a network policy is refused", async () => {
  const metadata = { name: "closed", namespace: "refused" };
  const policy = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata,
    spec: { policyTypes: ["?"] },
  };
  const { failures } = await restore(api, "refused", [...savedObjects("refused"), policy]);
  expect([...failures.keys()].map(({ kind }) => kind)).toEqual(["NetworkPolicy", "Job", "CronJob"]);
});

test.each([
  ["its version", ["v1"], /unknown field "spec.size"/],
  ["the stored version", ["v2", "v1"], /dropped \.spec\.size/],
])("a field that %s no longer has is a failure", async (_, names, message) => {
  const group = `${names[0]}.example.com`;
  const versionWith = (name: string, field: string, storage = true) => {
    const spec = { type: "object", properties: { [field]: { type: "integer" } } };
    const schema = { openAPIV3Schema: { type: "object", properties: { spec } } };
    return { name, served: true, storage, schema };
  };
  const definitionWith = (versions: object[]) => ({
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `tills.${group}` },
    spec: { group, scope: "Namespaced", names: { kind: "Till", plural: "tills" }, versions },
  });
  const now = definitionWith(names.map((name, i) => versionWith(name, i ? "size" : "amount", !i)));
  const till = (name: string) => ({
    apiVersion: `${group}/v1`,
    kind: "Till",
    metadata: { name },
    spec: { size: 3 },
  });
  const failuresWith = async (definition: KubeObject, name: string) => {
    const { failures } = await restore(api, "tills", [now, till(name)], [definition]);
    return [...failures.values()].map((error) => error.message);
  };
  const saved = definitionWith([versionWith("v1", "size")]);
  expect(await failuresWith(saved, "a")).toEqual([expect.stringMatching(message)]);
  // The backup's own cluster no longer showed the field.
  expect(await failuresWith(now, "b")).toEqual([]);
});
