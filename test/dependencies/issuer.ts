// An OIDC issuer, and what an API server must do with its tokens.
import { expect } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { CompactSign } from "jose";
import type { SigningKeys } from "../../src/cluster/credentials/key-algorithms.ts";
import { testPki } from "../../src/testing/certificates.ts";
import { startEtcd } from "../../src/testing/etcd.ts";
import { reloadEnds, type Serve, type Server } from "./api-servers.ts";
import { Fixture, type Row, settles } from "./cases.ts";
import { Link } from "./link.ts";

const pki = testPki();
const fromNow = (seconds: number): number => Math.floor(Date.now() / 1000) + seconds;

export class Issuer {
  readonly link: Link;
  readonly url: string;
  /** The IDs of the keys that it publishes. */
  published: string[] = ["one"];
  cacheControl = "no-cache";
  readonly #keys = new Map<string, SigningKeys>();

  constructor(fixture: Fixture) {
    const jwk = (kid: string): object => ({
      ...this.#key(kid).publicKey.export({ format: "jwk" }),
      kid,
    });
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: pki.issue("issuer"),
      routes: {
        "/.well-known/openid-configuration": () =>
          Response.json({ issuer: this.url, jwks_uri: `${this.url}/keys` }),
        "/keys": () =>
          Response.json(
            { keys: this.published.map(jwk) },
            { headers: { "cache-control": this.cacheControl } },
          ),
        "/groups/:key": async ({ headers, params }) =>
          headers.get("authorization") === "Bearer access"
            ? new Response(await this.sign({ groups: ["far"] }, params.key))
            : new Response(null, { status: 401 }),
      },
    });
    fixture.defer(() => server.stop(true));
    this.link = fixture.use(new Link(server.port!));
    this.url = `https://127.0.0.1:${this.link.address}`;
  }

  #key(id: string): SigningKeys {
    if (!this.#keys.has(id)) this.#keys.set(id, generateKeyPairSync("ec", { namedCurve: "P-256" }));
    return this.#keys.get(id)!;
  }

  /** No two tokens are equal, so none is answered from a cache. */
  sign(claims: object = {}, key = "one", header: object = { kid: key }): Promise<string> {
    const payload = {
      iss: this.url,
      aud: "kubernetes",
      sub: "jane",
      exp: fromNow(86_400),
      jti: crypto.randomUUID(),
      ...claims,
    };
    return new CompactSign(Buffer.from(JSON.stringify(payload)))
      .setProtectedHeader({ alg: "ES256", ...header })
      .sign(this.#key(key).privateKey);
  }

  config(prefix = ""): object {
    const authenticator = {
      issuer: { url: this.url, audiences: ["kubernetes"], certificateAuthority: pki.ca },
      claimMappings: {
        username: { claim: "sub", prefix },
        groups: { claim: "groups", prefix: "" },
      },
      claimValidationRules: [
        { expression: "!has(claims.level) || claims.level / 2.0 == 1.5" },
        { expression: "!has(claims.is__dash__locked)" },
      ],
    };
    return {
      apiVersion: "apiserver.config.k8s.io/v1",
      kind: "AuthenticationConfiguration",
      jwt: [authenticator],
    };
  }
}

/** The user's name and groups, or the status code. */
export async function whoIs(
  server: Pick<Server, "send">,
  token: string | Promise<string>,
): Promise<string> {
  const headers = { authorization: `Bearer ${await token}` };
  const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
  const { code, text } = await server.send({
    method: "POST",
    path,
    body: {},
    headers,
    anonymous: true,
  });
  if (code !== 201) return String(code);
  const { username, groups } = JSON.parse(text).status.userInfo as {
    username: string;
    groups: string[];
  };
  return [username, ...groups.filter((group) => group !== "system:authenticated")].join(" ");
}

export async function serveWith(fixture: Fixture, serve: Serve, issuer: Issuer): Promise<Server> {
  const etcd = fixture.use(await startEtcd());
  return fixture.use(
    await serve(etcd, { authentication: fixture.file("authentication.json", issuer.config()) }),
  );
}

export const issuerRow = (serve: Serve): Row => ({
  absent: "old key: 401, new key: 401",
  works: "old key: jane, new key: 401",
  down: "old key: jane, new key: 401",
  rotated: "old key: 401, new key: jane",
  async start(fixture) {
    const issuer = new Issuer(fixture);
    const server = await serveWith(fixture, serve, issuer);
    return {
      set: (state) => issuer.link.set(state).then(() => server.skip(3_600_000)),
      rotate: async () => issuer.published.fill("two"),
      probe: async () =>
        `old key: ${await whoIs(server, issuer.sign())}, new key: ${await whoIs(server, issuer.sign({}, "two"))}`,
    };
  },
});

/** Which tokens are accepted, when keys are fetched, and which reloads apply. */
export async function checkIssuerRules(serve: Serve): Promise<void> {
  await using fixture = new Fixture();
  const [issuer, other] = [new Issuer(fixture), new Issuer(fixture)];
  await Promise.all([issuer.link.set("up"), other.link.set("up")]);
  const server = await serveWith(fixture, serve, issuer);
  const distributed = (endpoint: string, token = "access"): object => ({
    _claim_names: { groups: "a" },
    _claim_sources: { a: { endpoint, access_token: token } },
  });
  for (const { url } of [issuer, other])
    await settles(
      "distributed groups",
      () => whoIs(server, issuer.sign(distributed(`${url}/groups/one`))),
      "jane far",
    );
  const rows: [claims: object, expected: string][] = [
    [{ nbf: fromNow(55) }, "jane"],
    [{ nbf: fromNow(200) }, "401"],
    [{ exp: fromNow(-2) }, "401"],
    [{ exp: undefined }, "401"],
    [{ exp: String(fromNow(3600)) }, "jane"],
    [{ iat: fromNow(3600) }, "jane"],
    [{ iat: "yesterday" }, "401"],
    [{ aud: ["other", "kubernetes"] }, "jane"],
    [{ aud: ["kubernetes", 1] }, "401"],
    [{ aud: "other" }, "401"],
    [{ sub: 7 }, "401"],
    [{ groups: null }, "jane"],
    [{ groups: "a" }, "jane a"],
    [{ groups: ["a", "a"] }, "jane a a"],
    [{ groups: [1] }, "401"],
    [{ level: 3 }, "jane"],
    [{ "is-locked": true }, "401"],
    [{ ...distributed(`${issuer.url}/groups/one`), groups: ["near"] }, "jane near"],
    [distributed(`${issuer.url}/groups/one`, "wrong"), "401"],
    [distributed(`${issuer.url}/groups/unpublished`), "401"],
    [
      distributed(`file://${fixture.file("groups", await issuer.sign({ groups: ["file"] }))}`),
      "401",
    ],
    [distributed(""), "jane"],
    [{ _claim_names: { groups: "a" } }, "401"],
  ];
  expect(
    await Promise.all(
      rows.map(async ([claims]) => [claims, await whoIs(server, issuer.sign(claims))]),
    ),
  ).toEqual(rows);

  issuer.published.push("two");
  issuer.cacheControl = "max-age=300";
  expect(await whoIs(server, issuer.sign({}, "two"))).toBe("jane");
  expect(await whoIs(server, issuer.sign({}, "two", {}))).toBe("jane");
  expect(await whoIs(server, issuer.sign({}, "two", { kid: "one" }))).toBe("401");
  issuer.published.push("three");
  expect(await whoIs(server, issuer.sign({}, "three"))).toBe("401");

  await issuer.link.set("down");
  fixture.file("authentication.json", issuer.config("oidc:"));
  await reloadEnds(server, "authentication", "failure");
  expect(await whoIs(server, issuer.sign())).toBe("jane");
  await issuer.link.set("up");
  await reloadEnds(server, "authentication", "success");
  expect(await whoIs(server, issuer.sign())).toBe("oidc:jane");
}
