import { describe, expect, test } from "bun:test";
import { ErrorList } from "../../../api/validation/errors.ts";
import { type ClaimReader, claimReader } from "./claims.ts";
import { type JwtConfig, throwIfInvalid } from "./config.ts";

type Rules = Pick<JwtConfig, "claimValidationRules" | "userValidationRules">;

function readerOf(mappings: Partial<JwtConfig["claimMappings"]>, rules: Rules = {}): ClaimReader {
  const config = {
    issuer: { url: "https://issuer.test", audiences: ["kubun"] },
    claimMappings: { username: { claim: "sub" }, ...mappings },
    ...rules,
  };
  const errors = new ErrorList();
  const reader = claimReader(config, "jwt[0]", errors);
  throwIfInvalid(errors);
  return reader;
}

describe("mappings by claim", () => {
  const reader = readerOf({
    username: { claim: "email", prefix: "user:" },
    groups: { claim: "roles", prefix: "group:" },
    uid: { claim: "id" },
  });
  const claims = { email: "jane@acme.io", id: "7" };

  test("add their prefixes, and the jti becomes the credential ID", () => {
    expect(reader.userOf({ ...claims, roles: ["dev", "system:masters"], jti: "a" })).toEqual({
      name: "user:jane@acme.io",
      uid: "7",
      groups: ["group:dev", "group:system:masters"],
      extra: { "authentication.kubernetes.io/credential-id": ["JTI=a"] },
    });
  });

  test.each([
    ["dev", ["group:dev"]],
    [null, []],
    [undefined, []],
  ])("read the groups claim %p as %j", (roles, groups) => {
    expect(reader.userOf({ ...claims, roles }).groups).toEqual(groups);
  });

  test.each([
    [{ email: undefined }, "claim email not present"],
    [{ email: null }, "claim email is null"],
    [{ email: ["jane"] }, "claim email is not a string"],
    [{ email_verified: false }, "email not verified"],
    [{ email_verified: "true" }, "email not verified"],
    [{ email_verified: null }, "email not verified"],
    [{ roles: ["dev", 1] }, "claim roles is not a string or a list of strings"],
    [{ id: undefined }, "claim id not present"],
    [{ id: 7 }, "claim id is not a string"],
  ])("reject %j: %s", (change, message) => {
    expect(() => reader.userOf({ ...claims, ...change })).toThrow(message);
  });

  test("need a verified email only if it is the username", () => {
    expect(reader.userOf({ ...claims, email_verified: true }).name).toBe("user:jane@acme.io");
    expect(readerOf({}).userOf({ sub: "jane", email_verified: false }).name).toBe("jane");
  });

  test("take no groups or UID from claims that are not mapped", () => {
    const unmapped = { sub: "jane", uid: "7", groups: ["system:masters"], "": ["system:masters"] };
    expect(readerOf({}).userOf(unmapped)).toEqual({ name: "jane", groups: [] });
  });
});

describe("mappings by expression", () => {
  const reader = readerOf({
    username: { expression: "claims.user__dash__name" },
    groups: { expression: "claims.org.roles" },
    uid: { expression: "claims.id" },
    extra: [{ key: "acme.io/team", valueExpression: "claims.team" }],
  });
  const claims = { "user-name": "jane", org: { roles: ["dev", ""] }, id: "7", team: "blue" };

  test("read nested and escaped claims, and leave out empty values", () => {
    const user = { name: "jane", uid: "7", groups: ["dev"] };
    expect(reader.userOf(claims)).toEqual({ ...user, extra: { "acme.io/team": ["blue"] } });
    for (const team of ["", null, []]) expect(reader.userOf({ ...claims, team })).toEqual(user);
  });

  test.each([
    [{ "user-name": "" }, "empty username"],
    [{ "user-name": 1 }, "username claim expression must return a string"],
    [{ id: 7 }, "uid claim expression must return a string"],
    [{ org: { roles: ["dev", 1] } }, "must return a string or a list of strings"],
    [{ team: true }, "must return a string or a list of strings"],
    [{ org: {} }, "no such key"],
  ])("reject %j: %s", (change, message) => {
    expect(() => reader.userOf({ ...claims, ...change })).toThrow(message);
  });
});

describe("validation rules", () => {
  const reader = readerOf(
    {
      groups: { claim: "roles" },
      uid: { claim: "id" },
      extra: [{ key: "acme.io/team", valueExpression: "claims.team" }],
    },
    {
      claimValidationRules: [
        { claim: "hd", requiredValue: "acme.io" },
        { claim: "act" },
        { expression: "claims.level > 1.0", message: "the level is too low" },
        { expression: "claims.level < 9.0" },
      ],
      userValidationRules: [
        { expression: "user.username != 'root'", message: "no root" },
        { expression: "user.uid != '0'", message: "no UID 0" },
        { expression: "!('system:masters' in user.groups)", message: "no masters" },
        { expression: "user.extra['acme.io/team'] != ['red']", message: "no red team" },
      ],
    },
  );
  const claims = { sub: "jane", id: "7", team: "blue", hd: "acme.io", act: "", level: 2 };

  test("accept a token that passes all of them", () => {
    expect(reader.userOf(claims).name).toBe("jane");
  });

  test.each([
    [{ hd: "other.io" }, "required claim hd value does not match"],
    [{ hd: undefined }, "claim hd not present"],
    [{ act: "joe" }, "required claim act value does not match"],
    [{ act: undefined }, "claim act not present"],
    [{ level: 1 }, "the level is too low"],
    [{ level: 9 }, "validation expression 'claims.level < 9.0' failed"],
    [{ level: "2" }, "no such overload"],
    [{ sub: "root" }, "no root"],
    [{ id: "0" }, "no UID 0"],
    [{ roles: ["system:masters"] }, "no masters"],
    [{ team: "red" }, "no red team"],
  ])("reject %j: %s", (change, message) => {
    expect(() => reader.userOf({ ...claims, ...change })).toThrow(message);
  });

  test.each(["claimValidationRules", "userValidationRules"])(
    "in %s must compile to a bool, and are never skipped",
    (field) => {
      for (const expression of ["'yes'", "1 +"])
        expect(() => readerOf({}, { [field]: [{ expression }] })).toThrow(
          `jwt[0].${field}[0].expression: Invalid value`,
        );
    },
  );
});
