import { expect, setSystemTime, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { copyFileSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterFile } from "../model/cluster-file.ts";
import { servingSpec } from "./api-server.ts";
import { Pki } from "./pki.ts";

const spec = { name: "apiserver", commonName: "kube-apiserver", hosts: ["localhost", "127.0.0.1"] };

async function tempDir(): Promise<{ dir: string; pki: Pki } & Disposable> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-pki-"));
  return {
    dir,
    pki: Pki.open(dir),
    [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }),
  };
}

test("a certificate is kept while it covers the requested names, and only the owner can read keys", async () => {
  using at = await tempDir();
  const first = at.pki.leaf(spec);
  expect(Pki.open(at.dir).leaf(spec)).toEqual(first);
  const wider = at.pki.leaf({ ...spec, hosts: [...spec.hosts, "example.test"] });
  expect(wider.cert).not.toBe(first.cert);
  at.pki.serviceAccountKeys();
  for (const name of readdirSync(at.dir))
    expect([name, statSync(join(at.dir, name)).mode & 0o777]).toEqual([
      name,
      name.endsWith(".key") ? 0o600 : 0o644,
    ]);
});

test("a certificate left incomplete by a killed start or a power cut is reissued", async () => {
  using at = await tempDir();
  const good = (pair: { cert: string }) =>
    new X509Certificate(pair.cert).verify(new X509Certificate(at.pki.ca.cert).publicKey);
  at.pki.leaf(spec);
  at.pki.leaf({ name: "other", commonName: "other" });
  for (const damage of [
    () => writeFileSync(join(at.dir, "apiserver.crt"), ""),
    () => writeFileSync(join(at.dir, "apiserver.key"), ""),
    () => rmSync(join(at.dir, "apiserver.crt")),
    // The start was killed after writing a new key and before writing its certificate.
    () => copyFileSync(join(at.dir, "other.key"), join(at.dir, "apiserver.key")),
  ]) {
    const before = at.pki.readLeaf("apiserver").cert;
    damage();
    const made = at.pki.leaf(spec);
    expect(made.cert).not.toBe(before);
    expect(good(made)).toBe(true);
    expect(at.pki.leaf(spec)).toEqual(made);
  }
});

test("a replaceable CA that a power cut left incomplete is recreated", async () => {
  using at = await tempDir();
  const open = async () =>
    Pki.openReplaceable(join(at.dir, "front-proxy"), "front-proxy-ca").ca.cert;
  const first = await open();
  expect(await open()).toBe(first);
  writeFileSync(join(at.dir, "front-proxy/ca.key"), "");
  const second = await open();
  expect(second).not.toBe(first);
  expect(await open()).toBe(second);
});

test("certificates issued while the clock was ahead are valid after it is corrected", async () => {
  using at = await tempDir();
  const HOUR = 3_600_000;
  for (const { cert } of [at.pki.ca, at.pki.leaf(spec)])
    expect(Date.parse(new X509Certificate(cert).validFrom)).toBeLessThan(Date.now() - 14 * HOUR);
});

test.each([1970, 2045])(
  "a CA that was created in %d is valid once the clock is right",
  async (year) => {
    setSystemTime(Date.UTC(year, 0, 1, 0, 5));
    using at = await tempDir().finally(() => setSystemTime());
    const { validFromDate, validToDate } = new X509Certificate(at.pki.ca.cert);
    expect(validFromDate.getTime()).toBeLessThan(Date.now());
    expect(validToDate.getTime()).toBeGreaterThan(Date.now());
  },
);

test("the API server's key follows the cipher suites that the user lists", async () => {
  using at = await tempDir();
  const keyTypeWith = (...apiServerArgs: string[]): string | undefined => {
    const cluster = { clusterDomain: "cluster.local", serviceCidr: "10.96.0.0/16", apiServerArgs };
    const { cert } = at.pki.leaf(servingSpec(cluster as unknown as ClusterFile, []));
    return new X509Certificate(cert).publicKey.asymmetricKeyType;
  };
  expect(keyTypeWith()).toBe("ec");
  expect(keyTypeWith("tls-cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")).toBe("rsa");
  expect(keyTypeWith("tls-cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256")).toBe("ec");
});
