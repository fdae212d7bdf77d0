// @integration
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { resolveSpec } from "../../cluster/spec/resolve.ts";
import { checkNodeFiles } from "../check-files.ts";
import { writeGeneratedFiles } from "../kubeadm/generated-files.ts";
import type { ControlPlaneComponent } from "../kubeadm/images.ts";
import { staticPodManifest } from "../kubeadm/manifests.ts";
import { controlPlaneHost, KUBERNETES_DIR, manifestFile } from "../kubeadm/node.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-manifests-"));
afterAll(() => rmSync(root, { recursive: true }));

const spec = resolveSpec(undefined, {}, { path: root, state: "stopped", nodeName: "n1" });
const record = {
  id: "test",
  runDir: root,
  isolateNodes: true,
  firstNodeIp: "172.31.0.2",
  port: 40000,
};
const cluster = { ...spec, ...record } as ClusterFile;
const nodeRoot = join(root, "node/root");
const manifests = join(nodeRoot, KUBERNETES_DIR, "manifests");
mkdirSync(manifests, { recursive: true });

/** Checks a generated manifest to which the user has added flags. */
function check(edited: ControlPlaneComponent, ...flags: string[]): Promise<void> {
  const host = controlPlaneHost(cluster, 6443);
  const podOf = () => staticPodManifest(edited, host, () => true);
  const path = manifestFile(edited);
  rmSync(manifests, { recursive: true, force: true });
  const text = JSON.stringify(podOf());
  writeGeneratedFiles(nodeRoot, KUBERNETES_DIR, [{ path, text, mode: 0o600, kind: "setting" }]);
  const pod = podOf();
  pod.spec.containers[0]!.command!.push(...flags);
  writeFileSync(join(nodeRoot, path), JSON.stringify(pod));
  return checkNodeFiles(new DataDir(root), cluster);
}

test.each<[ControlPlaneComponent, ...string[]]>([
  ["kube-apiserver", "--event-ttl=1h", "--audit-policy-file=/etc/only-in-the-node.yaml"],
  ["kube-scheduler", "--config=/etc/only-in-the-node.yaml"],
  ["etcd", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "--snapshot-count=5"],
])("a manifest of %s passes with %s", async (name, ...flags) => {
  expect(await check(name, ...flags)).toBeUndefined();
});

test.each<[ControlPlaneComponent, string]>([
  ["kube-apiserver", "max-connection-bytes-per-sec=1000"],
  ["kube-controller-manager", "no-such-flag=1"],
  ["etcd", "client-crl-file=/crl"],
  ["etcd", "tls-min-version=TLS1.1"],
])("a manifest of %s is refused with --%s, and the remedy removes it", async (name, flag) => {
  const message = await check(name, `--${flag}`).catch(String);
  expect(message).toContain(`/etc/kubernetes/manifests/${name}.yaml: `);
  expect(message).toContain(`sed -i -e '/- --${flag.split("=")[0]}`);
});
