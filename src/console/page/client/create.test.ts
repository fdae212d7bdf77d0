import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import type { TestApiServer } from "../../../testing/api-server.ts";
import { fetchFrom, startPageCluster } from "../../testing/page-client.ts";
import { backend } from "../model/backend.ts";
import type { Kind } from "../model/kind.ts";
import { LAST_APPLIED } from "../model/overlay.ts";
import { ApiError } from "./api.ts";
import { type CreateResult, createAll } from "./create.ts";
import { discover } from "./discover.ts";
import { EditError, reviewEdit, yamlOf } from "./edit.ts";
import { documentOf } from "./openapi.ts";
import { patch } from "./write.ts";

const CORE = "/api/v1/namespaces/default";
const MERGE = "application/merge-patch+json";

let s: TestApiServer;
let kinds: Kind[];
beforeAll(async () => {
  s = await startPageCluster();
  kinds = await discover();
  await s.call("POST", `${CORE}/serviceaccounts`, { metadata: { name: "default" } });
});
afterAll(() => s[Symbol.asyncDispose]());

const progress = { signal: new AbortController().signal, onProgress() {} };
const check = (text: string, namespace = "default") =>
  createAll(text, { kinds, namespace, ...progress });
const linesOf = (problems: CreateResult["problems"] = []): string[] =>
  problems.map(({ line, message }) => `${line}: ${message}`);
async function apply(text: string): Promise<void> {
  const first = await check(text);
  const { problems, interruption } = (await first.review?.confirm(progress)) ?? first;
  expect([linesOf(problems), interruption]).toEqual([[], undefined]);
}
const read = async (path: string) => (await s.call("GET", path)).body;
const v1 = (kind: string, name: string, rest = ""): string =>
  `apiVersion: v1\nkind: ${kind}\nmetadata: {name: ${name}}\n${rest}\n`;
const kindNamed = (name: string): Kind => kinds.find(({ kind }) => kind === name)!;

/** The container's last line is the tenth. */
const deployment = (name: string, line = ""): string => `apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}}
spec:
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a}}
    spec:
      containers: [{name: first, image: a}, {name: second, image: a,
        ${line}}]
`;

const SECOND = "10: spec.template.spec.containers[1].";
test.each([
  ["resources: {limits: {memory: 512MB}}", "memory: 512MB is not a quantity; write 512Mi"],
  ["resources: {limits: {cpu: 2 cores}}", "cpu: 2 cores is not a quantity; write 2"],
  ["resources: {limits: {cpu: lots}}", "cpu: lots is not a quantity; write a quantity such as"],
  ["env: [{name: A}, {name: B, value: 5}]", 'env[1].value: must be a string; write "5"'],
  ["env: [{name: A, value: yes}]", 'env[0].value: must be a string; write "yes"'],
  ["env: [{name: A, value: 1.10}]", 'env[0].value: must be a string; write "1.10"'],
  ["env: {A: b}", 'env: must be a list; write a "- "'],
  ['ports: [{containerPort: "8080"}]', "must be a whole number; write 8080 without quotes"],
  ["ports: [{containerPort: 99999999999}]", "is too large; write a number up to 2147483647"],
  ["command: [sleep, 60]", 'command[1]: must be a string; write "60"'],
  ["command: sleep", 'command: must be a list; write ["sleep"]'],
  ["args: --port 80", 'args: must be a list; write ["--port", "80"]'],
  ['livenessProbe: {httpGet: {port: "80"}}', "port: is read as a name; write 80 without quotes"],
  ['stdin: "true"', "stdin: must be a boolean; write true without quotes"],
  ["resources: [a]", "resources: must be a map"],
  ["livenessProbe: {httpGet: {port: 1.5}}", "port: write a whole number or a string"],
])("%s is marked at its line, in a new object, over one, and in the editor", async (line, hint) => {
  await apply(deployment("old"));
  const base = yamlOf(await read("/apis/apps/v1/namespaces/default/deployments/old"));
  const inEditor = await reviewEdit(kindNamed("Deployment"), base, deployment("old", line)).catch(
    (error) => error instanceof EditError && error,
  );
  for (const result of [
    await check(deployment("new", line)),
    await check(deployment("old", line)),
    inEditor as EditError,
  ]) {
    const [only, ...more] = linesOf(result.problems);
    expect(only).toStartWith(SECOND);
    expect(only).toContain(hint);
    expect(more).toEqual([]);
  }
});

test.each([
  ["ConfigMap", "data:\n  a: b\n  a.b: 5", '6: data.a.b: must be a string; write "5"'],
  ["Secret", "data:\n  a: YQ==\n  b: hunter2", "6: data.b: must be base64; encode it"],
  [
    "Secret",
    "stringData:\n  a: b\n  pin: 1234",
    '6: stringData.pin: must be a string; write "1234"',
  ],
  ["ConfigMap", "dta: {}", '4: unknown field "dta"'],
])("a %s with %p is marked, whether or not it exists", async (kind, rest, problem) => {
  await apply(v1(kind, "old"));
  for (const name of ["new", "old"])
    expect(linesOf((await check(v1(kind, name, rest))).problems)).toEqual([
      expect.stringContaining(problem),
    ]);
});

const pod = "spec: {containers: [{name: c, image: a}]}";
const job = `{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}}}`;
test.each([
  [
    "a fixed nodePort",
    v1("Service", "np", "spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}"),
  ],
  ["an allocated nodePort", v1("Service", "lb", "spec: {type: LoadBalancer, ports: [{port: 80}]}")],
  ["a variable that is set twice", deployment("twice", "env: [{name: A}, {name: A, value: b}]")],
  [
    "a namespace on an object that has none",
    "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: r, namespace: a}}",
  ],
  ["empty values", v1("ConfigMap", 'empty, namespace: "", labels: {}', "data: {}")],
  [
    "claim templates",
    `${deployment("set").replace("Deployment", "StatefulSet")}  volumeClaimTemplates:
  - {metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1024Mi}}}}`,
  ],
  [
    "a pod's own tolerations and mounts",
    v1(
      "Pod",
      "own",
      `spec: {tolerations: [{key: a}], volumes: [{name: v, emptyDir: {}}],
  containers: [{name: c, image: a, volumeMounts: [{name: v, mountPath: /v}]}]}`,
    ),
  ],
  ["a Job, whose selector is generated", job],
  ["a pod, to which admission adds", v1("Pod", "p", pod)],
  ["an identical copy of an object", `${v1("ConfigMap", "dup")}---\n${v1("ConfigMap", "dup")}`],
  [
    "nulls",
    v1(
      "Service",
      "nulls",
      "spec: {clusterIP: null, selector: null, ports: [{port: 1}]}\nstatus: {}",
    ),
  ],
  [
    "the server's fields of another cluster",
    `{apiVersion: v1, kind: ConfigMap, metadata: {name: exported, uid: x, resourceVersion: "999", managedFields: [{manager: m}]}}`,
  ],
  [
    "a stream of JSON",
    ["j1", "j2"]
      .map((name) => JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name } }))
      .join("\n"),
  ],
  [
    "an anchor across the items of a List",
    "apiVersion: v1\nkind: ConfigMapList\nitems:\n- {metadata: {name: l1}, data: &d {a: b}}\n- {metadata: {name: l2}, data: *d}",
  ],
])("a text with %s is stored, and needs no review the second time", async (_, text) => {
  await apply(text);
  const { problems, review, stored } = await check(text);
  expect([linesOf(problems), review]).toEqual([[], undefined]);
  expect(stored).not.toBeEmpty();
});

test("a pod keeps the resources that a LimitRange gave it", async () => {
  await apply(`${v1("Namespace", "limited")}---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: limited}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: l, namespace: limited}, spec: {limits: [{type: Container, default: {cpu: 1}}]}}`);
  for (const _ of [1, 2])
    expect((await check(v1("Pod", "p", pod), "limited")).stored).toHaveLength(1);
  const { spec } = await read("/api/v1/namespaces/limited/pods/p");
  expect(spec.containers[0].resources.limits).toEqual({ cpu: "1" });
});

test("what controllers have set stays, and a program's field is named", async () => {
  const path = "/apis/apps/v1/namespaces/default/deployments/kept";
  await apply(deployment("kept"));
  const restarted = { metadata: { annotations: { restartedAt: "now" } } };
  for (const [target, change] of [
    ["/scale?fieldManager=kube-controller-manager", { spec: { replicas: 7 } }],
    ["?fieldManager=kubectl-rollout", { spec: { template: restarted } }],
    ["?fieldManager=tuner", { metadata: { finalizers: ["a.b/c"] }, spec: { minReadySeconds: 3 } }],
    ["?fieldManager=kubectl-patch", { spec: { paused: true } }],
  ] as const)
    await s.call("PATCH", path + target, change, MERGE);
  const { review } = await check(deployment("kept"));
  expect(linesOf(review?.cautions)).toEqual([
    expect.stringContaining("spec.minReadySeconds is not in the text, but stays, because tuner"),
  ]);
  await review!.confirm(progress);
  const { metadata, spec } = await read(path);
  expect(metadata.finalizers).toEqual(["a.b/c"]);
  expect(spec).toMatchObject({ replicas: 7, minReadySeconds: 3, template: restarted });
  expect(spec.paused).toBeUndefined();
});

test("a CRD's new field is stored with it, and its object keeps a status and loses a default's override", async () => {
  const text = (field: string, spec: string) => `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boxes.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: boxes, kind: Box}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {
    status: {type: string}, spec: {type: object, properties: {size: {type: integer, default: 1}, ${field}}}}}}}
---
{apiVersion: example.com/v1, kind: Box, metadata: {name: b}, spec: {${spec}}}`;
  const path = "/apis/example.com/v1/boxes/b";
  await apply(text("", "size: 2"));
  await s.call("PATCH", `${path}?fieldManager=operator`, { status: "full" }, MERGE);
  expect(linesOf((await check(text("", 'size: "3"'))).problems)).toEqual([
    "12: spec.size: must be a whole number; write 3 without quotes",
  ]);
  await apply(text("color: {type: string}", "color: red"));
  expect(await read(path)).toMatchObject({ spec: { size: 1, color: "red" }, status: "full" });
});

test("a program that created the object loses the fields that the text drops", async () => {
  const data = { a: "1", b: "2" };
  await s.call("POST", `${CORE}/configmaps?fieldManager=script`, {
    metadata: { name: "made" },
    data,
  });
  await apply(v1("ConfigMap", "made", "data: {a: x}"));
  expect((await read(`${CORE}/configmaps/made`)).data).toEqual({ a: "x" });
});

test("a finalizer and a label go with the text that had them", async () => {
  await apply(v1("ConfigMap", "held, finalizers: [a.b/c], labels: {a: b}"));
  await apply(v1("ConfigMap", "held"));
  const { finalizers, labels } = (await read(`${CORE}/configmaps/held`)).metadata;
  expect([finalizers, labels]).toEqual([undefined, undefined]);
});

test.each([
  [v1("Secret", "c1", "data: {user: root}"), "4: data.user is read as base64"],
  [v1("ConfigMap", "c2", "data: {a: b}\ndata: {a: c}"), '5: the key "data" is repeated'],
  [
    v1("ConfigMap", "c3, namespace: kube-public"),
    "3: this object goes to the namespace kube-public",
  ],
])("the new object %p waits for a confirmation", async (text, caution) => {
  const { stored, review } = await check(text);
  expect([stored, linesOf(review?.cautions)]).toEqual([[], [expect.stringContaining(caution)]]);
  expect((await review!.confirm(progress)).stored).toHaveLength(1);
});

test("an object that appears after the review is not overwritten", async () => {
  const { review } = await check(v1("ConfigMap", "late, namespace: kube-public", "data: {a: b}"));
  const path = "/api/v1/namespaces/kube-public/configmaps";
  await s.call("POST", path, { metadata: { name: "late" } });
  expect(linesOf((await review!.confirm(progress)).problems)).toEqual([
    expect.stringContaining("Apply again to review"),
  ]);
  expect((await read(`${path}/late`)).data).toBeUndefined();
});

test("a misspelled namespace stores nothing of the text", async () => {
  const { problems } = await check(
    `${v1("Namespace", "blog")}---\n${v1("ConfigMap", "a, namespace: blgo")}`,
  );
  expect(linesOf(problems)).toEqual(['7: namespaces "blgo" not found']);
  expect((await s.call("GET", "/api/v1/namespaces/blog")).code).toBe(404);
});

test("an object that the text has twice waits for a confirmation", async () => {
  const text = ["a", "b"].map((key) => v1("ConfigMap", "two", `data: {${key}: x}`)).join("---\n");
  expect(linesOf((await check(text)).review?.cautions)).toEqual([
    expect.stringContaining("3: ConfigMap two in default is repeated at line 8"),
  ]);
});

test("an invalid object in a new namespace stores nothing of the text", async () => {
  const service = v1("Service", "s, namespace: q", "spec: {ports: [{port: 99999}]}");
  const { problems } = await check(`${v1("Namespace", "q")}---\n${service}`);
  expect(linesOf(problems)[0]).toStartWith("9: spec.ports[0].port");
  expect((await s.call("GET", "/api/v1/namespaces/q")).code).toBe(404);
});

test("kubectl's record of the last apply follows the text, if that differs", async () => {
  const metadata = { name: "la", namespace: "default", annotations: {} };
  const first = { apiVersion: "v1", data: { a: "x" }, kind: "ConfigMap", metadata };
  const annotations = { [LAST_APPLIED]: `${JSON.stringify(first)}\n` };
  await s.call("POST", `${CORE}/configmaps`, { ...first, metadata: { name: "la", annotations } });
  expect((await check(v1("ConfigMap", "la", "data: {a: x}"))).review).toBeUndefined();
  await apply(v1("ConfigMap", "la", "data: {a: x, debug: z}"));
  const record = (await read(`${CORE}/configmaps/la`)).metadata.annotations[LAST_APPLIED];
  expect(JSON.parse(record)).toEqual({ ...first, data: { a: "x", debug: "z" } });
});

test("a node port moves from one Service to another", async () => {
  const service = (name: string, nodePort: number) =>
    v1("Service", name, `spec: {type: NodePort, ports: [{port: 80, nodePort: ${nodePort}}]}`);
  await apply(service("from", 30_001));
  await apply(`${service("from", 30_002)}---\n${service("to", 30_001)}`);
  expect((await read(`${CORE}/services/to`)).spec.ports[0].nodePort).toBe(30_001);
});

test.each([
  ["create", 1],
  ["get, create, patch", 2],
])("the verbs %s are enough to store a text %d times", async (verbs, times) => {
  const name = `user${times}`;
  const rbac = `apiVersion: rbac.authorization.k8s.io/v1, metadata: {name: ${name}}`;
  await apply(`{${rbac}, kind: Role, rules: [{apiGroups: [""], resources: [secrets], verbs: [${verbs}]}]}
---
{${rbac}, kind: RoleBinding, roleRef: {kind: Role, name: ${name}}, subjects: [{kind: User, name: ${name}}]}`);
  backend.fetch = fetchFrom(s, name);
  try {
    for (let i = 1; i <= times; i++) await apply(v1("Secret", name, `stringData: {a: "${i}"}`));
  } finally {
    backend.fetch = fetchFrom(s);
  }
  expect(atob((await read(`${CORE}/secrets/${name}`)).data.a)).toBe(String(times));
});

test("the editor changes a Secret's value as text, and keeps the others byte for byte", async () => {
  const data = { binary: "/wA=", marked: "77u/YQ0K", user: btoa("root"), gone: "YQ==" };
  const { body } = await s.call("POST", `${CORE}/secrets`, { metadata: { name: "login" }, data });
  const base = yamlOf(body, true);
  const text = base.replace("user: root", "user: admin").replace("  gone: a\n", "");
  await (await reviewEdit(kindNamed("Secret"), base, text)).apply();
  const { gone, ...rest } = data;
  expect((await read(`${CORE}/secrets/login`)).data).toEqual({ ...rest, user: btoa("admin") });
});

test("an action does not change a new object of the same name", async () => {
  const path = `${CORE}/configmaps/reborn`;
  const create = () => s.call("POST", `${CORE}/configmaps`, { metadata: { name: "reborn" } });
  const { body: reviewed } = await create();
  await s.call("DELETE", path);
  await create();
  const change = patch(path, { type: "merge", body: { data: { a: "b" } } }, { reviewed });
  expect(await change.catch(String)).toContain("was replaced");
  expect((await read(path)).data).toBeUndefined();
});

const documents = (...texts: string[]): string => texts.join("\n---\n");
const namesOf = ({ stored }: CreateResult): string[] => stored.map(({ name }) => name);

/** Answers the requests that match "METHOD PATH" with an error, until it is disposed. */
function failing(pattern: RegExp, status: number, body: object = { message: "refused" }) {
  const { fetch } = backend;
  return spyOn(backend, "fetch").mockImplementation(async (path, init) =>
    pattern.test(`${init.method} ${path}`) ? Response.json(body, { status }) : fetch(path, init),
  );
}

test.each([
  ["# Nothing.", "1: there is no object to create"],
  ["text", "1: expected an object with apiVersion and kind"],
  [documents(v1("ConfigMap", "never"), "text"), "7: expected an object with apiVersion and kind"],
  ["kind: ConfigMap", "1: apiVersion and kind must be set"],
  ["apiVersion: v1", "1: apiVersion and kind must be set"],
  [v1("Gadget", "g"), "2: the cluster has no kind Gadget in v1"],
])("the text %p is refused", async (text, problem) => {
  const { stored, problems, review } = await check(text);
  expect([stored, linesOf(problems), review]).toEqual([[], [problem], undefined]);
});

test("the review has the new objects and the diffs, but not what stays the same", async () => {
  await apply(documents(v1("ConfigMap", "same"), v1("ConfigMap", "changed", "data: {a: old}")));
  const generated = "{apiVersion: v1, kind: ConfigMap, metadata: {generateName: run-}}";
  const { stored, review } = await check(
    documents(
      v1("ConfigMap", "same"),
      v1("ConfigMap", "changed", "data: {a: new}"),
      v1("Namespace", "reviewed"),
      v1("ConfigMap", "same, namespace: reviewed"),
      generated,
      generated,
    ),
  );
  const diff = {
    before: expect.stringContaining("a: old"),
    after: expect.stringContaining("a: new"),
  };
  expect([stored, review?.cautions]).toEqual([[], []]);
  expect(review!.changes).toEqual([
    { title: "ConfigMap changed in default", diff },
    { title: "Namespace reviewed" },
    { title: "ConfigMap same in reviewed" },
    { title: "ConfigMap run-… in default" },
    { title: "ConfigMap run-… in default" },
  ]);
  const run = expect.stringMatching(/^run-\w+$/);
  const result = await review!.confirm(progress);
  expect(namesOf(result)).toEqual(["same", "changed", "reviewed", "same", run, run]);
});

test("only a Namespace of that name spares the caution about another namespace", async () => {
  const { review } = await check(
    documents(v1("Namespace", "unrelated"), v1("ConfigMap", "kube-public, namespace: kube-public")),
  );
  expect(linesOf(review?.cautions)).toEqual([expect.stringContaining("namespace kube-public")]);
});

test.each([
  ["stringData: {a: new}", "a: old", "a: new"],
  ["data: {a: bmV3}", "a: b2xk", "a: bmV3"],
])("the diff of a Secret with %p has the values in that form", async (rest, before, after) => {
  await apply(v1("Secret", "diffed", "stringData: {a: old}"));
  expect((await check(v1("Secret", "diffed", rest))).review?.changes[0]?.diff).toEqual({
    before: expect.stringContaining(before),
    after: expect.stringContaining(after),
  });
});

test("the diff shows what the server makes of the text", async () => {
  await apply(deployment("rounded"));
  const { review } = await check(deployment("rounded", "resources: {limits: {cpu: 0.5}}"));
  expect(review?.changes[0]?.diff?.after).toContain("cpu: 500m");
});

test("a kind that the page does not know yet is discovered before the check", async () => {
  const known = kinds.filter(({ kind }) => kind !== "Secret");
  const text = documents(v1("ConfigMap", "known"), v1("Secret", "discovered"));
  const result = await createAll(text, { kinds: known, namespace: "default", ...progress });
  expect(namesOf(result)).toEqual(["known", "discovered"]);
});

test("an object is sent in the version of its text", async () => {
  await apply(`{apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, metadata: {name: h},
    spec: {maxReplicas: 2, targetCPUUtilizationPercentage: 50, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}`);
  const { spec } = await read("/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/h");
  expect(spec.metrics[0].resource.target.averageUtilization).toBe(50);
});

test.each([
  ["Checking 1 of 2 …", 1, []],
  ["Sending 1 of 2 …", 3, ["stop1"]],
])("Cancel at %p finishes that object, and sends no other", async (last, count, names) => {
  const cancel = new AbortController();
  const seen: string[] = [];
  const result = await createAll(documents(v1("ConfigMap", "stop1"), v1("ConfigMap", "stop2")), {
    kinds,
    namespace: "default",
    signal: cancel.signal,
    onProgress(text) {
      seen.push(text);
      if (text === last) cancel.abort();
    },
  });
  expect(seen).toEqual(
    ["Checking 1 of 2 …", "Checking 2 of 2 …", "Sending 1 of 2 …"].slice(0, count),
  );
  expect([namesOf(result), result.review]).toEqual([names, undefined]);
  expect(result.interruption).toBe(`Stopped. Stored ${names.length} of 2 objects.`);
  expect((await s.call("GET", `${CORE}/configmaps/stop2`)).code).toBe(404);
});

test.each([
  ["reading", /^GET .*secrets/, 0],
  ["checking", /secrets.*dryRun/, 0],
  ["sending", /secrets.*Strict&pretty/, 1],
])("an outage while %s stops Apply, and blames no line", async (name, pattern, count) => {
  using _ = failing(pattern, 503);
  const { stored, problems, interruption } = await check(
    documents(v1("ConfigMap", name), v1("Secret", name), v1("ConfigMap", "after-outage")),
  );
  expect([stored.length, problems]).toEqual([count, []]);
  expect(interruption).toBe(`Stopped at Secret ${name}: refused. Stored ${count} of 3 objects.`);
});

const serviceAt = (name: string, port = 80) =>
  v1("Service", name, `spec: {ports: [{port: ${port}}]}`);
const ALLOCATED = "provided port is already allocated";

test.each<[string, string, number, string, boolean]>([
  ["a new ServiceAccount", v1("ServiceAccount", "needed"), 403, "forbidden", true],
  ["an unchanged object", serviceAt("steady"), 403, "forbidden", false],
  ["a new object", v1("ConfigMap", "unneeded"), 422, "invalid", false],
  ["a new object", v1("ConfigMap", "gone"), 404, 'namespaces "gone" not found', false],
  ["a changed Service", serviceAt("steady", 81), 422, ALLOCATED, true],
  ["a changed Service", serviceAt("steady", 81), 422, "invalid", false],
  ["an unchanged Service", serviceAt("steady"), 422, ALLOCATED, false],
  ["a new Service", serviceAt("fresh"), 422, ALLOCATED, false],
  ["another changed object", v1("ConfigMap", "steady", "data: {a: b}"), 422, ALLOCATED, false],
])("whether %s may end a later refusal (%#)", async (_, earlier, status, message, mayEnd) => {
  await apply(documents(serviceAt("steady"), v1("ConfigMap", "steady")));
  using _failure = failing(/secrets.*dryRun/, status, { message });
  const { problems } = await check(
    documents(v1("Namespace", "default"), earlier, v1("Secret", "dependent")),
  );
  expect(problems.map((problem) => problem.message)).toEqual(mayEnd ? [] : [message]);
});

test("an object cannot rely on one that comes after it", async () => {
  const text = documents(v1("ConfigMap", "early, namespace: later"), v1("Namespace", "later"));
  const { stored, problems } = await check(text);
  expect([stored, linesOf(problems)]).toEqual([[], ['2: namespaces "later" not found']]);
});

test.each<[string, number, string, object[], boolean]>([
  ["invalid", 422, "invalid", [{}, { field: "type" }], false],
  ["forbidden", 403, "forbidden", [{ field: "type" }], true],
  ["policy", 422, "denied by a policy", [{}], true],
  ["allocated", 422, ALLOCATED, [{ field: "type" }], true],
])(
  "only an invalid field in default keeps an object from a new namespace: %s",
  async (name, status, message, causes, isStored) => {
    using _ = failing(/default\/secrets/, status, { message, details: { causes } });
    const result = await check(
      documents(v1("Namespace", name), v1("Secret", `in-${name}, namespace: ${name}`)),
    );
    expect(namesOf(result)).toEqual(isStored ? [name, `in-${name}`] : []);
  },
);

test("a change after the review is kept from Apply, which goes on with the other objects", async () => {
  const text = (value: string) =>
    documents(
      ...["deleted", "edited", "untouched"].map((name) =>
        v1("ConfigMap", name, `data: {a: ${value}}`),
      ),
    );
  await apply(text("old"));
  const { review } = await check(text("new"));
  await s.call("DELETE", `${CORE}/configmaps/deleted`);
  await s.call("PATCH", `${CORE}/configmaps/edited`, { data: { a: "theirs" } }, MERGE);
  const result = await review!.confirm(progress);
  expect(namesOf(result)).toEqual(["untouched"]);
  expect(result.problems.map(({ message }) => message)).toEqual([
    'configmaps "deleted" not found any more. Apply again to create it.',
    "data.a: changed on the server since you reviewed it. Nothing was saved; review it again.",
  ]);
  expect((await read(`${CORE}/configmaps/edited`)).data).toEqual({ a: "theirs" });
});

test.each([
  ["a new object", "unsent", 404],
  ["an existing object", "sent", 403],
])("the refusal of %s gets no advice that does not apply", async (_, name, status) => {
  await apply(v1("ConfigMap", "sent"));
  using _failure = failing(/Strict&pretty/, status);
  expect(linesOf((await check(v1("ConfigMap", name))).problems)).toEqual(["2: refused"]);
});

test("a change during the check is in the review", async () => {
  await apply(v1("ConfigMap", "raced", "data: {a: old}"));
  const { fetch } = backend;
  using _ = spyOn(backend, "fetch").mockImplementationOnce(async (path, init) => {
    const response = await fetch(path, init);
    await s.call("PATCH", `${CORE}/configmaps/raced`, { data: { a: "theirs" } }, MERGE);
    return response;
  });
  const { review } = await check(v1("ConfigMap", "raced", "data: {a: new}"));
  expect(review?.changes[0]?.diff?.before).toContain("a: theirs");
  expect(namesOf(await review!.confirm(progress))).toEqual(["raced"]);
});

test("an object that is being deleted is stored, with what its deletion waits for", async () => {
  const text = v1("ConfigMap", "leaving, finalizers: [a.b/c]");
  const deletionOf = async () => (await check(text)).stored.map(({ deletion }) => deletion);
  expect(await deletionOf()).toEqual([undefined]);
  await s.call("DELETE", `${CORE}/configmaps/leaving`);
  expect(await deletionOf()).toEqual(["the finalizer a.b/c"]);
});

test("a record of the last apply that is not JSON is replaced by the text alone", async () => {
  const annotations = { [LAST_APPLIED]: "{", theirs: "a" };
  await s.call("POST", `${CORE}/configmaps`, { metadata: { name: "garbled", annotations } });
  await apply(v1("ConfigMap", "garbled, annotations: {own: a}"));
  const record = (await read(`${CORE}/configmaps/garbled`)).metadata.annotations[LAST_APPLIED];
  expect(JSON.parse(record)).toEqual({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "garbled", namespace: "default", annotations: { own: "a" } },
  });
});

test.each([
  [400, [], EditError, "must be a string"],
  [422, [], EditError, "must be a string"],
  [409, [{ field: "data.a", message: "changed" }], EditError, "data.a: changed"],
  [403, [], ApiError, "refused"],
  [500, [{}], ApiError, "refused"],
])("whether the editor blames the text for a %d", async (status, causes, type, message) => {
  using _ = failing(/^PUT/, status, { message: "refused", details: { causes } });
  const [base, text] = [
    v1("ConfigMap", "a, namespace: default"),
    v1("ConfigMap", "a", "data: {a: 1}"),
  ];
  const error = await reviewEdit(kindNamed("ConfigMap"), base, text).catch((caught) => caught);
  expect(error).toBeInstanceOf(type);
  expect(error.message).toContain(message);
});

test("the editor refuses a repeated key", async () => {
  const base = v1("ConfigMap", "a, namespace: default");
  const text = `${base}data: {a: b}\ndata: {a: c}`;
  const error = await reviewEdit(kindNamed("ConfigMap"), base, text).catch((caught) => caught);
  expect(linesOf(error.problems)).toEqual(['6: the key "data" is repeated']);
});

test("a schema is fetched once, and again only after a failure", async () => {
  const kind = { group: "coordination.k8s.io", version: "v1", kind: "Lease" };
  {
    using _ = failing(/openapi/, 503);
    expect(await documentOf(kind).catch(String)).toContain("refused");
  }
  const document = await documentOf(kind);
  expect(document.components?.schemas).toContainKey("io.k8s.api.coordination.v1.Lease");
  expect(await documentOf(kind)).toBe(document);
});

test("a text's own status is no conflict with the one that a controller writes", async () => {
  const path = "/apis/apps/v1/namespaces/default/deployments/busy";
  await apply(deployment("busy"));
  const base = yamlOf(await read(path));
  await s.call("PATCH", `${path}/status`, { status: { replicas: 2 } }, MERGE);
  const text = `${deployment("busy")}status: {replicas: 9}`;
  expect((await reviewEdit(kindNamed("Deployment"), base, text)).cautions).toEqual([]);
});
