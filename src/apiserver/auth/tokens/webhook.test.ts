import { expect, mock, test } from "bun:test";
import type * as authentication from "../../../api/gen/authentication/v1.ts";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import { TokenWebhook } from "./webhook.ts";

const asJoe = { authenticated: true, user: { username: "joe" } };
const joe = { name: "joe", groups: [] };

function setUp(status: authentication.TokenReviewStatus) {
  const clock = new SimulatedClock();
  const respond = mock(async (_review: object) => status);
  const webhook = new TokenWebhook({
    client: { review: <S>(review: object) => respond(review) as Promise<S> },
    version: "v1beta1",
    cacheTtl: 1000,
    now: () => clock.now(),
  });
  return { clock, respond, webhook };
}

test("the webhook gets a TokenReview of its version, and names the user", async () => {
  const identity = { uid: "7", groups: ["ops"], extra: { team: ["blue"] } };
  const { webhook, respond } = setUp({ ...asJoe, user: { username: "joe", ...identity } });
  expect(await webhook.authenticateToken("a", ["api"])).toEqual({
    user: { name: "joe", ...identity },
  });
  expect(respond).toHaveBeenCalledWith({
    apiVersion: "authentication.k8s.io/v1beta1",
    kind: "TokenReview",
    metadata: {},
    spec: { token: "a", audiences: ["api"] },
    status: { user: {} },
  });
});

test("a response that names a user without authenticating it is a rejection", async () => {
  const { webhook } = setUp({ user: asJoe.user });
  expect(await webhook.authenticateToken("a", [])).toBeUndefined();
});

test.each([
  [["vault", "other"], ["vault"]],
  [["other"], []],
  [[], undefined],
])("of the response's audiences %j, the requested ones count: %j", async (audiences, matching) => {
  const { webhook } = setUp({ ...asJoe, audiences });
  expect(await webhook.authenticateToken("a", ["api", "vault"])).toEqual({
    user: joe,
    audiences: matching,
  });
});

test("a response is cached for its token and audiences, until the TTL ends", async () => {
  const { webhook, respond, clock } = setUp({});
  respond.mockResolvedValueOnce(asJoe);
  await webhook.authenticateToken("a", ["api"]);
  clock.advance(999);
  expect(await webhook.authenticateToken("a", ["api"])).toEqual({ user: joe });
  expect(await webhook.authenticateToken("b", ["api"])).toBeUndefined();
  expect(await webhook.authenticateToken("a", ["vault"])).toBeUndefined();
  clock.advance(1);
  expect(await webhook.authenticateToken("a", ["api"])).toBeUndefined();
});

test("an error is reported, and not cached", async () => {
  const { webhook, respond } = setUp(asJoe);
  respond.mockResolvedValueOnce({ error: "the directory is down" });
  await expect(webhook.authenticateToken("a", [])).rejects.toThrow("the directory is down");
  expect(await webhook.authenticateToken("a", [])).toEqual({ user: joe });
});
