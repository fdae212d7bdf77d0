// Which refusals count for every pod. Admission is scripted here, and real in new-pods.test.ts.
import { beforeEach, expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { builtin, endpointSlices, namespaces, pods } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { newPodProblems } from "./new-pods.ts";

const DENIED = 'admission webhook "guard.test" denied the request';
const DEAD = 'failed calling webhook "guard.test": connection refused';
const QUOTA = "exceeded quota: pods";

let api: MemoryApi;

const configurations = builtin("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration");
const setWebhook = (fields: object) =>
  api.patch({ ...configurations, name: "guard" }, "merge", {
    webhooks: [{ name: "guard.test", ...fields }],
  });
const onlyIf = (expression: string) => ({ matchConditions: [{ expression }] });

beforeEach(async () => {
  api = new MemoryApi();
  for (const name of ["default", "kube-public"])
    await api.create(namespaces, { metadata: { name, labels: { name } } });
  await api.create(configurations, { metadata: { name: "guard" } });
  await setWebhook({});
});

interface Write {
  verb: "create" | "patch";
  /** Such as "pods/binding". */
  path: string;
  namespace: string | undefined;
  labels: Record<string, string> | undefined;
}

/** @param stored what lists return, by resource */
async function verdicts(
  refusalOf: (write: Write) => string | false | undefined,
  stored: Record<string, object[]> = {},
): Promise<string[]> {
  async function write(verb: Write["verb"], target: Target, object: Partial<KubeObject>) {
    const path = [target.resource, target.subresource].filter(Boolean).join("/");
    const labels = object.metadata?.labels;
    const refusal = refusalOf({ verb, path, namespace: target.namespace, labels });
    if (refusal) throw new Error(refusal);
  }
  const transport = {
    get: (target: Target & { name: string }) => api.get(target),
    list: async (target: Target) =>
      [pods.resource, endpointSlices.resource].includes(target.resource)
        ? { items: stored[target.resource] ?? [] }
        : api.list(target),
    create: (target: Target, object: object) => write("create", target, object),
    patch: (target: Target, _: string, patch: object) => write("patch", target, patch),
  } as unknown as ApiTransport;
  const { problems, notTested } = await newPodProblems(transport, () => transport, "one");
  const texts = [...problems.map(({ message }) => message), ...notTested];
  return texts.map((text) => text.split(":")[0]!.replace("no new pod can be ", ""));
}

const objectIn = (namespace: string, fields: object = {}, status?: object) => ({
  metadata: { namespace, name: "web", ...fields },
  spec: { nodeName: "one" },
  status,
});
const UNTESTED = "whether new pods are admitted";
const WARNED = "admission in the namespace shop blocks or delays writes";

test.each([
  ["pods", DEAD, ["created"]],
  ["pods", DENIED, ["created"]],
  ["pods", QUOTA, [UNTESTED]],
  ["pods/binding", DEAD, ["bound to a node"]],
  ["pods/binding", 'cannot create resource "pods/binding"', ["bound to a node"]],
  ["pods/binding", 'pods "kubun-status" not found', []],
  ["pods/binding", DENIED, []],
  ["pods/binding", "etcd is busy", []],
  ["serviceaccounts/token", DEAD, ["given a service account token"]],
  ["serviceaccounts/token", DENIED, []],
  ["endpointslices", DENIED, ["added to a Service"]],
  ["endpointslices", QUOTA, []],
])("a sample of %s that gets %p gives %j", async (refused, refusal, expected) => {
  expect(await verdicts(({ path }) => path === refused && refusal)).toEqual(expected);
});

test.each(["default", "kube-public"])("a sample that %s admits is no problem", async (open) => {
  const admitted = (path: string) => path === "pods/binding" && 'pods "kubun-status" not found';
  expect(
    await verdicts(({ namespace, path }) => (namespace === open ? admitted(path) : DEAD)),
  ).toEqual([]);
});

test("a webhook's denial of a Binding counts once the scheduler has failed for a pod", async () => {
  const waiting = (reason: string) =>
    objectIn("shop", {}, { conditions: [{ type: "PodScheduled", reason }] });
  const beside = (...reasons: string[]) =>
    verdicts(({ path }) => path === "pods/binding" && DENIED, { pods: reasons.map(waiting) });
  expect(await beside("Unschedulable")).toEqual([]);
  expect(await beside("Unschedulable", "SchedulerError")).toEqual(["bound to a node"]);
});

test("a webhook that depends on the user counts only where the real sender was tried", async () => {
  await setWebhook(onlyIf("request.userInfo.username != 'a'"));
  expect(await verdicts(({ path }) => !path.includes("/") && DENIED)).toEqual([
    "added to a Service",
    UNTESTED,
  ]);
});

test("a webhook's denial counts unless it admits a copy of the newest pod of some namespace", async () => {
  const pod = (namespace: string, year: number, labels = {}) =>
    objectIn(namespace, { creationTimestamp: `${year}-01-01T00:00:00Z`, labels });
  const beside = (...stored: object[]) =>
    verdicts(({ path, labels }) => path === "pods" && (labels?.refusal ?? DENIED), {
      pods: stored,
    });
  const admitted = { refusal: "" };
  expect(await beside(pod("a", 2020, admitted), pod("a", 2021))).toEqual(["created"]);
  expect(await beside(pod("a", 2020), pod("a", 2021, admitted))).toEqual([UNTESTED]);
  expect(await beside(pod("a", 2020, admitted), pod("b", 2021))).toEqual([UNTESTED]);
  expect(await beside(pod("a", 2020, { refusal: QUOTA }))).toEqual([UNTESTED]);
});

test.each<[string, object, string[]]>([
  [DENIED, {}, ["reported as running"]],
  [DEAD, { namespaceSelector: {} }, ["reported as running"]],
  [DENIED, { namespaceSelector: { matchLabels: { name: "default" } } }, [WARNED]],
  [DEAD, { namespaceSelector: { matchLabels: { name: "shop" } } }, []],
  [DENIED, onlyIf("request.namespace == 'shop'"), [WARNED]],
  [DENIED, onlyIf("has(object.spec)"), [WARNED]],
  [QUOTA, {}, []],
])(
  "a status update that gets %p from a webhook with %j gives %j",
  async (refusal, fields, expected) => {
    await setWebhook(fields);
    const stored = { pods: [objectIn("shop")] };
    expect(await verdicts(({ verb }) => verb === "patch" && refusal, stored)).toEqual(expected);
  },
);

test("an EndpointSlice must be admitted both when it is created and when it is updated", async () => {
  const labels = { team: "a" };
  const stored = { endpointslices: [objectIn("shop", { labels })] };
  const when = (isDenied: (write: Write) => boolean) =>
    verdicts((write) => write.path === "endpointslices" && isDenied(write) && DENIED, stored);
  expect(await when(({ verb }) => verb === "patch")).toEqual(["added to a Service"]);
  expect(await when(() => true)).toEqual(["added to a Service"]);
  expect(await when((write) => write.verb === "create" && !write.labels?.team)).toEqual([]);
});
