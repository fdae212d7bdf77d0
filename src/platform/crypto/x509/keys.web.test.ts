import { describe, expect, test } from "bun:test";
import { privateEncrypt, publicDecrypt } from "node:crypto";
import { jwtVerify, SignJWT } from "jose";
import { issueCertificate, privatePem, publicPem } from "../certificate.ts";
import * as native from "./keys.ts";
import * as web from "./keys.web.ts";

const validity = {
  notBefore: new Date("2020-01-02T03:04:05Z"),
  notAfter: new Date("2060-01-02T03:04:05Z"),
};
const ca = issueCertificate({ commonName: "ca", isCa: true, ...validity });
const data = Buffer.from("signed");
const otherData = Buffer.from("not signed");
const curveNames = ["P-256", "P-384", "P-521"];
const rsaKeys = native.generateKeyPairSync("rsa", { modulusLength: 2048 });

describe.each([
  { name: "RSA", ...rsaKeys },
  { name: "Ed25519", ...native.generateKeyPairSync("ed25519") },
  ...curveNames.map((name) => ({
    name,
    ...native.generateKeyPairSync("ec", { namedCurve: name }),
  })),
])("a native $name key", ({ name, privateKey, publicKey }) => {
  test("is read in each of its formats", () => {
    for (const pem of [
      publicPem(publicKey),
      privatePem(privateKey),
      String(privateKey.export({ type: "pkcs8", format: "pem" })),
    ]) {
      const key = web.createPublicKey(pem.replaceAll("\n", "\r\n"));
      const { namedCurve, modulusLength } = publicKey.asymmetricKeyDetails ?? {};
      expect(key.export({ type: "spki", format: "pem" })).toBe(publicPem(publicKey));
      expect(publicKey.asymmetricKeyType).toBe(key.asymmetricKeyType);
      expect(key.asymmetricKeyDetails).toEqual({ namedCurve, modulusLength });
    }
  });

  test("makes signatures that verify only for the signed data", () => {
    const key = web.createPublicKey(publicPem(publicKey));
    for (const hash of name === "Ed25519"
      ? [null]
      : (["sha1", "sha256", "sha384", "sha512"] as const)) {
      const signature = native.sign(hash, data, privateKey);
      expect(web.verify(hash, data, key, signature)).toBe(true);
      expect(web.verify(hash, otherData, key, signature)).toBe(false);
    }
  });

  test("matches its own certificate", () => {
    const { cert, key } = issueCertificate({ commonName: name, ...validity }, ca, {
      privateKey,
      publicKey,
    });
    const certificate = new web.X509Certificate(cert);
    expect({ notBefore: certificate.validFromDate, notAfter: certificate.validToDate }).toEqual(
      validity,
    );
    expect(certificate.checkPrivateKey(web.createPrivateKey(key))).toBe(true);
    expect(certificate.checkPrivateKey(web.createPrivateKey(ca.key))).toBe(false);
    expect(certificate.verify(native.createPublicKey(ca.key))).toBe(true);
  });
});

test.each(["sha256", "sha384", "sha512"] as const)(
  "RSA-PSS with %s needs the signed data and a salt as long as the digest",
  (hash) => {
    const padding = native.constants.RSA_PKCS1_PSS_PADDING;
    const key = { key: web.createPublicKey(publicPem(rsaKeys.publicKey)), padding };
    const signWithSalt = (saltLength: number): Buffer =>
      native.sign(hash, data, { key: rsaKeys.privateKey, padding, saltLength });
    const signature = signWithSalt(web.constants.RSA_PSS_SALTLEN_DIGEST);
    expect(web.verify(hash, data, key, signature)).toBe(true);
    expect(web.verify(hash, otherData, key, signature)).toBe(false);
    expect(web.verify(hash, data, key, signWithSalt(8))).toBe(false);
  },
);

test("an RSA signature with bytes after the digest is invalid (CVE-2006-4339)", () => {
  const digestInfo = publicDecrypt(
    rsaKeys.publicKey,
    native.sign("sha256", data, rsaKeys.privateKey),
  );
  const key = web.createPublicKey(publicPem(rsaKeys.publicKey));
  const verifies = (content: Buffer): boolean =>
    web.verify("sha256", data, key, privateEncrypt(rsaKeys.privateKey, content));
  expect(verifies(digestInfo)).toBe(true);
  expect(verifies(Buffer.concat([digestInfo, otherData]))).toBe(false);
});

test.each(curveNames)(
  "node:crypto reads a generated %s key and verifies its signature",
  (namedCurve) => {
    const { privateKey, publicKey } = web.generateKeyPairSync("ec", { namedCurve });
    const pem = String(privateKey.export({ type: "sec1", format: "pem" }));
    expect(privateKey.export({ format: "jwk" })).toEqual(
      native.createPrivateKey(pem).export({ format: "jwk" }),
    );
    expect(publicKey.export({ format: "jwk" })).toEqual(
      native.createPublicKey(pem).export({ format: "jwk" }),
    );
    expect(native.verify("sha256", data, pem, web.sign("sha256", data, privateKey))).toBe(true);
  },
);

test("jose signs and verifies tokens with these keys", async () => {
  const token = await new SignJWT({ sub: "a" })
    .setProtectedHeader({ alg: "ES256" })
    .sign(web.createPrivateKey(ca.key));
  for (const key of [native.createPublicKey(ca.key), web.createPublicKey(ca.key)])
    expect((await jwtVerify(token, key)).payload).toEqual({ sub: "a" });
});

test("a key or a certificate that lacks a line is rejected", () => {
  const withoutThirdLine = (pem: string): string => pem.split("\n").toSpliced(2, 1).join("\n");
  expect(() => web.createPrivateKey(withoutThirdLine(ca.key))).toThrow("malformed DER");
  expect(() => new web.X509Certificate(withoutThirdLine(ca.cert))).toThrow("malformed DER");
});
