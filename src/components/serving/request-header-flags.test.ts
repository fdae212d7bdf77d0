import { expect, test } from "bun:test";
import { createPrivateKey, createPublicKey } from "node:crypto";
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";
import { checkProxyTrust, requestHeadersOf } from "./request-header-flags.ts";

const validity = { notBefore: new Date(0), notAfter: new Date(4e12) };
const ca = (commonName: string, issuer?: KeyPair, sameKeyAs?: KeyPair): KeyPair =>
  issueCertificate(
    { commonName, isCa: true, ...validity },
    issuer,
    sameKeyAs && {
      privateKey: createPrivateKey(sameKeyAs.key),
      publicKey: createPublicKey(sameKeyAs.key),
    },
  );

const root = ca("root");
const other = ca("other");
const below = ca("below", root);

const check = (proxyCas: KeyPair[], clientCas: KeyPair[], allowedNames: string[] = []) => {
  const bundle = (cas: KeyPair[]) => cas.map(({ cert }) => cert).join("\n");
  const headers = { usernameHeaders: [], uidHeaders: [], groupHeaders: [], extraHeadersPrefix: [] };
  return () =>
    checkProxyTrust({ ...headers, clientCa: bundle(proxyCas), allowedNames }, bundle(clientCas));
};

test.each([
  ["one CA", [root], [root]],
  ["bundles with a common CA", [other, below], [ca("third"), below]],
  ["two certificates of one key", [below], [ca("below", other, below)]],
  ["a proxy CA that has signed the client CA", [root], [below]],
])("with %s, only --requestheader-allowed-names tells a proxy from a user", (_, proxy, client) => {
  expect(check(proxy, client)).toThrow("--requestheader-allowed-names must be specified");
  expect(check(proxy, client, ["front-proxy"])).not.toThrow();
});

test("separate CAs need no allowed names, nor does a proxy CA below the client CA", () => {
  expect(check([root], [other])).not.toThrow();
  expect(check([below], [root])).not.toThrow();
  expect(check([root], [])).not.toThrow();
});

test("without a proxy's CA no header is trusted, and with one no empty name or prefix", () => {
  const flags = (prefixes: string[]) => ({
    "requestheader-allowed-names": [],
    "requestheader-username-headers": ["X-Remote-User"],
    "requestheader-uid-headers": [],
    "requestheader-group-headers": [],
    "requestheader-extra-headers-prefix": prefixes,
  });
  expect(requestHeadersOf(flags([]), undefined)).toBeUndefined();
  expect(() => checkProxyTrust(undefined, root.cert)).not.toThrow();
  expect(requestHeadersOf(flags([]), root.cert)?.usernameHeaders).toEqual(["X-Remote-User"]);
  expect(() => requestHeadersOf(flags(["X-Extra-", " "]), root.cert)).toThrow(
    'empty value in "requestheader-extra-headers-prefix"',
  );
});
