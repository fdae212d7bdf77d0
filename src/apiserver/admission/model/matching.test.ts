import { expect, test } from "bun:test";
import type {
  MatchResources,
  NamedRuleWithOperations,
} from "../../../api/gen/admissionregistration/v1.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import { PluginHarness, type RequestOptions } from "../../testing/plugin-harness.ts";
import { matchCriteriaOf, matchRequest } from "./matching.ts";

type Rule = Partial<NamedRuleWithOperations>;

const labels = { team: "a" };
const selector = { matchLabels: labels };
const cluster = new PluginHarness().store(
  "v1/Namespace",
  { metadata: { name: "ours", labels } },
  { metadata: { name: "theirs" } },
);
const ruleOf = (rule?: Rule): NamedRuleWithOperations => ({
  operations: ["*"],
  apiGroups: ["*"],
  apiVersions: ["*"],
  resources: ["*/*"],
  ...rule,
});
const objectOf = (metadata?: object): object => ({
  metadata: { name: "a", namespace: "ours", ...metadata },
});
const pod = (options?: RequestOptions, metadata?: object): AdmissionRequest =>
  cluster.request("v1/Pod", objectOf(metadata), options);
const node = cluster.request("v1/Node", { metadata: { name: "a" } });

const matches = async (
  request: AdmissionRequest,
  match: MatchResources,
  rules?: Rule[],
): Promise<boolean> =>
  (await matchRequest(matchCriteriaOf(match, rules?.map(ruleOf)), request, cluster.source)) ===
  request.resource;

test.each<[Rule, boolean]>([
  [{}, true],
  [{ operations: ["UPDATE", "CREATE"] }, true],
  [{ operations: ["UPDATE"] }, false],
  [{ apiGroups: ["apps", ""] }, true],
  [{ apiGroups: ["apps"] }, false],
  [{ apiVersions: ["v1"] }, true],
  [{ apiVersions: ["v2"] }, false],
  [{ resources: ["secrets", "pods"] }, true],
  [{ resources: ["secrets"] }, false],
  [{ resources: ["pods/status"] }, false],
  [{ resourceNames: ["b", "a"] }, true],
  [{ resourceNames: ["b"] }, false],
  [{ scope: "Namespaced" }, true],
  [{ scope: "Cluster" }, false],
])("whether the rule %j matches a new pod is %p", async (rule, expected) => {
  expect(await matches(pod(), {}, [rule])).toBe(expected);
  expect(await matches(pod(), { excludeResourceRules: [ruleOf(rule)] })).toBe(!expected);
});

test("one matching rule is enough, and an empty list matches nothing", async () => {
  expect(await matches(pod(), {}, [{ resources: ["secrets"] }, {}])).toBe(true);
  expect(await matches(pod(), {}, [])).toBe(false);
});

test("a cluster-scoped object matches every scope but Namespaced", async () => {
  const scopes = ["*", "Cluster", "Namespaced"] as const;
  const results = await Promise.all(scopes.map((scope) => matches(node, {}, [{ scope }])));
  expect(results).toEqual([true, true, false]);
});

test.each([
  ["pods/status", true],
  ["pods/*", true],
  ["*/status", true],
  ["pods/exec", false],
  ["pods", false],
  ["*", false],
])("whether %s matches a pod's status is %p", async (resource, expected) => {
  const request = pod({ operation: "update", subresource: "status" });
  expect(await matches(request, {}, [{ resources: [resource] }])).toBe(expected);
});

test("an object selector matches the new or the old object", async () => {
  const match = { objectSelector: selector };
  const [labelled, plain] = [objectOf({ labels }), objectOf()];
  expect(await matches(pod({}, { labels }), match)).toBe(true);
  expect(await matches(pod(), match)).toBe(false);
  expect(await matches(pod({ old: plain }, { labels }), match)).toBe(true);
  expect(await matches(pod({ old: labelled }), match)).toBe(true);
  expect(await matches(pod({ old: plain }), match)).toBe(false);
  expect(await matches(pod({ operation: "delete", old: labelled }, { labels }), match)).toBe(true);
});

test("only an empty object selector matches a CONNECT", async () => {
  const exec = pod({ operation: "connect", subresource: "exec" });
  const matchExpressions = [{ key: "team", operator: "DoesNotExist" as const }];
  expect(await matches(exec, { objectSelector: {} })).toBe(true);
  expect(await matches(exec, { objectSelector: { matchExpressions } })).toBe(false);
});

test("a namespace selector reads the labels of the object's namespace", async () => {
  const match = { namespaceSelector: selector };
  expect(await matches(pod(), match)).toBe(true);
  const foreign = pod({}, { namespace: "theirs", labels });
  expect(await matches(foreign, match)).toBe(false);
  const kind = { ...foreign.kind, group: "example.com", kind: "Namespace" };
  expect(await matches({ ...foreign, kind }, match)).toBe(false);
  expect(await matches(node, match)).toBe(true);
});

test("a missing namespace is an error only if its labels are needed", async () => {
  const request = pod({}, { namespace: "missing" });
  const match = { namespaceSelector: selector };
  await expect(matches(request, match)).rejects.toThrow('namespaces "missing" not found');
  expect(await matches(request, {})).toBe(true);
  expect(await matches(request, match, [{ resources: ["secrets"] }])).toBe(false);
});

test("a Namespace is selected by its new labels, and its subresources by the stored ones", async () => {
  const select = (metadata: object, subresource?: string): Promise<boolean> =>
    matches(cluster.request("v1/Namespace", { metadata }, { operation: "update", subresource }), {
      namespaceSelector: selector,
    });
  expect(await select({ name: "theirs", labels })).toBe(true);
  expect(await select({ name: "ours" })).toBe(false);
  expect(await select({ name: "theirs", labels }, "status")).toBe(false);
  expect(await select({ name: "ours" }, "status")).toBe(true);
});

/** The version in which a pod matches, if v2 has no subresources and v4 is another kind. */
async function versionFor(
  match: MatchResources,
  versions: string[],
  subresource?: string,
): Promise<string | undefined> {
  const request = pod({ subresource });
  const others = [
    { version: "v2", subresources: [] },
    { version: "v3", subresources: ["resize", "status"] },
    { version: "v4", kind: "Other" },
  ].map((info) => ({ info: { ...request.kind, ...info } }) as Resource);
  const source = { ...cluster.source, equivalentResources: () => others };
  const rules = versions.map((version) => ruleOf({ apiVersions: [version] }));
  return (await matchRequest(matchCriteriaOf(match, rules), request, source))?.info.version;
}

test("a request matches in its own version, or else in that of the first rule", async () => {
  expect(await versionFor({}, ["v2", "v1"])).toBe("v1");
  expect(await versionFor({}, ["v9", "v3", "v2"])).toBe("v3");
  expect(await versionFor({}, ["v2"])).toBe("v2");
  expect(await versionFor({ matchPolicy: "Exact" }, ["v2"])).toBeUndefined();
});

test("a version is equivalent only if it has the kind and the subresource", async () => {
  expect(await versionFor({}, ["v4"])).toBeUndefined();
  expect(await versionFor({}, ["v2", "v3"], "status")).toBe("v3");
  expect(await versionFor({}, ["v3"], "eviction")).toBeUndefined();
});

test("an exclusion covers equivalent versions, unless matchPolicy is Exact", async () => {
  const excludeResourceRules = [ruleOf({ apiVersions: ["v2"] })];
  expect(await versionFor({ excludeResourceRules }, ["v1"])).toBeUndefined();
  expect(await versionFor({ excludeResourceRules, matchPolicy: "Exact" }, ["v1"])).toBe("v1");
});
