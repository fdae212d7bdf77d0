import { describe, expect, mock, test } from "bun:test";
import type * as authorization from "../../../api/gen/authorization/v1.ts";
import { fieldRequirements } from "../../../api/rules/selectors.ts";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import type { Attributes } from "../../model/request.ts";
import { specOf } from "./spec.ts";
import { AuthorizationWebhook, type AuthorizationWebhookOptions } from "./webhook.ts";

type Status = Partial<authorization.SubjectAccessReviewStatus>;

const request: Attributes = { user: { name: "jane", groups: ["dev"] }, verb: "get", path: "/logs" };
const spec = {
  user: "jane",
  groups: ["dev"],
  nonResourceAttributes: { verb: "get", path: "/logs" },
};

function setUp(status: Status, options: Partial<AuthorizationWebhookOptions> = {}) {
  const clock = new SimulatedClock();
  const respond = mock(async (_review: object) => status);
  const webhook = new AuthorizationWebhook({
    name: "hook",
    client: { review: <S>(review: object) => respond(review) as Promise<S> },
    version: "v1",
    authorizedTtl: 5000,
    unauthorizedTtl: 1000,
    now: () => clock.now(),
    ...options,
  });
  return { clock, respond, webhook };
}

describe("a SubjectAccessReview", () => {
  const pods = { group: "metrics.k8s.io", version: "v1", resource: "pods", namespace: "team" };

  test("has only the fields that the request has", () => {
    expect(specOf(request)).toStrictEqual(spec);
    const { resourceAttributes } = specOf({ ...request, resource: { ...pods, fieldSelector: [] } });
    expect(resourceAttributes).toStrictEqual({ verb: "get", ...pods });
  });

  test("has the whole user, and the field selector as requirements", () => {
    const identity = { uid: "7", groups: ["dev"], extra: { scopes: ["read"] } };
    const fieldSelector = fieldRequirements("spec.nodeName=one,status.phase!=Failed");
    const user = { name: "jane", ...identity };
    const requirements = [
      { key: "spec.nodeName", operator: "In", values: ["one"] },
      { key: "status.phase", operator: "NotIn", values: ["Failed"] },
    ];
    expect(specOf({ ...request, user, resource: { ...pods, fieldSelector } })).toEqual({
      user: "jane",
      ...identity,
      resourceAttributes: { verb: "get", ...pods, fieldSelector: { requirements } },
    });
  });

  test.each([
    ["v1", spec],
    ["v1beta1", { ...spec, groups: undefined, group: ["dev"] }],
  ])("of %s has the groups in that version's field", async (version, sent) => {
    const { webhook, respond } = setUp({}, { version });
    await webhook.authorize(request);
    expect(respond.mock.calls).toEqual([
      [
        {
          apiVersion: `authorization.k8s.io/${version}`,
          kind: "SubjectAccessReview",
          metadata: {},
          spec: sent,
          status: { allowed: false },
        },
      ],
    ]);
  });
});

describe("the cache", () => {
  test.each<[Status, number]>([
    [{ allowed: true, reason: "yes" }, 5000],
    [{ denied: true, reason: "no" }, 1000],
    [{}, 1000],
  ])("answers with the decision %j for %d ms, without a promise", async (status, ttl) => {
    const { webhook, respond, clock } = setUp(status);
    const decision = { allowed: false, reason: "", ...status };
    expect(await webhook.authorize(request)).toStrictEqual(decision);
    clock.advance(ttl - 1);
    expect(webhook.authorize(request)).toEqual(decision);
    clock.advance(1);
    await webhook.authorize(request);
    expect(respond).toHaveBeenCalledTimes(2);
  });

  test("does not keep the decision for a huge name", async () => {
    const { webhook, respond } = setUp({ allowed: true });
    for (let i = 0; i < 2; i++) await webhook.authorize({ ...request, path: "a".repeat(50_000) });
    expect(respond).toHaveBeenCalledTimes(2);
  });

  test("lets concurrent requests share one call", async () => {
    const { webhook, respond } = setUp({ allowed: true });
    const decisions = await Promise.all([webhook.authorize(request), webhook.authorize(request)]);
    expect(decisions).toMatchObject([{ allowed: true }, { allowed: true }]);
    expect(respond).toHaveBeenCalledTimes(1);
  });

  test.each<Partial<Attributes>>([
    { verb: "post" },
    { path: "/metrics" },
    { user: { ...request.user, name: "joe" } },
    { user: { ...request.user, groups: [] } },
    { user: { ...request.user, extra: { scopes: ["read"] } } },
  ])("does not answer a request that differs by %j", async (change) => {
    const { webhook, respond } = setUp({});
    respond.mockResolvedValueOnce({ allowed: true });
    await webhook.authorize(request);
    expect((await webhook.authorize({ ...request, ...change })).allowed).toBe(false);
  });
});

test("a response that both allows and denies is a denial, and is not cached", async () => {
  const { webhook, respond } = setUp({ allowed: true });
  respond.mockResolvedValueOnce({ allowed: true, denied: true, reason: "both" });
  expect(await webhook.authorize(request)).toEqual({
    allowed: false,
    denied: true,
    reason: "both",
    error: "webhook subject access review returned both allow and deny response",
  });
  expect((await webhook.authorize(request)).allowed).toBe(true);
});

test("match conditions see the spec, and a request that fails them gets no opinion", () => {
  const matches = mock(() => false);
  const { webhook, respond } = setUp({ allowed: true }, { matches, failsClosed: true });
  expect(webhook.authorize(request)).toEqual({ allowed: false, reason: "" });
  expect(matches).toHaveBeenCalledWith(spec);
  expect(respond).not.toHaveBeenCalled();
});

describe.each([
  ["NoOpinion", false, {}],
  ["Deny", true, { denied: true }],
])("the failurePolicy %s", (_, failsClosed, denial) => {
  const error = "authorization webhook hook failed: broken";
  const failure = { allowed: false, reason: "", error, ...denial };

  test("decides if the call fails, which is not cached", async () => {
    const { webhook, respond } = setUp({ allowed: true }, { failsClosed });
    respond.mockRejectedValueOnce(new Error("broken"));
    expect(await webhook.authorize(request)).toEqual(failure);
    expect((await webhook.authorize(request)).allowed).toBe(true);
  });

  test("decides if a match condition fails", () => {
    const matches = () => {
      throw new Error("broken");
    };
    const { webhook } = setUp({ allowed: true }, { failsClosed, matches });
    expect(webhook.authorize(request)).toEqual(failure);
  });
});
