import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kubeconfigOf, newSettings, planUnit } from "../../service/install.ts";
import { services } from "../../service/services.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-root-"));
afterAll(() => rmSync(root, { recursive: true }));

/**
 * Checks a command line as `install --root` does, and returns the kubeconfig that it would print.
 */
async function plan(line: string): Promise<string> {
  const [command, ...argv] = line.split(" ");
  const service = services.find(({ name }) => name === command)!;
  const settings = await newSettings(root, { service, argv });
  await planUnit(root, service, settings, false);
  return kubeconfigOf(root, service, settings);
}

test.each([
  ["up --pod-cidr 10.50.0.0/16 --service-cidr 10.50.0.0/16", "10.50.0.0/16"],
  ["up --pod-cidr 10.50.0.0/23 --nodes 3", "no /24 left"],
  ["up --control-plane-only --nodes 2", "needs a node"],
  ["up --wireguard", "needs a cluster made with"],
  ["up --network calico --mtu 600", "needs at least"],
  ["up --feature-gates NoSuchGate=true", "NoSuchGate"],
  [
    "up --secrets-encryption --apiserver-arg encryption-provider-config=/keys.yaml",
    "can't be used",
  ],
  ["join --token a.b", "not a complete join token"],
  [`join --control-plane --token abcdef.0123456789abcdef.${"0".repeat(64)}.0`, "for workers only"],
])("install --root rejects '%s', which would start on no machine", async (line, message) => {
  expect(await plan(line).catch(String)).toContain(message);
});

test("install --root accepts the addresses and directories of another machine", async () => {
  expect(await plan("up --node-ip 192.0.2.77 --manifests /srv/absent")).toBe(
    "/etc/kubun/admin.kubeconfig",
  );
});

test("install --root prints the kubeconfig that --kubeconfig names", async () => {
  expect(await plan("up --kubeconfig /srv/admin.conf")).toBe("/srv/admin.conf");
  expect(await plan("up --kubeconfig= --data-dir /srv/data")).toBe("/srv/data/admin.kubeconfig");
});
