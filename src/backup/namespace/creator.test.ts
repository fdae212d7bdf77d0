// What a restore does about each answer of the API. create.test.ts runs it in a whole cluster.
import { describe, expect, test } from "bun:test";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import {
  badRequest,
  internalError,
  notFound,
  StatusError,
  tooManyRequests,
} from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { withoutDelays } from "../testing.ts";
import { Creator, titleOf } from "./create.ts";
import { LiveObjects } from "./live.ts";
import { inCreationOrder, isUnfinished } from "./objects.ts";

const versions: Record<string, string> = {
  Namespace: "v1",
  PersistentVolumeClaim: "v1",
  Secret: "v1",
  Service: "v1",
  ServiceAccount: "v1",
  CronJob: "batch/v1",
  Job: "batch/v1",
  NetworkPolicy: "networking.k8s.io/v1",
  CustomResourceDefinition: "apiextensions.k8s.io/v1",
  Shop: "example.com/v1",
};

function collectionOf(kind: string) {
  const namespaced = kind !== "Namespace" && kind !== "CustomResourceDefinition";
  return { ...parseApiVersion(versions[kind]!), resource: kind.toLowerCase(), kind, namespaced };
}

function targetOf(title: string): Target & { name: string } {
  const [kind, name] = title.split(" ") as [string, string];
  const { namespaced, ...collection } = collectionOf(kind);
  return { ...collection, name, namespace: namespaced ? "shop" : undefined };
}

/** @param title "KIND NAME", which is also its UID */
function referenceTo(title: string) {
  const [kind, name] = title.split(" ") as [string, string];
  return { apiVersion: versions[kind]!, kind, name, uid: title, controller: true };
}

function saved(title: string, rest: object = {}, ...owners: string[]): KubeObject {
  const { apiVersion, kind, name, uid } = referenceTo(title);
  const ownerReferences = owners.length > 0 ? owners.map(referenceTo) : undefined;
  return { apiVersion, kind, metadata: { name, uid, ownerReferences }, ...rest };
}

const definitionOf = (kind: string, group: string): KubeObject =>
  saved(`CustomResourceDefinition ${kind}.${group}`, {
    spec: { group, names: { kind }, versions: [{ name: "v1", served: true }] },
  });

const SHOPS = "CustomResourceDefinition Shop.example.com";
const definitions = [definitionOf("Shop", "example.org"), definitionOf("Shop", "example.com")];

/** Every kind has a status subresource, which discovery lists first. */
class Api extends MemoryApi {
  readonly clock = new SimulatedClock(0);
  readonly notes: string[] = [];

  constructor(servesShops = false) {
    super();
    for (const kind of Object.keys(versions)) if (servesShops || kind !== "Shop") this.serve(kind);
  }

  serve(kind: string): void {
    const collection = collectionOf(kind);
    this.resources.push({ ...collection, resource: `${collection.resource}/status` }, collection);
  }

  override create<T>(target: Target, object: object): Promise<T> {
    const { status: _, ...rest } = object as { status?: object };
    return super.create(target, rest);
  }

  add(title: string, rest: object = {}): Promise<KubeObject> {
    return this.create(targetOf(title), saved(title, rest));
  }

  find(title: string): Promise<KubeObject> {
    return this.get(targetOf(title));
  }

  /** Refuses these writes of a kind for as long as `error` returns one. */
  refuse(refused: string, kind: string, error: () => Error | false): void {
    this.beforeWrite = (verb, { resource }) => {
      const thrown = verb === refused && resource === collectionOf(kind).resource && error();
      if (thrown) throw thrown;
    };
  }

  titlesOf(verb: string): string[] {
    return this.writes.flatMap((write) => (write.verb === verb ? titleOf(write.object) : []));
  }

  async restore(...objects: KubeObject[]) {
    const creator = new Creator(new LiveObjects(this, "shop"), definitions, (line) =>
      this.notes.push(line),
    );
    const create = () => creator.createAll(saved("Namespace shop"), inCreationOrder(objects));
    await withoutDelays(create, this.clock);
    return {
      restored: Array.from(creator.restored, titleOf).filter((each) => each !== "Namespace shop"),
      existing: Array.from(creator.existing, titleOf),
      failures: Array.from(creator.failures, ([each, why]) => `${titleOf(each)}: ${why.message}`),
    };
  }
}

const cronJob = saved("CronJob nightly");
const job = saved(
  "Job run",
  { spec: { template: {} }, status: { succeeded: 1 } },
  "CronJob nightly",
);
const secret = saved("Secret password", { data: { a: "saved" } }, "CronJob nightly");
const refusal = () => badRequest("refused");

test("objects get their status and their owners' new UIDs, and the namespace is finished last", async () => {
  const api = new Api();
  const restored = ["Secret password", "Job run", "CronJob nightly"];
  expect(await api.restore(cronJob, job, secret)).toEqual({ restored, existing: [], failures: [] });
  const { uid } = (await api.find("CronJob nightly")).metadata;
  expect(await api.find("Job run")).toMatchObject({
    metadata: { ownerReferences: [{ ...referenceTo("CronJob nightly"), uid }] },
    spec: { suspend: false },
    status: { succeeded: 1 },
  });
  expect(api.titlesOf("patch")).toEqual(["Job run", ...restored, "Namespace shop"]);
  expect((await Promise.all(restored.map((each) => api.find(each)))).filter(isUnfinished)).toEqual(
    [],
  );
  expect([api.notes, api.clock.elapsed()]).toEqual([[], 0]);
});

test("an object that exists is not overwritten", async () => {
  const api = new Api();
  await api.add("Secret password", { data: { a: "newer" } });
  api.refuse("create", "Secret", refusal);
  expect(await api.restore(secret)).toMatchObject({ existing: ["Secret password"], failures: [] });
  expect(api.titlesOf("patch")).toEqual(["Namespace shop"]);
});

test("an object that somebody creates at the same moment is not overwritten", async () => {
  const api = new Api();
  api.refuse("create", "Secret", () => {
    api.beforeWrite = undefined;
    void api.add("Secret password", { data: { a: "newer" } });
    return false;
  });
  expect(await api.restore(secret)).toMatchObject({ existing: ["Secret password"], failures: [] });
});

test("a Job that its CronJob has deleted stays deleted, unlike a Secret", async () => {
  const api = new Api();
  await api.add("CronJob nightly");
  const { restored, existing } = await api.restore(cronJob, job, secret);
  expect([restored, existing]).toEqual([["Secret password"], ["CronJob nightly"]]);
  await api.add("Job run");
  expect((await api.restore(job)).existing).toContain("Job run");
});

test("a repeat creates a refused Job, although its unfinished CronJob exists", async () => {
  const api = new Api();
  api.beforeWrite = (verb, { resource }) => {
    if (verb === "patch" || resource === "job") throw refusal();
  };
  await api.restore(cronJob, job);
  api.beforeWrite = undefined;
  expect((await api.restore(cronJob, job)).restored).toContain("Job run");
});

test.each([
  ["a new namespace gets the saved fields", "default", true, true],
  ["an existing namespace stays as it is", "default", false, false],
  ["another name stays as it is", "builder", true, false],
])("an existing default ServiceAccount of %s", async (_, name, isNew, isPatched) => {
  const api = new Api();
  const title = `ServiceAccount ${name}`;
  if (!isNew) await api.add("Namespace shop");
  await api.add(title);
  const fields = { imagePullSecrets: [{ name: "a" }] };
  const metadata = { name, labels: { a: "b" }, annotations: { c: "d" } };
  const account = saved(title, { ...fields, metadata: { ...metadata, uid: "former" } });
  const { restored, existing } = await api.restore(account);
  expect([restored.includes(title), existing.includes(title)]).toEqual([isPatched, !isPatched]);
  if (isPatched) expect(await api.find(title)).toMatchObject({ ...fields, metadata });
  else expect(api.titlesOf("patch")).not.toContain(title);
});

describe("a refusal", () => {
  test("costs only its own object, and is not retried", async () => {
    const api = new Api();
    api.refuse("create", "Secret", refusal);
    expect(await api.restore(secret, cronJob)).toMatchObject({
      restored: ["CronJob nightly"],
      failures: ["Secret password: refused"],
    });
    expect(isUnfinished(await api.find("Namespace shop"))).toBe(true);
    expect(api.clock.elapsed()).toBe(0);
  });

  test.each(["PersistentVolumeClaim", "NetworkPolicy"])(
    "of a %s holds the workloads back",
    async (kind) => {
      const api = new Api();
      api.refuse("create", kind, refusal);
      expect((await api.restore(saved(`${kind} a`), saved("Secret a"), cronJob)).failures).toEqual([
        `${kind} a: refused`,
        "CronJob nightly: it waits for a PVC or a network policy",
      ]);
      expect(api.titlesOf("create")).toEqual(["Namespace shop", "Secret a"]);
    },
  );

  test.each([internalError("no webhook"), tooManyRequests("busy", 1)])(
    "that may pass is retried, before the workloads are created: %s",
    async (error) => {
      const api = new Api();
      api.refuse("create", "NetworkPolicy", () => api.clock.elapsed() < 5000 && error);
      expect((await api.restore(saved("NetworkPolicy a"), cronJob)).failures).toEqual([]);
      expect(api.titlesOf("create").slice(1)).toEqual(["NetworkPolicy a", "CronJob nightly"]);
    },
  );

  test("that lasts is reported with the server's message", async () => {
    const api = new Api();
    api.refuse("create", "Secret", () => internalError("no webhook"));
    const { failures } = await api.restore(secret);
    expect(failures).toEqual([expect.stringMatching(/^Secret password: .*no webhook/)]);
  });

  test("of an owner leaves its dependents unfinished, for a repeat", async () => {
    const api = new Api();
    const orphan = saved("Secret orphan", {}, "Shop gone");
    api.refuse("create", "CronJob", refusal);
    await api.restore(cronJob, secret, orphan);
    expect(api.titlesOf("patch")).toEqual(["Secret orphan"]);
    expect((await api.find("Secret orphan")).metadata.ownerReferences).toBeUndefined();
    api.beforeWrite = undefined;
    await api.restore(cronJob, secret);
    expect((await api.find("Secret password")).metadata.ownerReferences).toHaveLength(1);
  });
});

test("an object that is being deleted is a failure", async () => {
  const api = new Api();
  await api.add("Secret a", { metadata: { name: "a", finalizers: ["example.com/hold"] } });
  await api.delete(targetOf("Secret a"));
  expect((await api.restore(saved("Secret a"))).failures).toEqual([
    "Secret a: it is still being deleted",
  ]);
});

test("a lost connection ends the restore", async () => {
  const api = new Api();
  api.refuse("create", "Secret", () => new Error("cut off"));
  await expect(api.restore(secret, cronJob)).rejects.toThrow("cut off");
  expect(api.titlesOf("create")).toEqual(["Namespace shop"]);
});

test("a Job that expires during the restore is no failure", async () => {
  const api = new Api();
  api.refuse("patch", "Job", () => notFound({ resource: "jobs" }, "run"));
  expect((await api.restore(job)).failures).toEqual([]);
});

describe("a Service", () => {
  const service = saved("Service web", {
    spec: { clusterIP: "10.0.0.1", ports: [{ nodePort: 1 }] },
  });
  const taken = new StatusError({ metadata: {}, code: 422, reason: "Invalid", message: "taken" });

  test("whose cluster IP is taken gets another, and keeps its node ports", async () => {
    const api = new Api();
    const errors = [taken];
    api.refuse("create", "Service", () => errors.pop() ?? false);
    await api.restore(service);
    expect(await api.find("Service web")).toHaveProperty("spec.ports", [{ nodePort: 1 }]);
    expect(api.notes).toEqual(["Service web has another cluster IP or other node ports now."]);
  });

  test.each([
    ["is refused for another reason", [refusal()], "refused"],
    ["is invalid in every form", [taken, taken, taken, taken], "taken"],
  ])("that %s is a failure", async (_, errors, message) => {
    const api = new Api();
    const left = [...errors];
    api.refuse("create", "Service", () => left.pop() ?? false);
    expect((await api.restore(service)).failures).toEqual([`Service web: ${message}`]);
    expect(left).toEqual([]);
  });
});

describe("a custom resource", () => {
  const shop = saved("Shop a", { status: { phase: "saved" } });

  test("gets its missing CRD, and its status once that is served", async () => {
    const api = new Api();
    api.resources.push({ ...collectionOf("Shop"), kind: "Till", resource: "tills" });
    api.clock.after(3000, () => api.serve("Shop"));
    expect((await api.restore(shop, definitions[1]!)).restored).toEqual([SHOPS, "Shop a"]);
    expect(await api.find("Shop a")).toHaveProperty("status.phase", "saved");
    expect(isUnfinished(await api.find(SHOPS))).toBe(false);
    expect(api.clock.elapsed()).toBeLessThan(10_000);
  });

  test("fails at once if its CRD is refused", async () => {
    const api = new Api();
    api.refuse("create", "CustomResourceDefinition", refusal);
    expect((await api.restore(shop, definitions[1]!)).failures).toEqual([
      `${SHOPS}: refused`,
      "Shop a: the cluster does not serve the kind Shop in example.com/v1",
    ]);
    expect(api.clock.elapsed()).toBe(0);
  });
});

test.each<[string, string, object | undefined, object]>([
  ["gives a custom resource its status", "Shop a", undefined, { succeeded: 1 }],
  ["keeps an operator's newer status", "Shop a", { succeeded: 2 }, { succeeded: 2 }],
  ["replaces the status of a suspended Job", "Job a", { succeeded: 0 }, { succeeded: 1 }],
])("a repeat %s", async (_, title, status, expected) => {
  const api = new Api(true);
  const { name } = targetOf(title);
  const metadata = { name, labels: { "kubun.dev/restoring": "true" } };
  await api.add(title, { metadata, spec: { template: {}, suspend: true } });
  if (status) await api.patch({ ...targetOf(title), subresource: "status" }, "merge", { status });
  await api.restore(saved(title, { spec: { template: {} }, status: { succeeded: 1 } }));
  expect(await api.find(title)).toMatchObject({ status: expected });
});
