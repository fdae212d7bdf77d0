import { expect, test } from "bun:test";
import { forbidden } from "../../api/status.ts";
import { Impersonation } from "../auth/impersonation.ts";
import { textReply } from "../http/reply.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import type { Filter } from "./context.ts";
import { withImpersonation } from "./impersonation.ts";

const asBob: Filter = (c, next) => {
  c.env.state.user = { name: "bob", groups: [] };
  return next();
};
const onlyAsCarol = new Impersonation(({ resource }) => {
  if (resource?.name !== "carol") throw forbidden({ resource: "users" }, "", "no");
}, false);
const chain = chainOf([asBob, withImpersonation(onlyAsCarol)], (c) =>
  textReply(200, c.env.state.user.name),
);

test("a request acts as its authenticated user, or as one whom that user may impersonate", async () => {
  expect((await chain(requestOf("GET /api"))).payload).toBe("bob");
  expect((await chain(requestOf("GET /api", { "impersonate-user": "carol" }))).payload).toBe(
    "carol",
  );
  expect((await chain(requestOf("GET /api", { "impersonate-user": "dave" }))).code).toBe(403);
  expect((await chain(requestOf("GET /api", { "impersonate-group": "admins" }))).code).toBe(400);
});
