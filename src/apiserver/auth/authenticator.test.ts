import { describe, expect, mock, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import {
  generateEcKeys,
  issueCertificate,
  privatePem,
  publicPem,
} from "../../platform/crypto/certificate.ts";
import { anonymous } from "../model/request.ts";
import { Authenticator, type AuthenticatorOptions, bearerTokenOf } from "./authenticator.ts";
import { ServiceAccountTokens } from "./service-account-tokens.ts";
import { parseTokenFile } from "./tokens/file.ts";
import type { TokenIdentity, TokenSource } from "./tokens/source.ts";

const AUTHENTICATED = "system:authenticated";

const { privateKey, publicKey } = generateEcKeys();
const account = { namespace: "team", name: "robot", uid: "1" };
const find = () => ({ metadata: account });
const serviceAccounts = new ServiceAccountTokens({
  issuer: "https://issuer.test",
  audiences: ["api", "mesh"],
  signingKeyPem: privatePem(privateKey),
  publicKeysPem: [publicPem(publicKey)],
  lookup: { serviceAccount: find, pod: find, secret: find, node: find },
});
const tokens = [{ token: "static", user: "jane" }];
const jane = { name: "jane", groups: [AUTHENTICATED] };
const joe = { name: "joe", groups: [AUTHENTICATED] };

const certificateOf = (commonName: string, uids: string[] = []): Uint8Array =>
  new X509Certificate(
    issueCertificate({ commonName, uids, notBefore: new Date(), notAfter: new Date() }).cert,
  ).raw;

const sourceOf = (identity: TokenIdentity | undefined) => ({
  authenticateToken: mock<TokenSource["authenticateToken"]>(async () => identity),
});

const withSources = (...sources: TokenSource[]) =>
  new Authenticator({ tokens, serviceAccounts, sources: () => sources });

test.each([
  ["Bearer abc", "abc"],
  ["  bEARER   abc ", "abc"],
  ["Bearer", undefined],
  ["Bearerabc", undefined],
  ["Bearer abc def", "abc"],
  ["Basic abc", undefined],
  ["NotBearer abc", undefined],
])("the header %j has the bearer token %j", (header, token) => {
  expect(bearerTokenOf(header)).toBe(token);
});

describe("a request", () => {
  const authenticator = new Authenticator({ tokens });

  test("with a certificate and a token is of the certificate's user", async () => {
    const certificate = certificateOf("joe");
    const user = await authenticator.authenticate({ certificate, authorization: "Bearer static" });
    expect(user.name).toBe("joe");
  });

  test("with a certificate that has no CN is anonymous, or of its token's user", async () => {
    const certificate = certificateOf("");
    expect(await authenticator.authenticate({ certificate })).toBe(anonymous);
    expect(
      await authenticator.authenticate({ certificate, authorization: "Bearer static" }),
    ).toEqual(jane);
  });

  test("with an unverified certificate is rejected, unless it has a valid token", async () => {
    const authenticate = (authorization?: string) =>
      authenticator.authenticate({ certificateError: "expired", authorization });
    await expect(authenticate()).rejects.toThrow("Unauthorized");
    await expect(authenticate("Basic static")).rejects.toThrow("Unauthorized");
    expect(await authenticate("Bearer static")).toEqual(jane);
  });

  test.each([[[""]], [["1", "2"]]])(
    "with the certificate UIDs %j is rejected, unless it has a valid token",
    async (uids) => {
      const certificate = certificateOf("joe", uids);
      await expect(authenticator.authenticate({ certificate })).rejects.toThrow("Unauthorized");
      expect(
        await authenticator.authenticate({ certificate, authorization: "Bearer static" }),
      ).toEqual(jane);
    },
  );

  test("with another scheme than Bearer is anonymous", async () => {
    expect(await authenticator.authenticate({ authorization: "Basic static" })).toBe(anonymous);
  });

  test("keeps its certificate's credential ID, which no other certificate has", async () => {
    const extraOf = async (certificate: Uint8Array) =>
      (await authenticator.authenticate({ certificate })).extra;
    const certificate = certificateOf("joe");
    const first = await extraOf(certificate);
    expect(await extraOf(certificateOf("joe"))).not.toEqual(first);
    expect(await extraOf(certificate)).toEqual(first);
  });

  test("with a service account token needs one of the API server's audiences", async () => {
    const authenticate = async (audience: string) => {
      const { token } = await serviceAccounts.create(account, { audiences: [audience] });
      return withSources().authenticate({ authorization: `Bearer ${token}` });
    };
    expect((await authenticate("mesh")).name).toBe("system:serviceaccount:team:robot");
    await expect(authenticate("vault")).rejects.toThrow("Unauthorized");
  });
});

describe("a static token", () => {
  test("is of the user on its last line", async () => {
    const authenticator = new Authenticator({
      tokens: [
        { token: "a", user: "root", groups: ["system:masters"] },
        { token: "a", user: "jane", uid: "7", groups: ["dev"] },
        { token: "b", user: "joe", uid: "" },
      ],
    });
    expect(await authenticator.authenticate({ authorization: "Bearer a" })).toEqual({
      name: "jane",
      uid: "7",
      groups: ["dev", AUTHENTICATED],
    });
    expect(await authenticator.authenticate({ authorization: "Bearer b" })).toEqual(joe);
  });

  test("file has comments, spaces and unquoted groups", () => {
    expect(parseTokenFile('  # a,b,c\n t1 , jane , 1 ,dev\r\nt2,joe,,""')).toEqual([
      { token: "t1", user: "jane", uid: "1", groups: ["dev"] },
      { token: "t2", user: "joe", uid: "", groups: [] },
    ]);
  });

  test("file is CSV, whose further columns and lines without a token are ignored", () => {
    expect(parseTokenFile(',joe,2\n"t","a ""b"", c",1,dev,ops')).toEqual([
      { token: "t", user: 'a "b", c', uid: "1", groups: ["dev"] },
    ]);
  });

  test.each(["t,jane", 't,jane,1,"a', 't,"jane"s,1'])("line %j is invalid", (line) => {
    expect(() => parseTokenFile(`# users\n\n${line}`)).toThrow("token file line 3:");
  });
});

describe("token sources", () => {
  const bearer = { authorization: "Bearer opaque" };

  test("get the token and the API server's audiences, until one knows the token", async () => {
    const sources = [sourceOf(undefined), sourceOf({ user: joe }), sourceOf({ user: jane })];
    expect(await withSources(...sources).authenticate(bearer)).toEqual(joe);
    expect(sources.map(({ authenticateToken }) => authenticateToken.mock.calls)).toEqual([
      [["opaque", ["api", "mesh"]]],
      [["opaque", ["api", "mesh"]]],
      [],
    ]);
  });

  test("never see a static token or a service account token", async () => {
    const source = sourceOf({ user: joe });
    const { token } = await serviceAccounts.create(account, { audiences: [] });
    for (const known of ["static", token]) {
      await withSources(source).authenticate({ authorization: `Bearer ${known}` });
      await withSources(source).review(known, []);
    }
    expect(source.authenticateToken).not.toHaveBeenCalled();
  });

  test("that fail authenticate nobody, and do not stop the next", async () => {
    const failing = { authenticateToken: () => Promise.reject(new Error("expired")) };
    await expect(withSources(failing).authenticate(bearer)).rejects.toThrow("Unauthorized");
    expect(await withSources(failing, sourceOf({ user: joe })).authenticate(bearer)).toEqual(joe);
  });

  test("that match no audience authenticate nobody, and do not stop the next", async () => {
    const forOthers = sourceOf({ user: jane, audiences: [] });
    await expect(withSources(forOthers).authenticate(bearer)).rejects.toThrow("Unauthorized");
    expect(await withSources(forOthers, sourceOf({ user: joe })).authenticate(bearer)).toEqual(joe);
  });

  test.each([
    ["joe", [], [AUTHENTICATED]],
    ["joe", ["dev"], ["dev", AUTHENTICATED]],
    ["joe", [AUTHENTICATED, "dev"], [AUTHENTICATED, "dev"]],
    ["joe", ["dev", "system:unauthenticated"], ["dev", "system:unauthenticated"]],
    ["system:anonymous", [], []],
  ])("give the user %s with the groups %j the groups %j", async (name, groups, expected) => {
    const authenticator = withSources(sourceOf({ user: { name, uid: "7", groups } }));
    expect(await authenticator.authenticate(bearer)).toEqual({ name, uid: "7", groups: expected });
  });
});

describe("a TokenReview", () => {
  const options: AuthenticatorOptions = { tokens, sources: () => [sourceOf({ user: jane })] };

  describe.each(["static", "opaque"])("of the token %j", (token) => {
    test.each([
      [[], ["api", "mesh"]],
      [["vault", "mesh"], ["mesh"]],
    ])("for %j returns the API server's audiences %j", async (requested, audiences) => {
      const authenticator = new Authenticator({ ...options, serviceAccounts });
      expect(await authenticator.review(token, requested)).toEqual({ user: jane, audiences });
    });

    test("fails for another audience", async () => {
      const authenticator = new Authenticator({ ...options, serviceAccounts });
      expect(await authenticator.review(token, ["vault"])).toBeUndefined();
    });

    test("on a server without audiences passes only if it requests none", async () => {
      const authenticator = new Authenticator(options);
      expect(await authenticator.review(token, [])).toEqual({ user: jane, audiences: [] });
      expect(await authenticator.review(token, ["vault"])).toBeUndefined();
    });
  });

  test("of a service account token is for the requested audiences, or the server's", async () => {
    const audiencesOf = async (issued: string, requested: string[]) => {
      const { token } = await serviceAccounts.create(account, { audiences: [issued] });
      return (await withSources().review(token, requested))?.audiences;
    };
    expect(await audiencesOf("vault", ["vault"])).toEqual(["vault"]);
    expect(await audiencesOf("vault", [])).toBeUndefined();
    expect(await audiencesOf("api", [])).toEqual(["api"]);
    expect(await audiencesOf("api", ["vault"])).toBeUndefined();
  });

  test("passes its audiences to a source, and returns those that the source confirms", async () => {
    const source = sourceOf({ user: joe, audiences: ["vault"] });
    expect(await withSources(source).review("opaque", ["vault", "mesh"])).toEqual({
      user: joe,
      audiences: ["vault"],
    });
    expect(source.authenticateToken).toHaveBeenCalledWith("opaque", ["vault", "mesh"]);
  });
});
