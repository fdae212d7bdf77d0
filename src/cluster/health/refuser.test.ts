import { expect, test } from "bun:test";
import { builtin } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { findRefuser, type Refuser } from "./refuser.ts";

const kind = (
  name: `ValidatingAdmissionPolicy${"" | "Binding"}` | "MutatingWebhookConfiguration",
) => builtin(`admissionregistration.k8s.io/v1/${name}`);
const metadata = { name: "guard" };
const rule = (expression: string, message?: string) => ({ expression, message });
const team = { matchLabels: { team: "a" } };
const readsNothing: Refuser = {
  isWebhook: false,
  readsObject: false,
  readsNamespace: false,
  readsUser: false,
  namespaceSelectors: [],
};
const DENIED = "ValidatingAdmissionPolicy 'guard' with binding 'bound' denied request";

async function apiWith(spec: object, matchResources?: object): Promise<MemoryApi> {
  const api = new MemoryApi();
  await api.create(kind("ValidatingAdmissionPolicy"), { metadata, spec });
  await api.create(kind("ValidatingAdmissionPolicyBinding"), {
    metadata: { name: "bound" },
    spec: { matchResources },
  });
  return api;
}

const variables = [rule("object.spec")];

test.each<[string, object, Partial<Refuser>]>([
  ["a constant", { validations: [rule("false")] }, {}],
  ["the name", { validations: [rule("request.name == 'a'")] }, { readsObject: true }],
  ["parameters", { validations: [rule("params.open")] }, { readsNamespace: true }],
  ["a condition", { matchConditions: [rule("authorizer.path('/')")] }, { readsUser: true }],
  [
    "a variable",
    { validations: [rule("true"), rule("variables.a")], variables },
    { readsObject: true },
  ],
  ["an unused variable", { validations: [rule("false")], variables }, {}],
  ["the rule that failed", { validations: [rule("object.a"), rule("false", "closed ")] }, {}],
  ["the expression that failed", { validations: [rule("object.a"), rule("closed")] }, {}],
  ["an empty selector", { matchConstraints: { objectSelector: {} } }, {}],
  ["a selector", { matchConstraints: { objectSelector: team } }, { readsObject: true }],
  [
    "a selector's expression",
    { matchConstraints: { objectSelector: { matchExpressions: [{ key: "a" }] } } },
    { readsObject: true },
  ],
])("a policy that decides by %s", async (_, spec, expected) => {
  const refuser = await findRefuser(await apiWith(spec), `${DENIED}: closed`);
  expect(refuser).toEqual({ ...readsNothing, ...expected });
});

test("the selectors of the binding count, if the refusal names one", async () => {
  const own = { matchLabels: { own: "" } };
  const api = await apiWith(
    { matchConstraints: { namespaceSelector: own } },
    { namespaceSelector: team, objectSelector: team },
  );
  expect(await findRefuser(api, DENIED)).toMatchObject({
    readsObject: true,
    namespaceSelectors: [own, team],
  });
  expect(await findRefuser(api, "ValidatingAdmissionPolicy 'guard' denied")).toEqual({
    ...readsNothing,
    namespaceSelectors: [own],
  });
});

test("a webhook is found by its name, and a quota or a deleted refuser is none", async () => {
  const api = await apiWith({});
  const webhooks = [
    { name: "a.test" },
    { name: "b.test", namespaceSelector: team, matchConditions: [rule("request.userInfo.a")] },
  ];
  await api.create(kind("MutatingWebhookConfiguration"), { metadata, webhooks });
  expect(await findRefuser(api, 'admission webhook "b.test" denied the request')).toEqual({
    ...readsNothing,
    isWebhook: true,
    readsUser: true,
    namespaceSelectors: [team],
  });
  for (const refusal of ['webhook "c.test"', "ValidatingAdmissionPolicy 'gone'", "exceeded quota"])
    expect(await findRefuser(api, refusal)).toBeUndefined();
});
