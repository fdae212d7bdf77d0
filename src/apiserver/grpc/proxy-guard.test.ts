import { expect, test } from "bun:test";
import { CALLER_AUTHORIZATION } from "../../client/pod-access.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import { guardedFields, SECRET_HISTORY_PATH } from "./proxy-guard.ts";

const NAMESPACE = "/api/v1/namespaces/a";
const SECRETS = `${NAMESPACE}/secrets`;
const closed = { exec: false, secrets: false };
const proxied = ["authorization", "Bearer proxy", "x-forwarded-for", "192.0.2.1"];

const fieldsFor = (url: string, requestFields = proxied, allowed = closed, client = {}) =>
  guardedFields({ requestFields, client } as unknown as HandlerContext, url, allowed);

test.each([
  [`${SECRETS}?watch=true`, "secrets"],
  [`${NAMESPACE}/%73ecrets/b`, "secrets"],
  [`${NAMESPACE}/serviceaccounts/b/token`, "secrets"],
  [SECRET_HISTORY_PATH, "secrets"],
  [`${NAMESPACE}/pods/b/exec?command=id`, "exec"],
])("a proxy's credentials reach %s only with the flag for %s", (url, flag) => {
  const others = { exec: true, secrets: true, [flag]: false };
  expect(() => fieldsFor(url, proxied, others)).toThrow(`grpc-${flag}-through-proxy=true`);
  expect(fieldsFor(url, proxied, { ...closed, [flag]: true })).toEqual(proxied);
});

test.each([
  `${NAMESPACE}/pods/b/log`,
  `${NAMESPACE}/serviceaccounts/b`,
  `${NAMESPACE}/services/b/exec`,
  `${NAMESPACE}/services/b/token`,
  "/apis/example.com/v1/secrets",
  "/version",
])("a proxy's credentials reach %s", (url) => {
  expect(fieldsFor(url)).toEqual(proxied);
});

test("a call counts as proxied by the names of its fields, not their values", () => {
  for (const name of ["via", "forwarded", "x-forwarded-host"]) {
    expect(() => fieldsFor(SECRETS, [name, "a"])).toThrow("is disabled");
    expect(fieldsFor(SECRETS, ["user-agent", name])).toEqual(["user-agent", name]);
  }
});

test("the caller's own token replaces the proxy's, but cannot replace its certificate", () => {
  const fields = [...proxied, CALLER_AUTHORIZATION, "Bearer own"];
  expect(fieldsFor(SECRETS, fields)).toEqual([...fields.slice(2), "authorization", "Bearer own"]);
  for (const client of [{ certificate: {} }, { unverified: {} }])
    expect(() => fieldsFor(SECRETS, fields, closed, client)).toThrow("is disabled");
});
