// What a new cluster contains, and what a user can still replace in it.
//
// @peers helm
// @slow-variants containerd

import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { currentObjects, recordedObjects } from "../../../scripts/public/public-objects.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { parseKubeconfig } from "../../../src/client/kubeconfig.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, TestCluster } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { helm } from "../support/tools.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.up();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const kubun = (...args: string[]): Promise<string> =>
  ok([...cluster.program, ...args, "--data-dir", cluster.dataDir]);

test("a new cluster has exactly the objects in public-objects.txt", async () => {
  const api = new HttpTransport(
    await parseKubeconfig(readFileSync(cluster.kubeconfig, "utf8"), cluster.dir),
  );
  await eventually(async () => expect(await currentObjects(api)).toEqual(recordedObjects("up")));
});

test("kubectl apply replaces the RuntimeClass bun", async () => {
  const stdin = JSON.stringify({
    apiVersion: "node.k8s.io/v1",
    kind: "RuntimeClass",
    metadata: { name: "bun" },
    handler: "own",
  });
  expect(await cluster.kubectl(["apply", "-f-", "-o=jsonpath={.handler}"], { stdin })).toBe("own");
  expect(await cluster.kubectl(["apply", "-f-"], { stdin })).toContain("unchanged");
});

test("Helm replaces the StorageClass standard with --take-ownership", async () => {
  const chart = join(cluster.dir, "chart");
  const own = {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name: "standard" },
    provisioner: "example.com/own",
  };
  mkdirSync(join(chart, "templates"), { recursive: true });
  writeFileSync(join(chart, "Chart.yaml"), "apiVersion: v2\nname: storage\nversion: 1.0.0\n");
  writeFileSync(join(chart, "templates/class.yaml"), JSON.stringify(own));
  await ok([helm(), "install", "storage", chart, "--take-ownership"], { env: cluster.env() });
  expect(await cluster.json(["get", "storageclass/standard"])).toMatchObject(own);
});

test("--secrets-encryption revokes an unused control plane token, which lacks the key, and keeps a worker's", async () => {
  await kubun("token", "create", "--control-plane");
  await kubun("token", "create");
  await kubun("down");
  await kubun("up", "--detach", "--secrets-encryption");
  expect(JSON.parse(await kubun("token", "list", "-o", "json"))).toMatchObject([
    { role: "worker" },
  ]);
});

test("rotate changes no key while a webhook refuses to update a Secret", async () => {
  const rules = [
    { operations: ["UPDATE"], apiGroups: [""], apiVersions: ["v1"], resources: ["secrets"] },
  ];
  const clientConfig = { service: { namespace: "default", name: "absent" } };
  const stdin = JSON.stringify({
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "ValidatingWebhookConfiguration",
    metadata: { name: "down" },
    webhooks: [
      {
        name: "down.example.com",
        clientConfig,
        rules,
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
      },
    ],
  });
  await cluster.kubectl(["create", "secret", "generic", "password"]);
  await cluster.kubectl(["create", "-f-"], { stdin });
  const update = ["label", "secret/password", "a=b", "--dry-run=server"];
  await eventually(async () =>
    expect((await cluster.tryKubectl(update)).stderr).toContain("down.example.com"),
  );
  const readCa = (): string => readFileSync(join(cluster.dataDir, "pki/ca.crt"), "utf8");
  const before = readCa();
  const { code, stderr } = await cluster.kubun(["rotate", "--data-dir", cluster.dataDir]);
  expect(stderr).toMatch(/has to update secrets\/\S+ in the namespace .*No key was changed/s);
  expect(code).toBe(2);
  expect(readCa()).toBe(before);
});

test("an emptyDir on disk lasts through down and up, and goes with its pod", async () => {
  await buildBox(cluster);
  const names = ["disk", "memory"];
  const container = {
    name: "box",
    image: BOX,
    command: ["sh", "-c", "echo started | tee -a /disk/log /memory/log; exec sleep 1000"],
    volumeMounts: names.map((name) => ({ name, mountPath: `/${name}` })),
  };
  const volumes = [
    { name: "disk", emptyDir: {} },
    { name: "memory", emptyDir: { medium: "Memory" } },
  ];
  const overrides = JSON.stringify({
    spec: { containers: [container], volumes, terminationGracePeriodSeconds: 0 },
  });
  await cluster.kubectl(["run", "scratch", `--image=${BOX}`, `--overrides=${overrides}`]);
  const counts = (): Promise<string> =>
    cluster.kubectl(["exec", "scratch", "--", "sh", "-c", "wc -l </disk/log; wc -l </memory/log"]);
  await eventually(async () => expect(await counts()).toBe("1\n1\n"));
  await cluster.kubectl(["wait", "pod/scratch", "--for=condition=Ready", "--timeout=100s"]);
  const uid = await cluster.kubectl(["get", "pod/scratch", "-o=jsonpath={.metadata.uid}"]);
  const podDir = join(cluster.dataDir, "node/kubelet/pods", uid);
  await kubun("down");
  expect(readdirSync(join(podDir, "volumes"))).toEqual(["kubernetes.io~empty-dir"]);
  await kubun("up", "--detach");
  await eventually(async () => expect(await counts()).toBe("2\n1\n"));
  await eventually(async () =>
    expect(await cluster.kubectl(["get", "pod/scratch", "-o=jsonpath={..restartCount}"])).toBe("1"),
  );
  await cluster.kubectl(["delete", "pod/scratch"]);
  await eventually(() => expect(existsSync(podDir)).toBe(false));
});
