import { afterEach, beforeEach, expect, test } from "bun:test";
import { createPrivateKey } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Pki } from "../../cluster/credentials/pki.ts";
import { kubunDistribution } from "../../cluster/distribution.ts";
import { checkSpec } from "../../cluster/facts/settings.ts";
import { settle } from "../../cluster/lifecycle/settle.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir, newIdentity } from "../../cluster/model/data-dir.ts";
import { chooseDistributionsBy } from "../../cluster/model/distribution.ts";
import type { SpecValues } from "../../cluster/model/spec.ts";
import { specFromValues } from "../../cluster/model/spec-values.ts";
import { removeFromIndex } from "../../cluster/model/state-index.ts";
import { checkArguments } from "../../cluster/spec/check.ts";
import { settingChanges } from "../../cluster/spec/describe.ts";
import { resolveSpec } from "../../cluster/spec/resolve.ts";
import { copyOf } from "../../components/model/paths.ts";
import { FORMAT } from "../format.ts";
import { migrateRecord, withFormerDefaults } from "./mod.ts";

chooseDistributionsBy(async () => kubunDistribution);

const identity = newIdentity();
const old = (fields: Partial<ClusterFile>): ClusterFile => ({
  ...identity,
  ...specFromValues({}),
  format: 1,
  ...fields,
});

let dir: DataDir;
beforeEach(() => {
  dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-test-")));
});
afterEach(() => {
  removeFromIndex(identity.id);
  rmSync(dir.path, { recursive: true });
});

/** Does what a start does before its checks. */
async function open(fields: Partial<ClusterFile> = {}): Promise<ClusterFile> {
  writeFileSync(dir.file("cluster.json"), JSON.stringify(old(fields)));
  await settle(dir, { kind: "start" });
  return dir.read()!;
}

test.each([
  [["tls-min-version=TLS1.3"], ["tls-min-version=VersionTLS13"]],
  [["tls-min-version=1.2", "event-ttl="], ["tls-min-version=VersionTLS12"]],
  [["authorization-mode=Node,RBAC", "authorization-mode=RBAC"], ["authorization-mode=Node,RBAC"]],
])("the saved flags %j become %j, also those of an unfinished change", async (saved, corrected) => {
  const settings = { apiServerArgs: saved };
  const record = migrateRecord(old({ ...settings, working: { settings } }));
  expect(record.apiServerArgs).toEqual(corrected);
  expect(record.working!.settings.apiServerArgs).toEqual(corrected);
  expect(await checkArguments(record, dir)).toEqual([]);
  expect(migrateRecord(old({ ...settings, format: FORMAT })).apiServerArgs).toEqual(saved);
});

test("a saved flag without a clear meaning is refused, and not dropped", async () => {
  const record = await open({ apiServerArgs: ["event-ttl=banana"] });
  await expect(checkArguments(record, dir)).rejects.toThrow("event-ttl");
});

test("a repeated PodSecurity exemption is corrected in the copy, and not in the user's file", async () => {
  const file = dir.file("admission.yaml");
  const text = `apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: { enforce: restricted }
      exemptions: { namespaces: [kube-system, monitoring, kube-system] }
`;
  mkdirSync(dir.file("spec-files"));
  for (const path of [file, copyOf(file, dir.path)]) writeFileSync(path, text);
  const record = await open({ apiServerArgs: [`admission-control-config-file=${file}`] });
  expect(await checkArguments(record, dir)).toEqual([expect.stringContaining("using the copy")]);
  expect(readFileSync(copyOf(file, dir.path), "utf8")).toContain("enforce: restricted");
  expect(readFileSync(file, "utf8")).toBe(text);
});

test.each([
  [undefined, 7443, 7443],
  [0, 443, 443],
  [0, 7443, 0],
])("the port %p of a server at %d becomes %d", (port, served, expected) =>
  expect(migrateRecord(old({ port, server: `https://127.0.0.1:${served}` })).port).toBe(expected),
);

test("a PKCS#8 key becomes readable for Java, and its certificate stays", async () => {
  const spec = { name: "admin", commonName: "admin" };
  const made = Pki.open(dir.file("pki")).leaf(spec);
  const pkcs8 = createPrivateKey(made.key).export({ type: "pkcs8", format: "pem" });
  writeFileSync(dir.file("pki/admin.key"), pkcs8);
  await open();
  expect(Pki.open(dir.file("pki")).leaf(spec)).toEqual(made);
  expect(made.key).toStartWith("-----BEGIN EC PRIVATE KEY-----");
});

test("a certificate with an invalid host name is issued again, and the others stay", async () => {
  const pki = Pki.open(dir.file("pki"));
  const spec = { name: "server", commonName: "server", hosts: ["localhost", "::1"] };
  const invalid = pki.leaf({ ...spec, hosts: [...spec.hosts, "Jörgs-Laptop"] });
  const valid = pki.leaf({ ...spec, name: "other" });
  await open();
  expect(pki.leaf(spec).cert).not.toBe(invalid.cert);
  expect(pki.leaf({ ...spec, name: "other" })).toEqual(valid);
});

test("the registry loses the empty files of interrupted writes, and keeps its tags", async () => {
  const tags = dir.file("registry/repositories/team/app/_tags");
  mkdirSync(tags, { recursive: true });
  const files = { v1: "sha256:1", "v1.2.3.tmp": "sha256:2", "v2.7.0.tmp": "" };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(tags, name), text);
  await open();
  expect(readdirSync(tags).sort()).toEqual(["v1", "v1.2.3.tmp"]);
});

const resolved = (record: ClusterFile, request: SpecValues = {}) =>
  resolveSpec(record, request, { path: dir.path, state: "stopped", nodeName: "one" });

test("a cluster without a recorded version has 1.35, and can be upgraded", () => {
  const record = migrateRecord(old({ working: { settings: {} } }));
  expect(record.kubernetesVersion).toBe("1.35");
  expect(record.working!.settings.kubernetesVersion).toBe("1.35");
  for (const kubernetesVersion of ["1.35", "1.36"] as const)
    expect(resolved(record, { kubernetesVersion })).toMatchObject({ kubernetesVersion });
  expect(migrateRecord(old({ kubernetesVersion: "1.37" })).kubernetesVersion).toBe("1.37");
});

test("the defaults that an existing cluster loses count as changes", () => {
  function changes(fields: Partial<ClusterFile>, request?: SpecValues): string[] {
    const record = migrateRecord(old({ nodeName: "one", ...fields }));
    const found = settingChanges(withFormerDefaults(record), resolved(record, request));
    return found.map(({ text }) => text);
  }
  expect(changes({})).toEqual(['--bind-address: "0.0.0.0" -> "local" (default)']);
  expect(changes({}, { bindAddress: "0.0.0.0" })).toEqual([]);
  expect(changes({ bindAddress: "local" })).toEqual([]);
  expect(changes({ format: FORMAT })).toEqual([]);
  expect(changes({ runtime: "none", simulatedNodes: 1, backupSchedule: "@daily" })).toEqual([
    "--strict-nodes: false -> true (default)",
    "--skip-simulated-webhooks: true -> false (default)",
    "--backup-volumes: false -> true (default)",
    "--backup-images: false -> true (default)",
  ]);
});

test("each saved flag that is refused is named with its remedy, and no other", async () => {
  const record = await open({
    apiServerArgs: ["tls-cipher-suites=BOGUS", "event-ttl=banana", "min-request-timeout=60"],
    kubeletArgs: ["tls-min-version=VersionTLS14", "max-pods=50"],
  });
  async function remedies(request: SpecValues): Promise<string[]> {
    const message = await checkSpec(dir, record, resolved(record, request), request).catch(String);
    return [...String(message).matchAll(/has saved .* remove it with (.*)/g)]
      .map((m) => m[1]!)
      .sort();
  }
  expect(await remedies({})).toEqual([
    "apiServer.args event-ttl-",
    "apiServer.args tls-cipher-suites-",
    "kubelet.args tls-min-version-",
  ]);
  expect(await remedies({ apiServerArgs: [], kubeletArgs: ["max-pods=many"] })).toEqual([]);
});
