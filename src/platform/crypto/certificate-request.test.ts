// @integration
import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { issueCertificate } from "./certificate.ts";
import { generateCsr, parseCsr, type SigningOptions, signCsr } from "./certificate-request.ts";

const NAMES = "DNS:db.example,IP:10.0.0.7,IP:fd00::7,URI:spiffe://example/db,email:db@example.com";
const granted: SigningOptions = {
  keyUsages: ["digitalSignature", "keyEncipherment"],
  extendedUsages: ["1.3.6.1.5.5.7.3.1"],
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 86_400_000),
};
const ca = issueCertificate({
  commonName: "signer",
  isCa: true,
  notBefore: granted.notBefore,
  notAfter: granted.notAfter,
});

function openssl(dir: string, ...args: string[]): string {
  const { stdout, stderr } = Bun.spawnSync(["openssl", ...args], {
    cwd: dir,
    stdout: "pipe",
    stderr: "pipe",
  });
  return stdout.toString() + stderr.toString();
}

const keys = [
  ["an RSA key", ["-newkey", "rsa:2048"]],
  [
    "an RSA key with PSS padding",
    ["-newkey", "rsa:2048", "-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"],
  ],
  ["a P-384 key", ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-384"]],
  ["an Ed25519 key", ["-newkey", "ed25519"]],
] as const;

test.skipIf(lacks("openssl")).each(keys)(
  "an OpenSSL CSR for %s is parsed and signed, and OpenSSL verifies the certificate",
  (_, key) => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-csr-"));
    try {
      const subject = ["-subj", "/O=système/O=people/CN=db", "-utf8"];
      const request = openssl(
        dir,
        "req",
        "-new",
        ...key,
        "-nodes",
        "-keyout",
        "key.pem",
        ...subject,
        "-addext",
        `subjectAltName=${NAMES}`,
      );
      expect(parseCsr(request)).toEqual({
        commonName: "db",
        organizations: ["système", "people"],
        dnsNames: ["db.example"],
        emailAddresses: ["db@example.com"],
        uris: ["spiffe://example/db"],
        ipAddresses: ["10.0.0.7", "fd00::7"],
      });
      const issued = signCsr(request, granted, ca);
      writeFileSync(join(dir, "ca.pem"), ca.cert);
      writeFileSync(join(dir, "made.pem"), issued);
      expect(
        openssl(
          dir,
          "verify",
          "-x509_strict",
          "-purpose",
          "sslserver",
          "-CAfile",
          "ca.pem",
          "made.pem",
        ),
      ).toBe("made.pem: OK\n");
      expect(openssl(dir, "x509", "-in", "made.pem", "-noout", "-pubkey")).toBe(
        openssl(dir, "pkey", "-in", "key.pem", "-pubout"),
      );
      expect(new X509Certificate(issued).subjectAltName).toContain("IP Address:FD00:0:0:0:0:0:0:7");
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
);

test.skipIf(lacks("openssl"))("a modified, truncated or malformed CSR is rejected", () => {
  const request = openssl(
    tmpdir(),
    "req",
    "-new",
    "-newkey",
    "rsa:2048",
    "-nodes",
    "-keyout",
    "/dev/null",
    "-subj",
    "/CN=me",
  ).replace(/^[^-]*(?=-----BEGIN)/, "");
  const bytes = Buffer.from(request.replace(/-----.*-----/g, ""), "base64");
  const pem = (b: Buffer) =>
    `-----BEGIN CERTIFICATE REQUEST-----\n${b.toString("base64")}\n-----END CERTIFICATE REQUEST-----\n`;
  const changed = Buffer.from(bytes);
  changed[changed.indexOf("me")]! ^= 1;
  expect(() => signCsr(pem(changed), granted, ca)).toThrow("signature does not match");
  expect(() => parseCsr(pem(bytes.subarray(0, 90)))).toThrow("malformed DER");
  expect(() => parseCsr(pem(Buffer.alloc(0)))).toThrow();
  expect(() => parseCsr("nothing")).toThrow("CERTIFICATE REQUEST");
});

test.each([
  ["", true],
  ["db", false],
])("with the common name %p, the alternative names are critical: %p", (commonName, isCritical) => {
  const { request } = generateCsr({ commonName, organizations: [] }, ["db.example"]);
  const { raw } = new X509Certificate(signCsr(request, granted, ca));
  // The extension's identifier, followed by TRUE.
  expect(raw.includes(Buffer.from("0603551d110101ff", "hex"))).toBe(isCritical);
});
