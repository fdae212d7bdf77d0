// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  type CertificateSpec,
  issueCertificate,
  type KeyPair,
} from "../../platform/crypto/certificate.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { lacks } from "../../testing/needs.ts";
import { FrontProxy } from "./front-proxy.ts";
import { Incoming } from "./incoming.ts";

const HOUR = 3_600_000;
const times = { notBefore: new Date(Date.now() - 2 * HOUR), notAfter: new Date(Date.now() + HOUR) };
const newCa = () => issueCertificate({ commonName: "proxies", isCa: true, ...times });
const ca = newCa();
const signed = (spec: Partial<CertificateSpec> = {}, by = ca) =>
  issueCertificate({ commonName: "proxy", usages: ["clientAuth"], ...times, ...spec }, by);
const requestHeaders = {
  clientCa: ca.cert,
  allowedNames: ["proxy"],
  usernameHeaders: ["X-User", "X-Remote-User"],
  uidHeaders: ["X-Remote-Uid"],
  groupHeaders: ["X-Remote-Group"],
  extraHeadersPrefix: ["X-Remote-Extra-"],
};
const root = { "x-user": "root", "x-remote-group": "system:masters" };
const bytes = (text: string) => Buffer.from(text).toString("latin1");

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ requestHeaders });
});
afterAll(() => s?.[Symbol.asyncDispose]());

/** The authenticated user, or the error's status code. */
async function whoami(pair: KeyPair | undefined, headers: Record<string, string>) {
  const response = await fetch(`${s.server}/apis/authentication.k8s.io/v1/selfsubjectreviews`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify({ apiVersion: "authentication.k8s.io/v1", kind: "SelfSubjectReview" }),
    tls: { ca: s.ca, ...(pair && { cert: pair.cert, key: pair.key }) },
  });
  const body = (await response.json()) as { status: { userInfo: unknown } };
  return response.ok ? body.status.userInfo : response.status;
}

test("a front proxy's certificate authenticates the user in its headers", async () => {
  const headers = {
    "x-remote-user": "zoe",
    "x-remote-uid": "7",
    "x-remote-group": "a, b",
    "x-remote-extra-example.com%2fscopes": "x",
    "x-remote-extra-50%": "y",
  };
  expect(await whoami(signed(), headers)).toEqual({
    username: "zoe",
    uid: "7",
    groups: ["a, b", "system:authenticated"],
    extra: { "example.com/scopes": ["x"], "50%": ["y"] },
  });
  expect(await whoami(signed(), { ...headers, "x-user": "first" })).toMatchObject({
    username: "first",
  });
});

test.each<[string, () => KeyPair]>([
  ["of another name", () => signed({ commonName: "other" })],
  ["of another authority that has the same name", () => signed({}, newCa())],
  ["that one of its certificates has signed", () => signed({}, signed())],
  ["that has ended", () => signed({ notAfter: new Date(Date.now() - HOUR) })],
  ["of a server", () => signed({ usages: ["serverAuth"] })],
])("a certificate %s authenticates no user", async (_, pair) => {
  expect(await whoami(pair(), root)).toBe(401);
});

test("a proxy's certificate is not a user's, and a user's is not a proxy's", async () => {
  expect(await whoami(signed({ organizations: ["system:masters"] }), {})).toBe(401);
  const user = s.pki.leaf({ name: "proxy", commonName: "proxy" });
  expect(await whoami(user, root)).toMatchObject({
    username: "proxy",
    groups: ["system:authenticated"],
  });
  // Anonymous users may not create this review.
  expect(await whoami(undefined, root)).toBe(403);
});

test("the headers are not forwarded, and a connection is trusted only until its certificate expires", () => {
  let now = Date.now();
  const proxy = new FrontProxy(requestHeaders, () => now);
  const unverified = Buffer.from(signed().cert.replace(/-----[^-]+-----/g, ""), "base64");
  const peer = { address: "", certificate: undefined, certificateError: "unknown", unverified };
  const kept = [":method", "GET", "accept", "x-user"];
  const ask = () => {
    const incoming = new Incoming(
      [...kept, "x-user", bytes("zoë"), "x-remote-extra-a", "1"],
      true,
      peer,
    );
    return [proxy.authenticate(incoming)?.name, incoming.fields];
  };
  expect(ask()).toEqual(["zoë", kept]);
  now += 2 * HOUR;
  expect(ask()).toEqual([undefined, kept]);
});

test.skipIf(lacks("kubectl"))("an impersonated user can have a non-ASCII name", async () => {
  const out = await s.kubectl([
    "auth",
    "whoami",
    "--as=zoë",
    "--as-group=équipe",
    "-o",
    "jsonpath={.status.userInfo}",
  ]);
  expect(JSON.parse(out)).toEqual({ username: "zoë", groups: ["équipe", "system:authenticated"] });
});
