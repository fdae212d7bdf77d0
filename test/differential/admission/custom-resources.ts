// CRDs through their life, and what conversion webhooks receive.
import { types } from "../../../src/apiserver/testing/raw-requests.ts";
import { admitting, type Body, type Handler } from "./hooks.ts";
import {
  addWebhooks,
  anySchema,
  CRDS,
  crd,
  crdVersion,
  define,
  everything,
  groupOf,
} from "./objects.ts";
import { dryRun, get, patch, post, put, remove, type Scenario, type Trial } from "./trial.ts";

const TABLE = { accept: "application/json;as=Table;g=meta.k8s.io;v=v1" };
const scale = { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };

const thing = (t: Trial, version: string, name: string, more?: object): Body => ({
  apiVersion: `${groupOf(t)}/${version}`,
  kind: "Thing",
  metadata: { name },
  ...more,
});
const things = (t: Trial, version = "v1"): string => t.path("things", `${groupOf(t)}/${version}`);

const conditionsOf = ({ status }: Body): object => ({
  ...status,
  conditions: Object.fromEntries(status.conditions.map((one: Body) => [one.type, one])),
});

/** Marks each object with the version that it was converted to. */
const converting: Handler = ({ apiVersion, kind, request }) => ({
  apiVersion,
  kind,
  response: {
    uid: request.uid,
    result: { status: "Success" },
    convertedObjects: request.objects.map((object: Body) => ({
      ...object,
      apiVersion: request.desiredAPIVersion,
      spec: { ...object.spec, version: request.desiredAPIVersion },
    })),
  },
});

const byWebhook = (clientConfig: object, reviewVersion = "v1"): object => ({
  strategy: "Webhook",
  webhook: { clientConfig, conversionReviewVersions: [reviewVersion] },
});

const conversion: Scenario = async (t) => {
  const received: Body[] = [];
  const clientConfig = t.hooks.add("unrecorded", (review, request) => {
    received.push({ ...review, query: new URL(request.url).search });
    return converting(review, request);
  });
  const subresources = { status: {}, scale };
  const versions = ["v1", "v2"].map((name) => crdVersion(name, { subresources }));
  await define(t, "Thing", { versions, conversion: byWebhook(clientConfig, "v1beta1") });
  const path = things(t, "v2");
  const spec = { replicas: 1 };
  const applied = thing(t, "v2", "b", { spec });
  const requests = {
    create: post(path, thing(t, "v2", "a", { spec })),
    "create in the storage version": post(things(t), thing(t, "v1", "b", { spec })),
    get: get(`${path}/b`),
    patch: patch(`${path}/a`, { spec: { a: 1 } }),
    status: patch(`${path}/a/status`, { status: { replicas: 1 } }),
    scale: patch(`${path}/a/scale`, { spec: { replicas: 2 } }),
    apply: patch(`${path}/b?fieldManager=me`, applied, types.apply),
    list: get(path),
    "storage version": get(things(t)),
    "dry run": dryRun(path, thing(t, "v2", "c")),
    delete: remove(`${path}/a`),
  };
  // The servers cache different conversions, so the calls cannot be paired.
  for (const [label, request] of Object.entries(requests)) {
    await t.step(label, request);
    if (label === "create") t.note("the first review", received[0]);
  }
  const shapeOf = ({ request, ...review }: Body): string =>
    JSON.stringify([review, Object.keys(request).sort(), request.desiredAPIVersion]);
  t.note("the forms of all reviews", [...new Set(received.map(shapeOf))].sort());
};

const deletion: Scenario = async (t) => {
  let isDown = false;
  const clientConfig = t.hooks.add("unrecorded", (review, request) =>
    isDown ? new Response("down", { status: 500 }) : converting(review, request),
  );
  await define(t, "Thing", {
    versions: [crdVersion("v2"), crdVersion("v1")],
    conversion: byWebhook(clientConfig),
  });
  const rules = [{ ...everything, operations: ["DELETE"], apiGroups: [groupOf(t)] }];
  const handler = admitting(() => ({ allowed: false }));
  await addWebhooks(t, "validating", { name: "keeper", handler, rules, matchConditions: [] });
  const held = { name: "held", finalizers: ["example.com/hold"] };
  await t.prepare(post(things(t), thing(t, "v1", "a")));
  await t.prepare(post(things(t), thing(t, "v1", "held", { metadata: held })));
  isDown = true;
  const definition = `${CRDS}/things.${groupOf(t)}`;
  await t.step("delete", remove(definition), { pick: ({ metadata }) => metadata.finalizers });
  await t.waitFor(get(`${things(t)}/held`), "deletionTimestamp");
  await t.waitFor(get(`${things(t)}/a`), "404 ");
  await t.step("status", get(definition), { pick: conditionsOf });
  await t.step("create", post(things(t), thing(t, "v1", "b")));
  await t.step("invalid create", post(things(t), thing(t, "v1", "B")));
  await t.step("apply", patch(`${things(t)}/b?fieldManager=a`, thing(t, "v1", "b"), types.apply));
  await t.step("discovery", get(`/apis/${groupOf(t)}/v1`), {
    pick: ({ resources }) => resources[0].verbs.toSorted().join(),
  });
  await t.step("release", patch(`${things(t)}/held`, { metadata: { finalizers: null } }));
  await t.waitFor(get(definition), "404 ");
};

/** Another finalizer keeps the CRD after its objects are gone. */
const lingering: Scenario = async (t) => {
  await define(t, "Thing");
  const definition = `${CRDS}/things.${groupOf(t)}`;
  await t.prepare(patch(definition, { metadata: { finalizers: ["example.com/hold"] } }));
  await t.prepare(remove(definition));
  await t.waitFor(get(definition), "InstanceDeletionCompleted");
  await t.step("create", dryRun(things(t), thing(t, "v1", "a")), { pick: () => null });
};

/** The objects of the first two kinds are stored where those of such a CRD would be. */
const overlap: Scenario = async (t) => {
  const annotations = { "api-approved.kubernetes.io": "unapproved" };
  await define(t, "Thing");
  await t.prepare(
    post("/apis/networking.k8s.io/v1/ingressclasses", {
      metadata: { name: "kept" },
      spec: { controller: "a.b/c" },
    }),
  );
  const kept = [
    ["apiregistration.k8s.io", "apiservices", "v1.apps"],
    ["apiextensions.k8s.io", "customresourcedefinitions", `things.${groupOf(t)}`],
    ["networking.k8s.io", "ingressclasses", "kept"],
  ];
  for (const [group, plural, object] of kept) {
    const name = `${plural}.${group}`;
    const versions = [crdVersion("v9", { storage: true })];
    const spec = { group, scope: "Cluster", names: { kind: "Other", plural }, versions };
    await t.prepare(post(CRDS, { metadata: { name, annotations }, spec }));
    await t.waitFor(get(`${CRDS}/${name}`), "InitialNamesAccepted");
    await t.prepare(remove(`${CRDS}/${name}`));
    await t.waitFor(get(`${CRDS}/${name}`), "404 ");
    await t.step(name, get(`/apis/${group}/v1/${plural}/${object}`), {
      pick: ({ metadata }) => [metadata.name, metadata.deletionTimestamp],
    });
  }
};

const naming: Scenario = async (t) => {
  const pathOf = (kind: string): string => `${CRDS}/${kind.toLowerCase()}s.${groupOf(t)}`;
  const kinds = ["A", "B", "C", "D"];
  const named = (kind: string): Body => {
    const body = crd(t, kind);
    body.spec.names.shortNames = ["same"];
    return body;
  };
  await Promise.all(kinds.map((kind) => t.prepare(post(CRDS, named(kind)))));
  for (const kind of kinds) await t.waitFor(get(pathOf(kind)), "NamesAccepted");
  const all = await Promise.all(kinds.map((kind) => t.prepare(get(pathOf(kind)))));
  t.note("owners of a name", all.filter(({ status }) => status.acceptedNames.shortNames).length);
  await t.prepare(post(CRDS, named("Late")));
  await t.waitFor(get(pathOf("Late")), "ShortNamesConflict");
  await t.step("conflict", get(pathOf("Late")), { pick: conditionsOf });
  await t.step("not served", get(`/apis/${groupOf(t)}/v1/lates`));
  for (const kind of kinds) await t.prepare(remove(pathOf(kind)));
  await t.waitFor(get(pathOf("Late")), "InitialNamesAccepted");
  await t.step("freed", get(pathOf("Late")), { pick: conditionsOf });
  for (const [kind, bundle] of Object.entries({ Blank: "\n", Broken: "broken" })) {
    const clientConfig = { ...t.hooks.add("unrecorded", converting), caBundle: btoa(bundle) };
    await t.prepare(post(CRDS, crd(t, kind, { conversion: byWebhook(clientConfig) })));
    await t.waitFor(get(pathOf(kind)), "InvalidCABundle");
    await t.step(`${kind} caBundle`, get(pathOf(kind)), { pick: conditionsOf });
  }
};

const unserved: Scenario = async (t) => {
  await define(t, "Thing", { versions: [crdVersion("v2"), crdVersion("v1", { served: false })] });
  const rules = [{ ...everything, apiGroups: [groupOf(t)], apiVersions: ["v1"] }];
  await addWebhooks(t, "validating", { name: "old", rules });
  await t.step("create", post(things(t, "v2"), thing(t, "v2", "a")));
  await t.step("group", get(`/apis/${groupOf(t)}`));
  await t.step("version", get(`/apis/${groupOf(t)}/v1`));
};

const tables: Scenario = async (t) => {
  const columnTypes = ["string", "integer", "number", "boolean", "date"];
  const additionalPrinterColumns = columnTypes.map((type) => ({
    name: type,
    type,
    jsonPath: ".value",
  }));
  const properties = { spec: { ...anySchema, properties: { size: { type: "integer" } } } };
  const version = crdVersion("v1", {
    additionalPrinterColumns,
    subresources: { scale },
    selectableFields: [{ jsonPath: ".spec.size" }],
    schema: { openAPIV3Schema: { ...anySchema, properties } },
    deprecated: true,
  });
  await define(t, "Thing", { versions: [version] });
  const times = ["", "null", "1", "2020-01-01", "2020-01-01T00:00:00", "2020-01-01T00:00:00+02:00"];
  const values = [...times, 1.5, -1.5, 1.5e-7, 1234567.5, 1e30, true, null, ["<"], { b: 1, a: [] }];
  for (const [i, value] of values.entries()) {
    await t.prepare(post(things(t), thing(t, "v1", `t${i}`, { value, spec: { size: i } })));
    await t.step(JSON.stringify(value), get(`${things(t)}/t${i}`, TABLE), {
      pick: ({ rows }) => JSON.stringify(rows[0].cells),
    });
  }
  const names = ({ items }: Body): unknown => items.map(({ metadata }: Body) => metadata.name);
  for (const selector of ["spec.size=1", "spec.size=", "spec.other=1", "metadata.namespace=a"])
    await t.step(selector, get(`${things(t)}?fieldSelector=${selector}`), { pick: names });
  const path = `${things(t)}/t0/scale`;
  await t.step("a Scale without replicas", get(path));
  await t.step("an empty patch of it", patch(path, {}));
  await t.step("negative replicas", patch(path, { spec: { replicas: -1 } }));
  await t.step("no replicas", put(path, { metadata: { name: "t0" } }));
  await t.step("the table of a Scale", get(path, TABLE), {
    pick: ({ columnDefinitions }) => columnDefinitions.map(({ name }: Body) => name),
  });
  await t.step("an unknown subresource", get(`${things(t)}/t0/status`));
};

const validation: Scenario = async (t) => {
  const subresources = { status: {}, scale: { ...scale, labelSelectorPath: ".status.pods.of" } };
  await define(t, "Thing", { versions: [crdVersion("v1", { subresources })] });
  const path = `${things(t)}/a`;
  await t.prepare(post(things(t), thing(t, "v1", "a")));
  for (const value of ["text", 3, [1], true]) {
    await t.step(`spec ${value}`, post(things(t), thing(t, "v1", "b", { spec: value })));
    await t.step(`status ${value}`, patch(`${path}/status`, { status: { pods: value } }));
  }
  await t.step("generateName", patch(path, { metadata: { generateName: "A_" } }));
  await t.step("generateName with a slash", patch(path, { metadata: { generateName: "a/" } }));
  // The error quotes the object, whose keys have another order upstream.
  await t.waitFor(patch(path, { kind: null }), "Object 'Kind' is missing");
};

export const customResourceScenarios: Readonly<Record<string, Scenario>> = {
  conversion,
  deletion,
  lingering,
  naming,
  unserved,
  tables,
  validation,
  overlap,
};
