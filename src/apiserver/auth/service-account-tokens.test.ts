import { afterEach, beforeEach, describe, expect, mock, setSystemTime, test } from "bun:test";
import { createSign, generateKeyPairSync, type KeyObject } from "node:crypto";
import { decodeJwt, decodeProtectedHeader, SignJWT } from "jose";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  INVALID_SINCE_LABEL,
  LEGACY_TOKEN_ISSUER,
  legacyTokenClaims,
  POD_TOKEN_SECONDS,
} from "../../api/rules/account-secrets.ts";
import { generateEcKeys, privatePem, publicPem } from "../../platform/crypto/certificate.ts";
import type { Signer } from "../model/signer.ts";
import {
  type BoundObject,
  type ServiceAccountTokenOptions,
  ServiceAccountTokens,
} from "./service-account-tokens.ts";
import { TokenNotes } from "./tokens/source.ts";

const ISSUER = "https://issuer.test";
const START = "2030-01-01T00:00:00Z";
const START_SECONDS = Date.parse(START) / 1000;
const USERNAME = "system:serviceaccount:team:robot";
const EXTRA = "authentication.kubernetes.io";

const { privateKey, publicKey } = generateEcKeys();
const keys = { signingKeyPem: privatePem(privateKey), publicKeysPem: [publicPem(publicKey)] };
const account = { namespace: "team", name: "robot", uid: "robot-uid" };
const groups = ["system:serviceaccounts", "system:serviceaccounts:team", "system:authenticated"];
const node = { name: "one", uid: "one-uid" };
const toPod: BoundObject = { kind: "Pod", name: "web", uid: "web-uid", node };
const toSecret: BoundObject = { kind: "Secret", name: "key", uid: "key-uid" };
const toNode: BoundObject = { kind: "Node", ...node };

const setElapsed = (ms: number) => setSystemTime(Date.parse(START) + ms);
beforeEach(() => void setElapsed(0));
afterEach(() => void setSystemTime());

/** An issuer, and the objects of its cluster. */
function setUp(options: Partial<ServiceAccountTokenOptions> = {}) {
  const objects = new Map<string, KubeObject>([
    ["serviceaccounts/team/robot", { metadata: { ...account } }],
    ["pods/team/web", { metadata: { uid: "web-uid" } }],
    ["secrets/team/key", { metadata: { uid: "key-uid" } }],
    ["nodes/one", { metadata: { uid: "one-uid" } }],
  ]);
  const tokens = new ServiceAccountTokens({
    issuer: ISSUER,
    ...keys,
    lookup: {
      serviceAccount: (namespace, name) => objects.get(`serviceaccounts/${namespace}/${name}`),
      pod: (namespace, name) => objects.get(`pods/${namespace}/${name}`),
      secret: (namespace, name) => objects.get(`secrets/${namespace}/${name}`),
      node: (name) => objects.get(`nodes/${name}`),
    },
    ...options,
  });
  return { tokens, objects };
}

const sign = (claims: object, key: KeyObject = privateKey, header = { alg: "ES256" }) =>
  new SignJWT({ ...claims }).setProtectedHeader(header).sign(key);

const validClaims = {
  iss: ISSUER,
  aud: [ISSUER],
  exp: START_SECONDS + 600,
  "kubernetes.io": { namespace: "team", serviceaccount: { name: "robot", uid: "robot-uid" } },
};

test("a token without a kid, as earlier releases signed it, is still valid", async () => {
  const publicKeysPem = [generateEcKeys().publicKey, publicKey].map(publicPem);
  const { tokens } = setUp({ publicKeysPem });
  const { token } = await tokens.create(account, { audiences: [] });
  expect(decodeProtectedHeader(token).kid).toMatch(/^[\w-]{43}$/);
  expect((await tokens.verify(await sign(decodeJwt(token))))?.name).toBe(USERNAME);
});

describe.each<[string, string, BoundObject | undefined]>([
  ["service account", "serviceaccounts/team/robot", undefined],
  ["pod's service account", "serviceaccounts/team/robot", toPod],
  ["pod", "pods/team/web", toPod],
  ["Secret", "secrets/team/key", toSecret],
  ["node", "nodes/one", toNode],
])("a token's %s", (_, key, bound) => {
  test("must exist, with the same UID", async () => {
    const { tokens, objects } = setUp();
    const { token } = await tokens.create(account, { audiences: [] }, bound);
    expect((await tokens.verify(token))?.name).toBe(USERNAME);
    objects.get(key)!.metadata.uid = "recreated";
    expect(await tokens.verify(token)).toBeUndefined();
    objects.delete(key);
    expect(await tokens.review(token)).toBeUndefined();
  });

  test("counts as deleted a minute after its deletionTimestamp", async () => {
    const { tokens, objects } = setUp();
    const { token } = await tokens.create(account, { audiences: [] }, bound);
    objects.get(key)!.metadata.deletionTimestamp = START;
    setElapsed(60_000);
    expect((await tokens.verify(token))?.name).toBe(USERNAME);
    setElapsed(60_001);
    expect(await tokens.verify(token)).toBeUndefined();
  });
});

describe("verification", () => {
  test("a pod's token stays valid after its node is deleted", async () => {
    const { tokens, objects } = setUp();
    const { token } = await tokens.create(account, { audiences: [] }, toPod);
    objects.delete("nodes/one");
    expect((await tokens.verify(token))?.name).toBe(USERNAME);
  });

  const nodeExtra = { [`${EXTRA}/node-name`]: ["one"], [`${EXTRA}/node-uid`]: ["one-uid"] };
  const podExtra = { [`${EXTRA}/pod-name`]: ["web"], [`${EXTRA}/pod-uid`]: ["web-uid"] };
  test.each([
    ["pod", toPod, { ...podExtra, ...nodeExtra }],
    ["node", toNode, nodeExtra],
    ["Secret", toSecret, {}],
  ])("the user of a token bound to a %s has its extras", async (_, bound, extra) => {
    const { tokens } = setUp();
    const { token, id } = await tokens.create(account, { audiences: [] }, bound);
    expect(await tokens.verify(token)).toEqual({
      name: USERNAME,
      uid: "robot-uid",
      groups,
      extra: { [`${EXTRA}/credential-id`]: [id], ...extra },
    });
  });

  test("a token without a jti has no credential ID", async () => {
    expect((await setUp().tokens.verify(await sign(validClaims)))?.extra).toEqual({});
  });

  test("a token expires a minute after its exp, even if it was verified before", async () => {
    const { tokens } = setUp();
    const token = await sign(validClaims);
    setElapsed(659_999);
    expect(await tokens.verify(token)).toBeDefined();
    setElapsed(660_001);
    const notes = new TokenNotes();
    expect(await tokens.verify(token, notes)).toBeUndefined();
    expect(notes.problems).toEqual(["service account token has expired"]);
  });

  test.each([
    ["no exp", { exp: undefined }],
    ["no audience", { aud: undefined }],
    ["the nbf of an API server whose clock is ahead", { nbf: START_SECONDS + 59 }],
  ])("a token with %s is valid", async (_, change) => {
    const token = await sign({ ...validClaims, ...change });
    expect((await setUp().tokens.verify(token))?.name).toBe(USERNAME);
  });

  test("a token is valid before the cache has its service account", async () => {
    let cached: KubeObject | undefined;
    const find = () => cached;
    const whenFresh = mock(async () => {
      cached = { metadata: account };
    });
    const lookup = { serviceAccount: find, pod: find, secret: find, node: find, whenFresh };
    const { tokens } = setUp({ lookup });
    const token = await sign(validClaims);
    expect((await tokens.verify(token))?.name).toBe(USERNAME);
    await tokens.verify(token);
    expect(whenFresh).toHaveBeenCalledTimes(1);
  });

  test.each([
    ["an unknown issuer", { iss: "https://other.test" }],
    ["an nbf in the future", { nbf: START_SECONDS + 300 }],
    ["a part of the audience", { aud: ["https://issuer"] }],
    ["no kubernetes.io claim", { "kubernetes.io": undefined }],
  ])("a token with %s is invalid", async (_, change) => {
    const token = await sign({ ...validClaims, ...change });
    expect(await setUp().tokens.verify(token)).toBeUndefined();
  });

  test("a verified token does not make its changed copy valid", async () => {
    const { tokens } = setUp();
    expect(await tokens.verify(await sign(validClaims))).toBeDefined();
    expect(
      await tokens.verify(await sign(validClaims, generateEcKeys().privateKey)),
    ).toBeUndefined();
  });

  test("the other issuers are accepted, and all issuers are the default audiences", async () => {
    const { tokens } = setUp({ otherIssuers: ["old"], audiences: [] });
    expect(tokens.audiences).toEqual([ISSUER, "old"]);
    const token = await sign({ ...validClaims, iss: "old", aud: "old" });
    expect((await tokens.review(token))?.audiences).toEqual(["old"]);
  });

  test("--api-audiences replaces the issuer as the audience", async () => {
    const { tokens } = setUp({ audiences: ["api"] });
    expect(await tokens.verify(await sign(validClaims))).toBeUndefined();
    const token = await sign({ ...validClaims, aud: ["api", "vault", "mesh"] });
    expect((await tokens.review(token))?.audiences).toEqual(["api"]);
    expect((await tokens.review(token, ["vault", "other"]))?.audiences).toEqual(["vault"]);
  });

  test.each([
    ["ES384", () => generateKeyPairSync("ec", { namedCurve: "P-384" })],
    ["ES512", () => generateKeyPairSync("ec", { namedCurve: "P-521" })],
    ["EdDSA", () => generateKeyPairSync("ed25519")],
  ])("a token signed with %s is verified by the key of its type", async (alg, generate) => {
    const pair = generate();
    const { tokens } = setUp({ publicKeysPem: [publicKey, pair.publicKey].map(publicPem) });
    const token = await sign(validClaims, pair.privateKey, { alg });
    expect((await tokens.verify(token))?.name).toBe(USERNAME);
  });

  test("an RSA key that is too short verifies nothing, and causes no error", async () => {
    const short = generateKeyPairSync("rsa", { modulusLength: 1024 });
    const { tokens } = setUp({ publicKeysPem: [publicPem(short.publicKey)] });
    const signed = [{ alg: "RS256" }, validClaims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const signature = createSign("sha256").update(signed).sign(short.privateKey, "base64url");
    expect(await tokens.verify(`${signed}.${signature}`)).toBeUndefined();
  });

  test("a token that uses the public key as an HMAC secret is invalid", async () => {
    const token = await new SignJWT(validClaims)
      .setProtectedHeader({ alg: "HS256" })
      .sign(Buffer.from(publicPem(publicKey)));
    expect(await setUp().tokens.verify(token)).toBeUndefined();
  });
});

describe("a legacy token", () => {
  async function setUpSecret(change: object = {}) {
    const onLegacyTokenUsed = mock();
    const { tokens, objects } = setUp({ audiences: ["api", "mesh"], onLegacyTokenUsed });
    const claims = legacyTokenClaims({ metadata: account }, "robot-token");
    const token = await sign({ ...claims, iss: LEGACY_TOKEN_ISSUER, ...change });
    const secret: core.Secret = { metadata: { name: "robot-token" }, data: { token: btoa(token) } };
    objects.set("secrets/team/robot-token", secret);
    const owner = objects.get("serviceaccounts/team/robot")!;
    return { tokens, objects, token, secret, owner, onLegacyTokenUsed };
  }
  type Cluster = Awaited<ReturnType<typeof setUpSecret>>;

  test("authenticates its service account, and each use is reported", async () => {
    const { tokens, token, secret, onLegacyTokenUsed } = await setUpSecret();
    expect(await tokens.verify(token)).toEqual({ name: USERNAME, uid: "robot-uid", groups });
    await tokens.verify(token);
    expect(onLegacyTokenUsed.mock.calls).toEqual([[secret], [secret]]);
  });

  test("is valid only for the API server's audiences", async () => {
    const { tokens, token } = await setUpSecret();
    expect((await tokens.review(token, ["vault", "mesh"]))?.audiences).toEqual(["mesh"]);
    expect(await tokens.review(token, ["vault"])).toBeUndefined();
  });

  test("is invalid if its subject is another service account", async () => {
    const { tokens, token } = await setUpSecret({ sub: "system:serviceaccount:team:other" });
    expect(await tokens.verify(token)).toBeUndefined();
  });

  test.each<[string, (cluster: Cluster) => unknown]>([
    ["Secret is deleted", ({ objects }) => objects.delete("secrets/team/robot-token")],
    ["Secret is terminating", ({ secret }) => (secret.metadata.deletionTimestamp = START)],
    ["Secret has another token", ({ secret }) => (secret.data = { token: btoa("other") })],
    ["Secret is empty", ({ secret }) => (secret.data = undefined)],
    ["service account is deleted", ({ objects }) => objects.delete("serviceaccounts/team/robot")],
    ["service account is terminating", ({ owner }) => (owner.metadata.deletionTimestamp = START)],
    ["service account is recreated", ({ owner }) => (owner.metadata.uid = "recreated")],
  ])("is invalid once its %s", async (_, change) => {
    const cluster = await setUpSecret();
    expect(await cluster.tokens.verify(cluster.token)).toBeDefined();
    change(cluster);
    expect(await cluster.tokens.verify(cluster.token)).toBeUndefined();
    expect(cluster.onLegacyTokenUsed).toHaveBeenCalledTimes(1);
  });

  test("is invalid with the label legacy-token-invalid-since, but its use is reported", async () => {
    const { tokens, token, secret, onLegacyTokenUsed } = await setUpSecret();
    secret.metadata.labels = { [INVALID_SINCE_LABEL]: "2029-12-31" };
    expect(await tokens.verify(token)).toBeUndefined();
    expect(onLegacyTokenUsed).toHaveBeenCalledWith(secret);
  });
});

describe("issuing", () => {
  test("a token has upstream's claims, and lasts an hour by default", async () => {
    setElapsed(900);
    const { tokens } = setUp({ otherIssuers: ["old"] });
    const { token, id, expirationTimestamp } = await tokens.create(
      account,
      { audiences: [] },
      toPod,
    );
    expect(decodeJwt(token)).toEqual({
      iss: ISSUER,
      sub: USERNAME,
      aud: [ISSUER, "old"],
      jti: id.replace("JTI=", ""),
      iat: START_SECONDS,
      nbf: START_SECONDS,
      exp: START_SECONDS + 3600,
      "kubernetes.io": {
        namespace: "team",
        serviceaccount: { name: "robot", uid: "robot-uid" },
        pod: { name: "web", uid: "web-uid" },
        node,
      },
    });
    expect(expirationTimestamp).toBe("2030-01-01T01:00:00Z");
  });

  test("expirationSeconds is from 600 to 2^32", async () => {
    const { tokens } = setUp();
    const create = (expirationSeconds: number) =>
      tokens.create(account, { audiences: [], expirationSeconds });
    for (const seconds of [600, 2 ** 32])
      expect(decodeJwt((await create(seconds)).token).exp).toBe(START_SECONDS + seconds);
    await expect(create(599)).rejects.toThrow("599: may not specify a duration less than 10");
    await expect(create(2 ** 32 + 1)).rejects.toThrow("may not specify a duration larger than");
  });

  test("a server without a signing key names the flag", async () => {
    const { tokens } = setUp({ signingKeyPem: undefined });
    await expect(tokens.create(account, { audiences: [] })).rejects.toThrow(
      "--service-account-signing-key-file",
    );
  });

  const podSpec = { audiences: [], expirationSeconds: POD_TOKEN_SECONDS };
  test.each([
    [0, 365 * 86_400],
    [7200, 7200],
    [2 ** 31, 365 * 86_400],
  ])("with maxSeconds %d, a pod's default token lasts %d seconds", async (maxSeconds, lifetime) => {
    const { tokens } = setUp({ extendsPodTokens: true, maxSeconds });
    const { token, expirationTimestamp } = await tokens.create(account, podSpec, toPod);
    expect(decodeJwt(token)).toMatchObject({
      exp: START_SECONDS + lifetime,
      "kubernetes.io": { warnafter: START_SECONDS + POD_TOKEN_SECONDS },
    });
    // The kubelet still replaces it after an hour.
    expect(expirationTimestamp).toBe("2030-01-01T01:00:07Z");
  });

  test.each([
    ["the flag is off", false, podSpec, toPod],
    ["it is bound to a Secret", true, podSpec, toSecret],
    ["it is not bound", true, podSpec, undefined],
    ["it has another lifetime", true, { ...podSpec, expirationSeconds: 3608 }, toPod],
    ["it has a further audience", true, { ...podSpec, audiences: [ISSUER, "vault"] }, toPod],
  ])("a token is not extended if %s", async (_, extendsPodTokens, spec, bound) => {
    const { token } = await setUp({ extendsPodTokens }).tokens.create(account, spec, bound);
    const claims = decodeJwt(token);
    expect(claims.exp).toBe(START_SECONDS + spec.expirationSeconds);
    expect(claims["kubernetes.io"]).not.toHaveProperty("warnafter");
  });
});

describe("with an external signer", () => {
  const signerOf = (findKeys: Signer["keys"]): Signer => ({
    maxSeconds: 1200,
    cacheSeconds: 60,
    sign: (claims) => sign(claims),
    keys: findKeys,
  });

  test("the lower of the two limits is the longest lifetime", () => {
    const signer = signerOf(async () => []);
    const limits = [0, 900, 1800].map(
      (maxSeconds) => setUp({ signer, maxSeconds }).tokens.maxSeconds,
    );
    expect(limits).toEqual([1200, 900, 1200]);
  });

  test("another issuer's token does not wait for the signer's keys", async () => {
    const { tokens } = setUp({ signer: signerOf(() => Promise.reject(new Error("asked"))) });
    expect(await tokens.verify(await sign({ iss: "https://other.example" }))).toBeUndefined();
  });

  test("only the signer's current keys with the token's kid verify it", async () => {
    const findKeys = mock<Signer["keys"]>(async () => []);
    findKeys.mockResolvedValueOnce([{ id: "a", key: publicKey, isPublished: true }]);
    const { tokens } = setUp({ signer: signerOf(findKeys) });
    const header = { alg: "ES256", kid: "a" };
    const token = await sign(validClaims, privateKey, header);
    expect((await tokens.verify(token))?.name).toBe(USERNAME);
    expect(await tokens.verify(token)).toBeUndefined();
    expect(await tokens.verify(await sign(validClaims))).toBeUndefined();
    expect(findKeys.mock.calls).toEqual([["a"], ["a"], [""]]);
  });

  test("an unexpected error is not mistaken for an invalid token", async () => {
    const key = {
      get asymmetricKeyType(): never {
        throw new Error("broken");
      },
    } as Partial<KeyObject> as KeyObject;
    const { tokens } = setUp({
      signer: signerOf(async () => [{ id: "", key, isPublished: true }]),
    });
    await expect(tokens.verify(await sign(validClaims))).rejects.toThrow("broken");
  });

  test("a token that is no JWT causes no lookup of keys", async () => {
    const findKeys = mock<Signer["keys"]>(async () => []);
    expect(await setUp({ signer: signerOf(findKeys) }).tokens.verify("opaque")).toBeUndefined();
    expect(findKeys).not.toHaveBeenCalled();
  });
});
