import { expect, mock, test } from "bun:test";
import { forbidden } from "../../api/status.ts";
import type { AuditRecord } from "../audit/mod.ts";
import { Impersonation } from "../auth/impersonation.ts";
import { textReply } from "../http/reply.ts";
import { type Attributes, impersonators } from "../model/request.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import type { Filter } from "./context.ts";
import { parseImpersonationHeaders, withImpersonation } from "./impersonation.ts";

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

test("the headers name the user, UID, groups and extras", () => {
  const request = requestOf("GET /api", {
    "impersonate-user": "carol",
    "impersonate-uid": "7",
    "impersonate-group": "dev",
    "impersonate-extra-acme.io%2fteam": "blue",
  });
  expect(parseImpersonationHeaders(request)).toEqual({
    name: "carol",
    uid: "7",
    groups: ["dev"],
    extra: { "acme.io/team": ["blue"] },
  });
});

test.each(["impersonate-uid", "impersonate-group", "impersonate-extra-team"])(
  "%s is refused without a user",
  (header) => {
    const request = requestOf("GET /api", { "impersonate-user": "", [header]: "a" });
    expect(() => parseImpersonationHeaders(request)).toThrow("without impersonating a user");
  },
);

test("the requester is authorized for the request, and stays known as the impersonator", async () => {
  const check = mock((_attributes: Attributes) => {});
  const logImpersonatedUser = mock();
  const request = requestOf("DELETE /api/v1/nodes/one", { "impersonate-user": "carol" });
  request.state.audit = { logImpersonatedUser } as Partial<AuditRecord> as AuditRecord;
  await chainOf([asBob, withImpersonation(new Impersonation(check, true))])(request);
  expect(check.mock.calls[0]![0]).toMatchObject({
    user: { name: "bob" },
    verb: "impersonate-on:user-info:delete",
    resource: { resource: "nodes", name: "one" },
  });
  const { user } = request.state;
  expect(user).toEqual({ name: "carol", groups: ["system:authenticated"] });
  expect(impersonators.get(user)).toBe("bob");
  expect(logImpersonatedUser).toHaveBeenCalledWith(user, "impersonate:user-info");
});

test("a user's name is enough, and an empty one asks for nothing", () => {
  const parse = (name: string): unknown =>
    parseImpersonationHeaders(requestOf("GET /api", { "impersonate-user": name }));
  expect(parse("carol")).toStrictEqual({ name: "carol", groups: [] });
  expect(parse("")).toBeUndefined();
});

test("the refusal of a request without a user shows what it asked for", () => {
  const request = requestOf("GET /api", { "impersonate-uid": "7", "impersonate-extra-a": "b" });
  expect(() => parseImpersonationHeaders(request)).toThrow(
    'UID:"7", Groups:[]string(nil), Extra:map[string][]string{"a":[]string{"b"}}} without',
  );
});
