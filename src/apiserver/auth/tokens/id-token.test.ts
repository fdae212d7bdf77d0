import { describe, expect, test } from "bun:test";
import { checkClaims, claimSources, parseToken, timeClaim } from "./id-token.ts";

const encoded = (claims: unknown): string =>
  Buffer.from(JSON.stringify(claims)).toString("base64url");

describe("parseToken", () => {
  test.each([
    ["https://issuer.test", "https://issuer.test"],
    ["issuer.test", "issuer.test"],
    ["accounts.google.com", "https://accounts.google.com"],
  ])("reads the iss %s as %s", (iss, issuer) => {
    const claims = { iss, sub: "jane" };
    const text = `header.${encoded(claims)}.signature`;
    expect(parseToken(text)).toEqual({ text, issuer, claims });
  });

  test.each([
    ["two parts", `header.${encoded({ iss: "a" })}`],
    ["four parts", `header.${encoded({ iss: "a" })}.signature.more`],
    ["claims that are not JSON", "header.claims.signature"],
    ["null claims", `header.${encoded(null)}.signature`],
    ["no issuer", `header.${encoded({})}.signature`],
    ["a list of issuers", `header.${encoded({ iss: ["a"] })}.signature`],
  ])("ignores a token with %s", (_, text) => {
    expect(parseToken(text)).toBeUndefined();
  });
});

describe("timeClaim", () => {
  test.each([
    [12, 12_000],
    [12.9, 12_000],
    ["12", 12_000],
    ["-12.9", -12_000],
    [null, 0],
    [undefined, 0],
  ])("reads %p as %d milliseconds", (exp, milliseconds) => {
    expect(timeClaim({ exp, nbf: 1 }, "exp")).toBe(milliseconds);
  });

  test.each([[""], ["12s"], ["x12"], ["Infinity"], [true], [[12]]])("rejects %j", (exp) => {
    expect(() => timeClaim({ exp }, "exp")).toThrow("claim exp is not a number");
  });
});

describe("checkClaims at second 1000", () => {
  const check = (change: object) => () =>
    checkClaims({ sub: "jane", aud: "b", exp: 2000, ...change }, ["a", "b"], 1_000_000);

  test.each([
    { aud: ["other", "a"] },
    { exp: 1000 },
    { nbf: 1060 },
    { iat: 5000 },
    { sub: undefined, nonce: null, at_hash: "hash" },
  ])("accepts %j", (change) => {
    expect(check(change)).not.toThrow();
  });

  test.each([
    [{ aud: "ab" }, 'expected audience in ["a","b"]'],
    [{ aud: [] }, "expected audience"],
    [{ aud: undefined }, "expected audience"],
    [{ aud: ["a", 1] }, "must be strings"],
    [{ sub: 1 }, "must be strings"],
    [{ nonce: {} }, "must be strings"],
    [{ at_hash: false }, "must be strings"],
    [{ exp: 999 }, "token is expired"],
    [{ exp: undefined }, "token is expired"],
    [{ nbf: 1061 }, "before the nbf"],
    [{ iat: "now" }, "claim iat is not a number"],
  ])("rejects %j", (change, message) => {
    expect(check(change)).toThrow(message);
  });
});

describe("claimSources", () => {
  test("maps each distributed claim to its source", () => {
    const source = { endpoint: "https://groups.test", access_token: "secret" };
    const claims = {
      _claim_names: { groups: "one", roles: "two" },
      _claim_sources: { one: source, two: null, unused: {} },
    };
    expect(Object.fromEntries(claimSources(claims))).toEqual({ groups: source, roles: null });
    expect(claimSources({}).size).toBe(0);
  });

  test.each(["one", "constructor"])("rejects the missing source %j", (name) => {
    expect(() => claimSources({ _claim_names: { groups: name } })).toThrow(
      'the source of the distributed claim "groups" does not exist',
    );
  });
});
