import { afterAll, beforeAll, expect, test } from "bun:test";
import type { TestApiServer } from "../../../testing/api-server.ts";
import { fetchFrom, startPageCluster } from "../../testing/page-client.ts";
import { backend } from "../model/backend.ts";
import type { Kind } from "../model/kind.ts";
import { LAST_APPLIED } from "../model/overlay.ts";
import { type CreateResult, createAll } from "./create.ts";
import { discover } from "./discover.ts";
import { EditError, reviewEdit, yamlOf } from "./edit.ts";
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
