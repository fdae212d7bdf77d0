import { expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import { bootstrapTokens } from "./bootstrap.ts";

const NOW = "2030-01-01T00:00:00Z";
const TOKEN = "abcdef.0123456789abcdef";

/** Authenticates a token in a cluster whose one Secret has these changes. */
function authenticate(
  token: string,
  fields: Record<string, string> = {},
  change: Partial<core.Secret> = {},
) {
  const data = {
    "token-id": "abcdef",
    "token-secret": "0123456789abcdef",
    "usage-bootstrap-authentication": "true",
    ...fields,
  };
  const secret: core.Secret = {
    metadata: {},
    type: "bootstrap.kubernetes.io/token",
    data: Object.fromEntries(Object.entries(data).map(([key, value]) => [key, btoa(value)])),
    ...change,
  };
  const find = (name: string) => (name === "bootstrap-token-abcdef" ? secret : undefined);
  return bootstrapTokens(find, () => Date.parse(NOW)).authenticateToken(token, []);
}

test("a bootstrap token is a user in system:bootstrappers", async () => {
  expect(await authenticate(TOKEN, { expiration: "2030-01-01T00:00:01Z" })).toEqual({
    user: { name: "system:bootstrap:abcdef", groups: ["system:bootstrappers"] },
  });
});

test("auth-extra-groups adds each group once", async () => {
  const groups = "system:bootstrappers:a,system:bootstrappers:b:c,system:bootstrappers:a";
  expect((await authenticate(TOKEN, { "auth-extra-groups": groups }))?.user.groups).toEqual([
    "system:bootstrappers",
    "system:bootstrappers:a",
    "system:bootstrappers:b:c",
  ]);
});

test.each(["other1.0123456789abcdef", `${TOKEN}0`, `0${TOKEN}`, TOKEN.slice(0, -1), "abcdef", ""])(
  "the token %j is left to other authenticators",
  async (token) => {
    expect(await authenticate(token)).toBeUndefined();
  },
);

test("a token of another format does not match a Secret with an empty ID", async () => {
  const secret = {
    metadata: {},
    type: "bootstrap.kubernetes.io/token",
    data: { "usage-bootstrap-authentication": btoa("true") },
  };
  const source = bootstrapTokens(() => secret, Date.now);
  expect(await source.authenticateToken("anything", [])).toBeUndefined();
});

test.each([
  ["token-secret", "0123456789abcdee"],
  ["token-secret", "0123456789abcdef0"],
  ["token-secret", ""],
  ["token-id", "other1"],
  ["expiration", NOW],
  ["expiration", "soon"],
  ["expiration", "2999-01-01"],
  ["usage-bootstrap-authentication", ""],
  ["usage-bootstrap-authentication", "True"],
  ["auth-extra-groups", "system:bootstrappers:a,system:nodes"],
  ["auth-extra-groups", "system:bootstrappers:"],
  ["auth-extra-groups", "x:system:bootstrappers:a"],
])("a token whose Secret has the %s %j is rejected", async (key, value) => {
  expect(await authenticate(TOKEN, { [key]: value })).toBeUndefined();
});

test.each([[{ metadata: { deletionTimestamp: NOW } }], [{ type: "Opaque" }]])(
  "a token whose Secret has %j is rejected",
  async (change) => {
    expect(await authenticate(TOKEN, {}, change)).toBeUndefined();
  },
);
