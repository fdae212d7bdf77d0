// @integration
import { expect, test } from "bun:test";
import { createPublicKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { type CertificateSpec, issueCertificate, type KeyPair } from "./certificate.ts";

const DAY = 86_400_000;
const times = {
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 30 * DAY),
};
const newCa = () =>
  issueCertificate({ commonName: "kubernetes", isCa: true, hosts: ["kubernetes"], ...times });
const leafSpec: CertificateSpec = {
  commonName: "system:node:a",
  organizations: ["system:nodes", "Straße"],
  usages: ["serverAuth"],
  hosts: ["localhost", "10.0.0.1", "fd00::1", "::1"],
  ...times,
};

function openssl(files: Record<string, string>, ...args: string[]): { code: number; out: string } {
  const dir = mkdtempSync(join(tmpdir(), "kubun-cert-"));
  try {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content);
    const p = Bun.spawnSync(["openssl", ...args], { cwd: dir, stdout: "pipe", stderr: "pipe" });
    return { code: p.exitCode!, out: p.stdout.toString() + p.stderr.toString() };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

test("a leaf matches its spec, and the CA's key verifies it", async () => {
  const ca = await newCa();
  const leaf = issueCertificate(leafSpec, ca);
  const [parsed, parent] = [new X509Certificate(leaf.cert), new X509Certificate(ca.cert)];
  expect(parsed.verify(parent.publicKey)).toBe(true);
  expect(parsed.checkIssued(parent)).toBe(true);
  expect(parsed.ca).toBe(false);
  expect(parent.ca).toBe(true);
  expect(parsed.subject).toBe("O=system:nodes\nO=Straße\nCN=system:node:a");
  expect(parsed.issuer).toBe("CN=kubernetes");
  expect(parsed.checkHost("localhost")).toBe("localhost");
  for (const ip of ["10.0.0.1", "fd00::1", "::1"]) expect(parsed.checkIP(ip)).toBe(ip);
  expect(parsed.checkIP("10.0.0.2")).toBeUndefined();
  expect(Math.abs(Date.parse(parsed.validTo) - times.notAfter.getTime())).toBeLessThan(1000);
  expect(createPublicKey(leaf.key).export({ type: "spki", format: "pem" })).toBe(
    parsed.publicKey.export({ type: "spki", format: "pem" }) as string,
  );
});

test.skipIf(lacks("openssl"))(
  "OpenSSL verifies the chain in its strict mode, for the purpose that was asked for and no other",
  async () => {
    const ca = await newCa();
    const files = { "ca.pem": ca.cert, "leaf.pem": issueCertificate(leafSpec, ca).cert };
    const verify = (purpose: string) =>
      openssl(
        files,
        "verify",
        "-x509_strict",
        "-purpose",
        purpose,
        "-CAfile",
        "ca.pem",
        "leaf.pem",
      );
    expect(verify("sslserver")).toEqual({ code: 0, out: "leaf.pem: OK\n" });
    expect(verify("sslclient").code).not.toBe(0);
    const shown = openssl(files, "x509", "-in", "leaf.pem", "-noout", "-text").out;
    expect(shown).toContain("Digital Signature, Key Encipherment");
    expect(shown).toContain("CA:FALSE");
    expect(shown).toContain("DNS:localhost, IP Address:10.0.0.1");
  },
);

test.skipIf(lacks("openssl"))("an external RSA CA can sign", async () => {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const key = String(privateKey.export({ type: "pkcs8", format: "pem" }));
  const created = openssl(
    { "ca.key": key },
    "req",
    "-x509",
    "-new",
    "-key",
    "ca.key",
    "-subj",
    "/O=elsewhere/CN=own ca",
    "-days",
    "3",
  );
  const ca: KeyPair = { cert: created.out.slice(created.out.indexOf("-----BEGIN")), key };
  const leaf = issueCertificate(leafSpec, ca);
  expect(
    openssl({ "ca.pem": ca.cert, "leaf.pem": leaf.cert }, "verify", "-CAfile", "ca.pem", "leaf.pem")
      .out,
  ).toBe("leaf.pem: OK\n");
});

test("a TLS client that trusts the CA accepts the server under the certificate's names", async () => {
  const ca = await newCa();
  using server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    tls: issueCertificate({ ...leafSpec, hosts: ["127.0.0.1"] }, ca),
    fetch: () => new Response("ok"),
  });
  expect(
    await (await fetch(`https://127.0.0.1:${server.port}`, { tls: { ca: ca.cert } })).text(),
  ).toBe("ok");
  await expect(
    fetch(`https://localhost:${server.port}`, { tls: { ca: ca.cert } }),
  ).rejects.toThrow();
});

test("a key is written as Java's clients read it: SEC 1, with the curve's name and the public point", async () => {
  const { key } = issueCertificate(
    { ...leafSpec, usages: ["clientAuth"], hosts: [] },
    await newCa(),
  );
  const [, label, body] = /^-----BEGIN (.+)-----\n([\s\S]+)-----END \1-----\n$/.exec(key)!;
  expect(label).toBe("EC PRIVATE KEY");
  const der = Buffer.from(body!, "base64");
  // RFC 5915: SEQUENCE { INTEGER 1, OCTET STRING (32), [0] { OID prime256v1 }, [1] { BIT STRING
  // (65) } }
  expect(der.subarray(0, 7).toString("hex")).toBe("30770201010420");
  expect(der.subarray(39, 57).toString("hex")).toBe("a00a06082a8648ce3d030107a14403420004");
  expect(der.length).toBe(121);
});
