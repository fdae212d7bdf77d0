import { expect, test } from "bun:test";
import { ApiMetrics } from "../http/metrics.ts";
import { textReply } from "../http/reply.ts";
import { anonymous } from "../model/request.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withAuthentication } from "./authentication.ts";

const filter = withAuthentication(
  {
    authenticator: {
      authenticate: async ({ authorization }) =>
        authorization ? { name: "bob", groups: [] } : anonymous,
    },
    revocation: { check: () => undefined },
    closesUnauthenticated: true,
    allowsAnonymous: (path) => path === "/healthz",
  },
  new ApiMetrics(),
);
const chain = chainOf([filter], (c) => textReply(200, c.env.state.authenticatedUser!.name));

test("the credentials decide the user", async () => {
  expect((await chain(requestOf("GET /api", { authorization: "Bearer b" }))).payload).toBe("bob");
});

test("an anonymous request is served only on the allowed paths", async () => {
  expect((await chain(requestOf("GET /healthz"))).payload).toBe("system:anonymous");
  expect((await chain(requestOf("GET /healthz/../api"))).code).toBe(401);
});
