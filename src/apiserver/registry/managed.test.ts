// Field management for writes that have side effects on other fields.
import { afterAll, afterEach, expect, setSystemTime, test } from "bun:test";
import type { ManagedFieldsEntry } from "../../api/gen/meta/v1.ts";
import { startApiServer } from "../../testing/api-server.ts";

const s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
afterAll(() => s[Symbol.asyncDispose]());

const CORE = "/api/v1/namespaces/default";
const managersAt = async (path: string): Promise<ManagedFieldsEntry[]> =>
  (await s.call("GET", path)).body.metadata.managedFields;

afterEach(() => setSystemTime());

test("binding and eviction leave a pod's managers as they are, and the apiserver manages what a budget has spent", async () => {
  const [pod, budgets] = [
    `${CORE}/pods/p`,
    "/apis/policy/v1/namespaces/default/poddisruptionbudgets",
  ];
  const [labels, merge] = [{ a: "b" }, "application/merge-patch+json"];
  await s.call("POST", `${CORE}/pods`, {
    metadata: { name: "p", labels },
    spec: { containers: [{ name: "c", image: "c" }] },
  });
  const created = await managersAt(pod);
  expect(
    (
      await s.call("POST", `${pod}/binding`, {
        metadata: { annotations: { c: "d" } },
        target: { name: "n" },
      })
    ).code,
  ).toBe(201);
  expect(await managersAt(pod)).toEqual(created);

  await s.call("PATCH", `${pod}/status`, { status: { phase: "Running" } }, merge);
  const running = await managersAt(pod);
  await s.call("POST", `${budgets}?fieldManager=owner`, {
    metadata: { name: "b" },
    spec: { selector: { matchLabels: labels } },
  });
  await s.call(
    "PATCH",
    `${budgets}/b/status?fieldManager=owner`,
    { status: { observedGeneration: 1, disruptionsAllowed: 2 } },
    merge,
  );
  expect((await s.call("POST", `${pod}/eviction`, { metadata: { name: "p" } })).code).toBe(201);
  expect(await managersAt(pod)).toEqual(running);
  expect((await managersAt(`${budgets}/b`)).find((m) => m.manager !== "owner")).toMatchObject({
    manager: "kube-apiserver",
    fieldsV1: { "f:status": { "f:disruptedPods": { "f:p": {} }, "f:disruptionsAllowed": {} } },
  });
});

test("the writer of a Secret's stringData manages its data", async () => {
  await s.call("POST", `${CORE}/secrets`, {
    metadata: { name: "s" },
    data: { a: "eA==" },
    stringData: { a: "1", b: "2" },
  });
  const { body } = await s.call("GET", `${CORE}/secrets/s`);
  expect([body.data, body.stringData]).toEqual([{ a: "MQ==", b: "Mg==" }, undefined]);
  expect(body.metadata.managedFields[0].fieldsV1).toEqual({
    "f:data": { ".": {}, "f:a": {}, "f:b": {} },
    "f:type": {},
  });
});

test("reapplying a value that was stored in another form changes nothing", async () => {
  const quota = { apiVersion: "v1", kind: "ResourceQuota", spec: { hard: { cpu: "1000m" } } };
  const objects = {
    secrets: { apiVersion: "v1", kind: "Secret", stringData: { a: "1" } },
    resourcequotas: quota,
    serviceaccounts: { apiVersion: "v1", kind: "ServiceAccount", imagePullSecrets: [] },
  };
  const apply = async (resource: string, object: object, manager = "me") => {
    const path = `${CORE}/${resource}/applied?fieldManager=${manager}`;
    return (
      await s.call(
        "PATCH",
        path,
        { metadata: { name: "applied" }, ...object },
        "application/apply-patch+yaml",
      )
    ).body;
  };
  const applyAll = () =>
    Promise.all(Object.entries(objects).map(([resource, object]) => apply(resource, object)));
  await applyAll();
  // Add a later manager, which the first would overtake if its timestamp changed.
  await apply("resourcequotas", { ...quota, spec: { hard: { pods: "1" } } }, "other");
  const first = await applyAll();
  expect(first[0].metadata.managedFields[0].fieldsV1).toEqual({ "f:stringData": { "f:a": {} } });
  // The times in managedFields have a resolution of one second.
  setSystemTime(Date.now() + 1000);
  expect(await applyAll()).toEqual(first);
  const changed = await apply("resourcequotas", { ...quota, spec: { hard: { cpu: "2" } } });
  expect(changed.spec.hard).toEqual({ cpu: "2", pods: "1" });
});

const APPLY = "application/apply-patch+yaml";

test("Events have managers, and the creator of a DaemonSet manages its template generation", async () => {
  const event = await s.call("POST", `${CORE}/events?fieldManager=m`, {
    metadata: { name: "e" },
    reason: "Tested",
  });
  expect(event.body.metadata.managedFields).toMatchObject([
    { manager: "m", fieldsV1: { "f:reason": {} } },
  ]);
  const template = {
    metadata: { labels: { a: "b" } },
    spec: { containers: [{ name: "c", image: "c" }] },
  };
  const spec = { selector: { matchLabels: { a: "b" } }, template };
  const { metadata } = (
    await s.call("POST", "/apis/apps/v1/namespaces/default/daemonsets", {
      metadata: { name: "d" },
      spec,
    })
  ).body;
  expect(metadata.annotations).toEqual({ "deprecated.daemonset.template.generation": "1" });
  expect(metadata.managedFields[0].fieldsV1["f:metadata"]["f:annotations"]).toContainKey(
    "f:deprecated.daemonset.template.generation",
  );
});

test.each([
  ["upstream", "a\\u003cb"],
  ["older", "a<b"],
])(
  "a manager keeps an element whose key has a character that Go escapes, as %s versions spell it",
  async (name, key) => {
    const account = (secret: string) => ({
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name },
      secrets: [{ name: secret }],
    });
    const fieldsV1 = { "f:secrets": { [`k:{"name":"${key}"}`]: {} } };
    const managedFields = [
      { manager: "m", operation: "Apply", apiVersion: "v1", fieldsType: "FieldsV1", fieldsV1 },
    ];
    const path = `${CORE}/serviceaccounts/${name}`;
    await s.call("POST", `${CORE}/serviceaccounts`, account("a<b"));
    await s.call("PUT", path, { ...account("a<b"), metadata: { name, managedFields } });
    expect(
      (await s.call("PATCH", `${path}?fieldManager=m`, account("c"), APPLY)).body.secrets,
    ).toEqual([{ name: "c" }]);
  },
);

test("kubectl's server-side apply rewrites the last applied configuration as Go would", async () => {
  const key = "kubectl.kubernetes.io/last-applied-configuration";
  await s.call("POST", `${CORE}/configmaps`, {
    metadata: { name: "c", annotations: { [key]: "{}" } },
  });
  const applied = {
    kind: "ConfigMap",
    apiVersion: "v1",
    metadata: { name: "c" },
    data: { a: "<" },
  };
  const { metadata } = (
    await s.call("PATCH", `${CORE}/configmaps/c?fieldManager=kubectl`, applied, APPLY)
  ).body;
  expect(metadata.annotations[key]).toBe(
    '{"apiVersion":"v1","data":{"a":"\\u003c"},"kind":"ConfigMap","metadata":{"name":"c"}}\n',
  );
});

test("an empty managedFields list resets the managers, and an absent one keeps them", async () => {
  const metadata = { name: "reset" };
  const path = `${CORE}/configmaps/reset`;
  await s.call("POST", `${CORE}/configmaps`, { metadata, data: { a: "b" } });
  await s.call("PUT", path, { metadata, data: { a: "b" } });
  expect(await managersAt(path)).toHaveLength(1);
  await s.call("PUT", path, { metadata: { ...metadata, managedFields: [] }, data: { a: "c" } });
  expect(await managersAt(path)).toBeUndefined();
});

test.each([
  ['k: { "uid": "a", "name": "b" }', { 'k:{"name":"b","uid":"a"}': {} }],
  ["v: 1.0", { "v:1": {} }],
  ["x:unknown", {}],
  ['k:{"uid":"a"}{}', undefined],
  ["v:a", undefined],
  ["uid", undefined],
])("the path element %s in a client's managedFields is read as %j", async (element, expected) => {
  const entry = {
    operation: "Update",
    apiVersion: "v1",
    fieldsType: "FieldsV1",
    fieldsV1: { "f:list": { [element]: {} } },
  };
  const { body } = await s.call("POST", `${CORE}/configmaps?dryRun=All`, {
    metadata: { name: "spelling", managedFields: [entry] },
  });
  expect(body.metadata.managedFields?.[0].fieldsV1["f:list"]).toEqual(expected);
});
