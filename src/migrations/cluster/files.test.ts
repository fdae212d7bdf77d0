// Which files the steps change, and which they leave alone.
// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { createPrivateKey } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { digestOf } from "../../components/model/paths.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { migrateFiles } from "./files.ts";

let path: string;
let record: ClusterFile;
beforeEach(() => {
  path = fs.mkdtempSync(join(tmpdir(), "kubun-test-"));
  record = { format: 1, runtime: "none" } as ClusterFile;
});
afterEach(() => fs.rmSync(path, { recursive: true }));

function write(name: string, text: string): string {
  fs.mkdirSync(dirname(join(path, name)), { recursive: true });
  fs.writeFileSync(join(path, name), text);
  return join(path, name);
}

const read = (name: string): string => fs.readFileSync(join(path, name), "utf8");
const migrate = (): Promise<void> =>
  migrateFiles(record, { path, update: (change) => (record = change(record)) });

function writePair(name: string, spec: { isCa?: boolean; hosts?: string[] } = {}): void {
  const validity = { notBefore: new Date(0), notAfter: new Date(4e12) };
  const { cert, key } = issueCertificate({ commonName: "a", ...validity, ...spec });
  write(`pki/${name}.crt`, cert);
  write(`pki/${name}.key`, String(createPrivateKey(key).export({ type: "pkcs8", format: "pem" })));
}

test("only the key of a valid pair that is no CA's is converted", async () => {
  writePair("leaf");
  writePair("ca", { isCa: true });
  writePair("mismatched");
  for (const name of ["mismatched", "alone"]) write(`pki/${name}.key`, read("pki/ca.key"));
  await migrate();
  const isConverted = (name: string): boolean => read(`pki/${name}.key`).includes("EC PRIVATE");
  expect(["leaf", "ca", "mismatched", "alone"].filter(isConverted)).toEqual(["leaf"]);
});

test("only a leaf with an invalid host name and its own key is deleted", async () => {
  const hosts = ["localhost", "Jörgs-Laptop"];
  const names = ["etcd/invalid", "ca", "valid", "client", "keyless", "mismatched"];
  for (const name of ["etcd/invalid", "keyless", "mismatched"]) writePair(name, { hosts });
  writePair("ca", { isCa: true, hosts });
  writePair("valid", { hosts: ["localhost", "127.0.0.1"] });
  writePair("client");
  fs.rmSync(join(path, "pki/keyless.key"));
  write("pki/mismatched.key", read("pki/ca.key"));
  await migrate();
  expect(names.filter((name) => !fs.existsSync(join(path, `pki/${name}.crt`)))).toEqual([
    "etcd/invalid",
  ]);
});

test("only a copy with a repeated PodSecurity exemption changes, and its original is then ignored", async () => {
  const kind = "PodSecurityConfiguration";
  const exemptions = { namespaces: ["a", "a"], usernames: null };
  const untouched = {
    correct: JSON.stringify({ kind, exemptions: { namespaces: ["a"] } }),
    empty: JSON.stringify({ kind, exemptions: null }),
    other: JSON.stringify({ kind: "Other", note: kind, exemptions }),
    malformed: `kind: [${kind}`,
    "directory/file": "",
  };
  for (const [name, text] of Object.entries(untouched)) write(`spec-files/${name}`, text);
  const digest = digestOf(
    write("spec-files/repeated", JSON.stringify({ plugins: [null, { kind, exemptions }] })),
  )!;
  await migrate();
  expect(Bun.YAML.parse(read("spec-files/repeated"))).toEqual({
    plugins: [null, { kind, exemptions: { ...exemptions, namespaces: ["a"] } }],
  });
  expect(record.ignoredEdits).toEqual({ repeated: { digest, isDeferred: false } });
  for (const [name, text] of Object.entries(untouched))
    expect(read(`spec-files/${name}`)).toBe(text);
});

test("the registry keeps empty files that are not interrupted writes of tags", async () => {
  const kept = ["_tags/v1~1.tmp", "_layers/a"].map((name) =>
    write(`registry/repositories/app/${name}`, ""),
  );
  await migrate();
  expect(kept.filter((file) => fs.existsSync(file))).toEqual(kept);
});
