import { describe, expect, test } from "bun:test";
import type { KeyObject } from "node:crypto";
import { SignJWT } from "jose";
import { generateEcKeys } from "../../../platform/crypto/certificate.ts";
import { MetricSet } from "../../../platform/metrics.ts";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import type { JwtConfig } from "./config.ts";
import { JwtAuthenticator } from "./jwt.ts";

const keys = { main: generateEcKeys(), other: generateEcKeys() };

/**
 * An authenticator for the issuer "main". Its server also has the issuer "other", and an endpoint
 * for distributed claims.
 */
function setUp(config: Partial<JwtConfig> = {}) {
  const endpoint = { response: "", authorizations: [] as (string | null)[] };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/:issuer/.well-known/openid-configuration": ({ params, url }) => {
        const issuer = `${new URL(url).origin}/${params.issuer}`;
        return Response.json({ issuer, jwks_uri: `${issuer}/keys` });
      },
      "/:issuer/keys": ({ params }) => {
        const { publicKey } = keys[params.issuer as keyof typeof keys];
        return Response.json({ keys: [publicKey.export({ format: "jwk" })] });
      },
      "/groups": ({ headers }) => {
        endpoint.authorizations.push(headers.get("authorization"));
        return new Response(`${endpoint.response}\n`);
      },
    },
  });
  const { origin } = server.url;
  const clock = new SimulatedClock();
  const metrics = new MetricSet();
  const authenticator = new JwtAuthenticator(
    {
      issuer: { url: `${origin}/main`, audiences: ["kubun"] },
      claimMappings: { username: { claim: "sub" }, groups: { claim: "groups" } },
      ...config,
    },
    "jwt[0]",
    clock,
    metrics.histogram("latency", "", []),
  );
  const exp = clock.now() / 1000 + 60;
  return {
    origin,
    clock,
    metrics,
    endpoint,
    sign: (change: object = {}, key: KeyObject = keys.main.privateKey) =>
      new SignJWT({ iss: `${origin}/main`, aud: "kubun", sub: "jane", exp, ...change })
        .setProtectedHeader({ alg: "ES256" })
        .sign(key),
    userOf: async (token: string) => (await authenticator.authenticateToken(token))?.user,
    [Symbol.asyncDispose]: () => server.stop(true),
  };
}

test("a token of another issuer, or that is no JWT, is left to other authenticators", async () => {
  await using s = setUp();
  const token = await s.sign({ iss: `${s.origin}/other` }, keys.other.privateKey);
  expect(await s.userOf(token)).toBeUndefined();
  expect(await s.userOf("opaque")).toBeUndefined();
});

test("a verified token does not make the same claims valid with another signature", async () => {
  await using s = setUp();
  expect(await s.userOf(await s.sign())).toEqual({ name: "jane", groups: [] });
  await expect(s.userOf(await s.sign({}, keys.other.privateKey))).rejects.toThrow("signature");
  expect(s.metrics.text()).toMatch(/^latency_count.*result="success"} 1$/m);
  expect(s.metrics.text()).toMatch(/^latency_count.*result="failure"} 1$/m);
});

test("only the algorithms of --oidc-signing-algs are accepted", async () => {
  await using s = setUp({ algorithms: ["RS256"] });
  await expect(s.userOf(await s.sign())).rejects.toThrow('unsupported algorithm "ES256"');
});

test("a cached token still expires", async () => {
  await using s = setUp();
  const token = await s.sign();
  s.clock.advance(59_000);
  expect(await s.userOf(token)).toBeDefined();
  s.clock.advance(1001);
  await expect(s.userOf(token)).rejects.toThrow("token is expired");
});

describe("distributed groups", () => {
  const distributed = (origin: string) => ({
    _claim_names: { groups: "source" },
    _claim_sources: { source: { endpoint: `${origin}/groups`, access_token: "secret" } },
  });

  test("are fetched with the access token, and cached for ten seconds", async () => {
    await using s = setUp();
    const token = await s.sign(distributed(s.origin));
    s.endpoint.response = await s.sign({ sub: "root", groups: ["dev"] });
    expect(await s.userOf(token)).toEqual({ name: "jane", groups: ["dev"] });
    s.endpoint.response = await s.sign({ groups: [] });
    s.clock.advance(9999);
    expect((await s.userOf(token))?.groups).toEqual(["dev"]);
    s.clock.advance(1);
    expect((await s.userOf(token))?.groups).toEqual([]);
    expect(s.endpoint.authorizations).toEqual(["Bearer secret", "Bearer secret"]);
  });

  test("are not fetched for an unverified token, or one that has groups", async () => {
    await using s = setUp();
    const unverified = await s.sign(distributed(s.origin), keys.other.privateKey);
    await expect(s.userOf(unverified)).rejects.toThrow("signature");
    const withGroups = await s.sign({ ...distributed(s.origin), groups: ["ops"] });
    expect((await s.userOf(withGroups))?.groups).toEqual(["ops"]);
    expect(s.endpoint.authorizations).toEqual([]);
  });

  test("of another issuer are verified with that issuer's keys", async () => {
    await using s = setUp();
    const token = await s.sign(distributed(s.origin));
    const claims = { iss: `${s.origin}/other`, groups: ["dev"] };
    s.endpoint.response = await s.sign(claims);
    await expect(s.userOf(token)).rejects.toThrow("signature");
    s.endpoint.response = await s.sign(claims, keys.other.privateKey);
    expect((await s.userOf(token))?.groups).toEqual(["dev"]);
  });

  test.each([
    [{ groups: ["dev"], aud: "vault" }, "expected audience"],
    [{ groups: ["dev"], exp: 1 }, "token is expired"],
    [{}, "did not return a JWT with the distributed claim groups"],
  ])("in a JWT with %j make the token invalid", async (claims, message) => {
    await using s = setUp();
    s.endpoint.response = await s.sign(claims);
    await expect(s.userOf(await s.sign(distributed(s.origin)))).rejects.toThrow(message);
  });
});
