import { describe, expect, mock, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { forbidden, unauthorized } from "../../api/status.ts";
import { testPki } from "../../testing/certificates.ts";
import type { Credentials } from "../auth/authenticator.ts";
import { FrontProxy } from "../http/front-proxy.ts";
import type { ApiPeer } from "../http/incoming.ts";
import { ApiMetrics } from "../http/metrics.ts";
import { textReply } from "../http/reply.ts";
import type { Purpose } from "../http/request-state.ts";
import { anonymous, type UserInfo } from "../model/request.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { type AuthenticationOptions, withAuthentication } from "./authentication.ts";

const pki = testPki();
const certificate = new X509Certificate(pki.issue("client").cert).raw;

const bob: UserInfo = { name: "bob", groups: [] };
const asBob = { authorization: "Bearer bob" };
const usersByHeader: Record<string, UserInfo> = {
  "Bearer bob": bob,
  "Bearer anonymous": { name: "system:anonymous", groups: [] },
  "Bearer guest": { name: "guest", groups: ["system:unauthenticated"] },
};

/** A chain that responds with the name of the request's user. */
function setUp(options: Partial<AuthenticationOptions> = {}, purpose?: Purpose) {
  const authenticate = mock(async ({ authorization }: Credentials) => {
    const user = authorization ? usersByHeader[authorization] : anonymous;
    if (!user) throw unauthorized();
    return user;
  });
  const check = mock<AuthenticationOptions["revocation"]["check"]>(() => undefined);
  const metrics = new ApiMetrics();
  const filter = withAuthentication(
    {
      authenticator: { authenticate },
      revocation: { check },
      closesUnauthenticated: true,
      allowsAnonymous: (path) => path === "/healthz",
      ...options,
    },
    metrics,
  );
  const chain = chainOf([filter], (c) => textReply(200, c.env.state.user.name), purpose);
  return { chain, authenticate, check, metrics };
}

const peerOf = (fields: Partial<ApiPeer>): ApiPeer => ({
  address: "@",
  certificate: undefined,
  certificateError: undefined,
  ...fields,
});

function frontProxyOf(clientCa: string): FrontProxy {
  const headerNames = {
    clientCa,
    allowedNames: [],
    usernameHeaders: ["x-remote-user"],
    uidHeaders: [],
    groupHeaders: [],
    extraHeadersPrefix: [],
  };
  return new FrontProxy(headerNames, Date.now);
}

test("the credentials decide the user", async () => {
  const { chain, authenticate } = setUp();
  const tls = { certificate, certificateError: "expired" };
  const request = requestOf("GET /api", asBob, peerOf(tls));
  expect((await chain(request)).payload).toBe("bob");
  expect(request.state.authenticatedUser).toBe(bob);
  expect(authenticate).toHaveBeenCalledWith({ ...tls, ...asBob }, expect.anything());
});

test("an anonymous request is served only on the allowed paths", async () => {
  const { chain } = setUp();
  expect((await chain(requestOf("GET /healthz"))).payload).toBe("system:anonymous");
  expect((await chain(requestOf("GET /healthz/../api"))).code).toBe(401);
});

test("invalid credentials are rejected even on a path for anonymous requests", async () => {
  const request = requestOf("GET /healthz", { authorization: "Bearer wrong" });
  expect((await setUp().chain(request)).code).toBe(401);
  expect(request.state.authenticatedUser).toBeUndefined();
});

test("a request that only asks for its user does not reach the handler", async () => {
  const request = requestOf("GET /api", asBob);
  expect((await setUp({}, "authentication").chain(request)).status).toBe(204);
  expect(request.state.authenticatedUser).toBe(bob);
});

test("the embedding program's user comes first, then a front proxy's, then the token's", async () => {
  const { chain } = setUp({ frontProxy: frontProxyOf(pki.ca) });
  const userOf = async (peer: Partial<ApiPeer>) =>
    (await chain(requestOf("GET /api", { ...asBob, "x-remote-user": "carol" }, peerOf(peer))))
      .payload;
  expect(await userOf({ unverified: certificate, user: { name: "dave", groups: [] } })).toBe(
    "dave",
  );
  expect(await userOf({ unverified: certificate })).toBe("carol");
  expect(await userOf({})).toBe("bob");
});

describe("a client certificate", () => {
  test.each([
    ["GET /api/v1/pods", "pods"],
    ["DELETE /api/v1/pods", undefined],
    ["GET /api", undefined],
  ])("is checked for revocation on %s, as a read of %p", async (line, resource) => {
    const { chain, check } = setUp();
    const subscribe = () => () => {};
    check.mockReturnValue(subscribe);
    const request = requestOf(line, asBob, peerOf({ certificate }));
    await chain(request);
    expect(check.mock.calls).toEqual([[bob, certificate, resource]]);
    expect(request.state.subscribeToRevocation).toBe(subscribe);
  });

  test("that is revoked authenticates nobody", async () => {
    const { chain, check } = setUp();
    check.mockImplementation(() => {
      throw forbidden({ resource: "nodes" }, "one", "the node has left");
    });
    const request = requestOf("GET /api", asBob, peerOf({ certificate }));
    expect((await chain(request)).code).toBe(403);
    expect(request.state.authenticatedUser).toBeUndefined();
  });

  test("without a CN is anonymous, unless the front proxy's CA refuses it", async () => {
    const codeWith = async (frontProxy?: FrontProxy): Promise<number> =>
      (await setUp({ frontProxy }).chain(requestOf("GET /healthz", {}, peerOf({ certificate }))))
        .code;
    expect(await codeWith()).toBe(200);
    expect(await codeWith(frontProxyOf(pki.ca))).toBe(200);
    expect(await codeWith(frontProxyOf(testPki().ca))).toBe(401);
  });

  test("has its expiry recorded in the metrics, even if it is refused", async () => {
    const { chain, metrics } = setUp();
    for (const unverified of [certificate, Uint8Array.of(1)])
      expect((await chain(requestOf("GET /api", {}, peerOf({ unverified })))).code).toBe(401);
    await chain(requestOf("GET /api", asBob, peerOf({ certificate })));
    await chain(requestOf("GET /api", asBob));
    expect(metrics.histograms.flatMap((histogram) => histogram.lines())).toContain(
      "apiserver_client_certificate_expiration_seconds_count 2",
    );
  });
});

describe.each([true, false])("with closesUnauthenticated %p", (closesUnauthenticated) => {
  test.each([
    ["/healthz", "", true],
    ["/api", "", true],
    ["/api", "Bearer wrong", true],
    ["/api", "Bearer anonymous", true],
    ["/api", "Bearer guest", true],
    ["/api", "Bearer bob", false],
  ])(
    "a request for %s with %j counts as unauthenticated for GOAWAY (CVE-2023-44487): %p",
    async (path, authorization, isUnauthenticated) => {
      const goAway = mock();
      const { chain } = setUp({ closesUnauthenticated });
      await chain(requestOf(`GET ${path}`, { authorization }, peerOf({ goAway })));
      expect(goAway).toHaveBeenCalledTimes(closesUnauthenticated && isUnauthenticated ? 1 : 0);
    },
  );
});
