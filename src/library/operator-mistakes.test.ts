// Operators beside each other, and with the mistakes of a first operator.
//
// @integration
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { setLogWriter } from "../platform/log.ts";
import { eventually } from "../testing/until.ts";
import {
  builtin,
  Cluster,
  type Condition,
  collection,
  type KubeObject,
  type Operator,
  operate,
  statusCondition,
} from "./mod.ts";

interface Counter extends KubeObject {
  spec: { step: number };
  status?: { count?: number; conditions?: Condition[] };
}
const counters = collection<Counter>("example.com", "v1", "counters", "Counter");
const configMaps = builtin("v1/ConfigMap");
const nothing = async (): Promise<void> => {};

let cluster: Cluster;
let log: string;
let restoreLog: () => void;

beforeEach(async () => {
  cluster = await Cluster.start();
  log = "";
  restoreLog = setLogWriter((line) => (log += line));
});
afterEach(async () => {
  await cluster.stop();
  restoreLog();
});

const expectLog = (pattern: RegExp) => eventually(() => expect(log).toMatch(pattern));

/** Installs the CRD, and creates the Counter "a". */
async function addCounter(
  finalizers?: string[],
  subresources: object = { status: {} },
  fieldManager?: string,
): Promise<void> {
  const schema = {
    openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
  };
  await cluster.apply({
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: "counters.example.com" },
    spec: {
      group: "example.com",
      scope: "Namespaced",
      names: { plural: "counters", kind: "Counter" },
      versions: [{ name: "v1", served: true, storage: true, subresources, schema }],
    },
  });
  await cluster
    .in(counters)
    .create({ metadata: { name: "a", finalizers }, spec: { step: 1 } }, { fieldManager });
}

const counting: Operator<Counter> = {
  of: counters,
  async reconcile({ metadata: { name }, spec, status }, { client }) {
    const count = (status?.count ?? 0) + spec.step;
    await client.apply(
      counters,
      { metadata: { name }, status: { count } },
      { subresource: "status" },
    );
  },
};

test("a ConfigMap is finalized when it is deleted, or when it stops matching", async () => {
  const finalized: string[] = [];
  void operate(cluster.client, {
    of: configMaps,
    when: ({ metadata }) => metadata.labels?.managed === "yes",
    reconcile: nothing,
    async finalize({ metadata: { name } }, { client }) {
      finalized.push(name);
      await client.in(configMaps).patch(name, { data: { cleaned: "yes" } });
    },
  });
  for (const name of ["a", "b"]) {
    await cluster.in(configMaps).create({ metadata: { name, labels: { managed: "yes" } } });
    await cluster.waitFor(configMaps, name, ({ metadata }) => Boolean(metadata.finalizers));
  }
  await cluster.in(configMaps).delete("a");
  await cluster.waitForDeletion(configMaps, "a");
  await cluster.in(configMaps).patch("b", { metadata: { labels: null } });
  await cluster.waitFor(configMaps, "b", ({ metadata }) => !metadata.finalizers?.length);
  expect(finalized).toEqual(["a", "b"]);
  expect(
    (await cluster.in(configMaps).get("kube-root-ca.crt")).metadata.finalizers,
  ).toBeUndefined();
});

test("an object stays until each of its operators has finalized it", async () => {
  await addCounter(["example.com/counters"], undefined, "dns");
  let isBackedUp = false;
  const quick = {
    of: counters,
    generationChangesOnly: true,
    reconcile: nothing,
    finalize: nothing,
  };
  void operate(cluster.client.named("dns"), quick);
  void operate(cluster.client.named("dns"), { ...quick, finalizer: "example.com/mail" });
  void operate(cluster.client.named("backup"), {
    ...quick,
    async finalize() {
      if (!isBackedUp) throw new Error("not yet");
    },
  });
  await cluster.waitFor(counters, "a", ({ metadata }) => metadata.finalizers?.length === 4);
  await cluster.in(counters).delete("a");
  await cluster.waitFor(counters, "a", ({ metadata }) => metadata.finalizers?.length === 1);
  await expect(cluster.waitForDeletion(counters, "a", { timeout: 0 })).rejects.toThrow(
    "[operator.kubun.dev/backup]",
  );
  isBackedUp = true;
  await cluster.waitForDeletion(counters, "a");
});

test("an object that was deleted with the finalizer of 0.5.0 is finalized and released", async () => {
  await addCounter(["example.com/counters"], undefined, "kubun");
  await cluster.in(counters).delete("a");
  let calls = 0;
  void operate(cluster.client, {
    of: counters,
    reconcile: nothing,
    finalize: async () => void calls++,
  });
  await cluster.waitForDeletion(counters, "a");
  expect(calls).toBe(1);
});

test("an operator that wakes itself lets timers fire, and gets one warning", async () => {
  await addCounter();
  void operate(cluster.client, counting);
  await eventually(async () =>
    expect((await cluster.in(counters).get("a")).status?.count).toBeGreaterThan(200),
  );
  expect(log.match(/may be waking itself.*key="default\/a"/g)).toHaveLength(1);
});

test("generationChangesOnly ignores the status, but not the spec", async () => {
  await addCounter();
  void operate(cluster.client, { ...counting, generationChangesOnly: true });
  await cluster.waitFor(counters, "a", ({ status }) => status?.count === 1);
  await cluster.in(counters).patch("a", { spec: { step: 10 } });
  await cluster.clock.advance(10_000);
  expect((await cluster.in(counters).get("a")).status?.count).toBe(11);
});

test("statusCondition changes lastTransitionTime only with the status", () => {
  const ready = { type: "Ready", status: "True", reason: "Done", message: "" } as const;
  const lastTransitionTime = "2020-01-01T00:00:00Z";
  const object = {
    metadata: { generation: 3 },
    status: { conditions: [{ ...ready, lastTransitionTime }] },
  };
  expect(statusCondition(object, ready)).toEqual({
    ...ready,
    lastTransitionTime,
    observedGeneration: 3,
  });
  expect(statusCondition(object, { ...ready, status: "False" }).lastTransitionTime).not.toBe(
    lastTransitionTime,
  );
});

test.each<[string, Operator<Counter>["reconcile"]]>([
  ["undefined is not an object", async ({ status }) => ({ requeueAfter: status!.count })],
  ["absent.. not found", async (_, { client }) => void (await client.in(configMaps).get("absent"))],
  ["counters.example.com has no status subresource", counting.reconcile],
  [
    "has no status subresource",
    async (counter, { client }) => void (await client.in(counters).updateStatus(counter)),
  ],
  [
    "does not serve others.example.com",
    async (_, { client }) => void (await client.in({ ...counters, resource: "others" }).list()),
  ],
  [
    "cannot own an object in the namespace b",
    async (owner, { client }) =>
      void (await client.apply(configMaps, { metadata: { name: "a", namespace: "b" } }, { owner })),
  ],
])("a failure is logged with its object and stack: %s", async (cause, reconcile) => {
  await addCounter([], {});
  void operate(cluster.client, { of: counters, reconcile });
  await expectLog(/Reconcile failed/);
  expect(log).toMatch(
    new RegExp(`${cause}.*kind="Counter".*key="default/a".*operator-mistakes.test.ts:\\d+`, "s"),
  );
});

test("a missing CRD is named, and the operator starts once it is installed", async () => {
  void operate(cluster.client, { ...counting, generationChangesOnly: true });
  await expectLog(/does not serve counters.example.com in version v1.*install its CRD/);
  await addCounter();
  await cluster.clock.advance(10_000);
  await cluster.waitFor(counters, "a", ({ status }) => status?.count === 1);
});

const needed = ["leases", "counters", "counters/status", "events"];

test.each(needed)("a missing permission for %s is named", async (missing) => {
  await addCounter();
  const metadata = { name: "ann" };
  const rules = [
    { apiGroups: ["*"], verbs: ["*"], resources: needed.filter((each) => each !== missing) },
  ];
  const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "ann" };
  await cluster.client.apply("rbac.authorization.k8s.io/v1/ClusterRole", { metadata, rules });
  await cluster.client.apply("rbac.authorization.k8s.io/v1/ClusterRoleBinding", {
    metadata,
    roleRef,
    subjects: [{ kind: "User", name: "ann" }],
  });
  void operate(cluster.clientOf("ann"), {
    of: counters,
    generationChangesOnly: true,
    reconcile(counter, tools) {
      tools.event("Normal", "Counted", "");
      return counting.reconcile(counter, tools);
    },
  });
  await expectLog(new RegExp(`cannot \\w+ resource ."${missing}."`));
});

test("an operator for one namespace can watch a cluster-scoped kind", async () => {
  await addCounter();
  const watches = [{ of: builtin("v1/Node"), wakes: () => [] }];
  void operate(cluster.client, {
    ...counting,
    generationChangesOnly: true,
    namespace: "default",
    watches,
  });
  await cluster.waitFor(counters, "a", ({ status }) => status?.count === 1);
});

test("an operator ends quietly with its cluster, even if a reconcile hangs", async () => {
  const started = Promise.withResolvers<void>();
  const running = operate(cluster.client, {
    of: builtin("v1/Namespace"),
    reconcile: () => new Promise(() => started.resolve()),
  });
  await started.promise;
  await cluster.stop();
  await running;
  expect(log).not.toMatch(/^[EW]/m);
});

test("with force: false, a second owner does not take a dependent from the first", async () => {
  await addCounter();
  void operate(cluster.client, {
    of: counters,
    owns: [configMaps],
    async reconcile(owner, { client }) {
      await client.apply(configMaps, { metadata: { name: "shared" } }, { owner, force: false });
    },
  });
  await cluster.waitFor(configMaps, "shared", () => true);
  await cluster.in(counters).create({ metadata: { name: "b" }, spec: { step: 1 } });
  await expectLog(/the ConfigMap default.shared is already owned by the Counter a/);
});

test("a named client is its own field manager, and force: false keeps its fields", async () => {
  const metadata = { name: "a", labels: { by: "ann" } };
  await cluster.client.named("ann").in("v1/Namespace").create({ metadata });
  const change = { metadata: { name: "a", labels: { by: "bob" } } };
  await expect(cluster.client.apply("v1/Namespace", change, { force: false })).rejects.toThrow(
    'conflict with "ann"',
  );
});

test("waitFor ignores a condition of an earlier generation", async () => {
  await addCounter();
  const counter = await cluster.in(counters).get("a");
  const conditions = [statusCondition(counter, { type: "Ready", status: "True", reason: "Done" })];
  await cluster.in(counters).updateStatus({ ...counter, status: { conditions } });
  await cluster.waitFor(counters, "a", "Ready");
  await cluster.in(counters).patch("a", { spec: { step: 2 } });
  await expect(cluster.waitFor(counters, "a", "Ready", { timeout: 50 })).rejects.toThrow(
    "earlier generation",
  );
});

test("a wrong scope is named", async () => {
  await addCounter();
  const of = { ...counters, namespaced: false };
  void operate(cluster.client, { of, reconcile: async () => void (await cluster.in(of).get("a")) });
  await expectLog(/has the scope ."Namespaced/);
});

test.each([
  [{ workers: Number.NaN }, "workers must be at least 1: got NaN"],
  [{ workers: 0 }, "workers must be at least 1: got 0"],
  [{ lease: { leaseDuration: Number.NaN } }, "leaseDuration must be greater than zero: got NaN"],
])("an operator with %o is refused", async (options, message) => {
  const operator = { of: configMaps, reconcile: nothing, ...options };
  await expect(operate(cluster.client, operator)).rejects.toThrow(message);
});

test("a JSON patch cannot reset a field with an undefined value", async () => {
  const patch = [{ op: "replace", path: "/data/a", value: undefined }];
  await expect(cluster.in(configMaps).patch("any", "json", patch)).rejects.toThrow(
    "the value for /data/a is undefined",
  );
});

test("a requeueAfter of NaN fails the reconcile", async () => {
  await addCounter();
  void operate(cluster.client, {
    of: counters,
    reconcile: async () => ({ requeueAfter: Number.NaN }),
  });
  await expectLog(/requeueAfter must be a number of milliseconds: got NaN/);
});

test("a lost Lease ends the operator at once, and aborts the signal of a running reconcile", async () => {
  const started = Promise.withResolvers<AbortSignal | undefined>();
  const failure = operate(cluster.client, {
    of: builtin("v1/Namespace"),
    reconcile: (_, { signal }) => new Promise(() => started.resolve(signal)),
  }).catch(String);
  const signal = await started.promise;
  await cluster
    .in("coordination.k8s.io/v1/Lease")
    .patch("kubun", { spec: { holderIdentity: "other" } });
  await cluster.clock.advance(14_000);
  expect(await failure).toContain("lost the leader election");
  expect(signal?.aborted).toBe(true);
});

test("the in-process client sends undefined and a Date as JSON does", async () => {
  await addCounter();
  const patched = await cluster
    .in(counters)
    .patch("a", "merge", { spec: { step: undefined, at: new Date(0) } });
  expect<object>(patched.spec).toEqual({ step: 1, at: "1970-01-01T00:00:00.000Z" });
});

const finalizing: Operator<Counter> = { of: counters, reconcile: nothing, finalize: nothing };

test("another controller's finalizer stays, although it has the name that 0.5.0 used", async () => {
  await addCounter(["example.com/counters"]);
  void operate(cluster.client, finalizing);
  await cluster.waitFor(counters, "a", ({ metadata }) => metadata.finalizers?.length === 2);
  await cluster.in(counters).delete("a");
  const held = await cluster.waitFor(
    counters,
    "a",
    ({ metadata }) => metadata.finalizers?.length === 1,
  );
  expect(held.metadata.finalizers).toEqual(["example.com/counters"]);
});

test("the finalizer of an in-process operator of 0.5.0 is released", async () => {
  await addCounter([], undefined, "author");
  await cluster.in(counters).patch("a", { metadata: { finalizers: ["example.com/counters"] } });
  void operate(cluster.client, finalizing);
  await cluster.waitFor(counters, "a", ({ metadata }) => metadata.finalizers?.length === 2);
  await cluster.in(counters).delete("a");
  await cluster.waitForDeletion(counters, "a");
});

test.each(["operator.kubun.dev/db-1.0", "example.com/counters"])(
  "a renamed operator names the finalizer %s, and its remedy works",
  async (finalizer) => {
    await addCounter([finalizer], undefined, "db-1.0");
    await cluster.in(counters).create({ metadata: { name: "b" }, spec: { step: 1 } });
    const client = cluster.client.named("db-1.1");
    const end = new AbortController();
    const running = operate(client, finalizing, end.signal);
    await cluster.waitFor(counters, "b", ({ metadata }) => metadata.finalizers?.length === 1);
    await cluster.in(counters).delete("a");
    await eventually(async () => {
      await cluster.clock.advance(1000);
      expect(log).toContain(`held by the finalizer ${finalizer};`);
    });
    end.abort();
    await running;
    void operate(client, { ...finalizing, finalizer });
    await cluster.in(counters).delete("b");
    for (const name of ["a", "b"]) await cluster.waitForDeletion(counters, name);
  },
);

test("the newest owner takes over a dependent, with a warning", async () => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  await addCounter();
  void operate(cluster.client, {
    of: counters,
    owns: [configMaps],
    async reconcile(owner, { client, all }) {
      if (all.list().some(({ spec }) => spec.step > owner.spec.step)) return;
      await client.apply(configMaps, { metadata: { name: "live" } }, { owner });
    },
  });
  await cluster.waitFor(configMaps, "live", () => true);
  await cluster.in(counters).create({ metadata: { name: "b" }, spec: { step: 2 } });
  await cluster.waitFor(
    configMaps,
    "live",
    ({ metadata }) => metadata.ownerReferences?.map(({ name }) => name).join() === "b",
  );
  expect(warn.mock.calls.join()).toContain("already owned by the Counter a, and is handed over");
});

test("of two owners that keep applying a dependent, the first keeps it", async () => {
  using _ = spyOn(console, "warn").mockImplementation(() => {});
  await addCounter();
  void operate(cluster.client, {
    of: counters,
    owns: [configMaps],
    async reconcile(owner, { client }) {
      const data = { by: owner.metadata.name };
      await client.apply(configMaps, { metadata: { name: "shared" }, data }, { owner });
    },
  });
  await cluster.waitFor(configMaps, "shared", () => true);
  await cluster.in(counters).create({ metadata: { name: "b" }, spec: { step: 1 } });
  await expectLog(/already owned by the Counter a, which has taken it back/);
  const settled = await cluster.in(configMaps).get("shared");
  await cluster.clock.advance(100_000);
  await cluster.in(counters).delete("b");
  await cluster.clock.advance(1000);
  expect(await cluster.in(configMaps).get("shared")).toEqual(settled);
  expect(settled.data).toEqual({ by: "a" });
});

test("edits of its owners can hand a dependent back and forth", async () => {
  using _ = spyOn(console, "warn").mockImplementation(() => {});
  await addCounter();
  await cluster.in(counters).create({ metadata: { name: "b" }, spec: { step: 0 } });
  void operate(cluster.client, {
    of: counters,
    owns: [configMaps],
    watches: [{ of: counters, wakes: (_, all) => all.list() }],
    async reconcile(owner, { client, all }) {
      if (all.list().some(({ spec }) => spec.step > owner.spec.step)) return;
      await client.apply(configMaps, { metadata: { name: "live" } }, { owner });
    },
  });
  for (const step of [0, 2, 0, 2, 0, 2]) {
    await cluster.in(counters).patch("b", { spec: { step } });
    await cluster.waitFor(
      configMaps,
      "live",
      ({ metadata }) => metadata.ownerReferences?.[0]?.name === (step === 0 ? "a" : "b"),
    );
  }
});

test("without a status subresource, waitFor ignores observedGeneration, with a warning", async () => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  await addCounter([], {});
  const counter = await cluster.in(counters).get("a");
  const conditions = [statusCondition(counter, { type: "Ready", status: "True", reason: "Done" })];
  await cluster.in(counters).patch("a", { status: { conditions } });
  await cluster.waitFor(counters, "a", "Ready");
  expect(warn.mock.calls.join()).toContain("a Counter has no status subresource");
});
