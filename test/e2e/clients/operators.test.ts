// The operators in examples/, installed as their users do.
//
// @long
// @reads examples/ src/client/operator/
// @peers helm
// @slow-variants containerd
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { Client, portForward, waitFor } from "../../../src/client/mod.ts";
import { EARLIER_GUIDE } from "../../../src/testing/guide-files.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, TestCluster, until } from "../support/cluster.ts";
import { greet, saveGuideProject } from "../support/guide-operator.ts";
import { helm as helmBinary, root } from "../support/tools.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.up();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const helm = (...args: string[]) => ok([helmBinary(), ...args], { env: cluster.env() });
const field = (what: string[], path: string) =>
  cluster.kubectl(["get", ...what, "-o", `jsonpath={${path}}`]);

/** Builds an example's image, and applies its manifests. */
async function deploy(name: string): Promise<string> {
  const source = join(root, "examples", name);
  const example = join(cluster.dir, name);
  cpSync(source, example, { recursive: true });
  // Where the example lies, the package is found as in a project that has installed it.
  const bun = (...args: string[]) => ok([process.execPath, ...args], { cwd: source });
  await bun("build", "operator.ts", "--target=bun", `--outfile=${example}/dist/operator.js`);
  const built = await cluster.kubun([
    "image",
    "build",
    example,
    "-t",
    `${name}:1`,
    `--data-dir=${cluster.dataDir}`,
  ]);
  expect(built.stderr).toBe(`Imported into the cluster in ${cluster.dataDir}.\n`);
  await cluster.kubectl(["apply", "--server-side", "-f", "-"], {
    stdin: await bun("manifests.ts"),
  });
  await cluster.kubectl(["rollout", "status", `deployment/${name}`, "--timeout=100s"]);
  return example;
}

test("the website operator is built into an image, installed, and serves its objects", async () => {
  const example = await deploy("website-operator");
  await cluster.kubectl(["apply", "-f", join(example, "website.yaml")]);
  const address = await until(
    "the website",
    async () =>
      (await field(["site", "home"], ".status.readyReplicas")) === "2" &&
      field(["site", "home"], ".status.address"),
  );
  await eventually(async () =>
    expect(await ok(["curl", "-sS", "--max-time", "5", address])).toBe("<h1>Hello</h1>"),
  );

  await cluster.kubectl(["scale", "site/home", "--replicas=1"]);
  await until(
    "one pod",
    async () => (await field(["deployment", "home"], ".spec.replicas")) === "1",
  );
  const refused = await cluster.tryKubectl([
    "patch",
    "site",
    "home",
    "--type=merge",
    "-p",
    '{"spec":{"pages":{"x":"y"}}}',
  ]);
  expect(refused.stderr).toContain("a page's path begins with /");
  await cluster.kubectl(["delete", "site", "home"]);
  await until(
    "all of it to go",
    async () =>
      (await cluster.kubectl([
        "get",
        "deployment,service,configmap",
        "-l",
        "website=home",
        "-o",
        "name",
      ])) === "",
  );
});

test("an earlier guide's operator runs in 128 MiB beside 100 MB of Secrets, with its RBAC rules", async () => {
  using admin = await Client.connect("test", {
    kubeconfig: join(cluster.dataDir, "admin.kubeconfig"),
  });
  // Half of them are as `kubectl apply` leaves them, with their data in an annotation too.
  const key = "x".repeat(200_000);
  for (let i = 0; i < 500; i++) {
    const annotations = { "kubectl.kubernetes.io/last-applied-configuration": i % 2 ? key : "" };
    await admin
      .in("v1/Secret", "kube-public")
      .create({ metadata: { name: `s${i}`, annotations }, stringData: { key } });
  }
  const project = saveGuideProject(cluster.dir, EARLIER_GUIDE);
  await ok([process.execPath, "build", "main.ts", "--target=bun", "--outfile=dist/main.js"], {
    cwd: project,
  });
  await cluster.kubun([
    "image",
    "build",
    project,
    "-t",
    "greeting-operator:1",
    `--data-dir=${cluster.dataDir}`,
  ]);
  const stdin = await ok([process.execPath, "crd.ts"], { cwd: project });
  await cluster.kubectl(
    ["apply", "-f", "-", "-f", join(project, "rbac.yaml"), "-f", join(project, "deployment.yaml")],
    { stdin },
  );
  await waitFor(admin, "apps/v1/Deployment", "greeting-operator", "Available", {
    timeout: 100_000,
  });
  await greet(admin);

  const { items } = await admin.in("v1/Pod").list({ labelSelector: "app=greeting-operator" });
  const { metadata, spec, status } = items[0]!;
  expect(spec.containers[0]!.resources?.limits).toEqual({ memory: "128Mi" });
  expect(status?.containerStatuses).toMatchObject([{ restartCount: 0 }]);
  using forward = await portForward(admin, metadata.name, 8080);
  const metrics = await ok(["curl", "-sS", `http://127.0.0.1:${forward.localPort}/metrics`]);
  expect(metrics).toContain('leader_election_master_status{name="greeting-operator"} 1');
  const log = await cluster.kubectl(["logs", "deployment/greeting-operator"]);
  expect(log).toContain("Cleaning up after hi");
  expect(log).not.toContain("forbidden");
});

test("the teams operator converts and defaults in its pod", async () => {
  await deploy("teams");
  const stdin = "apiVersion: example.com/v1\nkind: Team\nmetadata: {name: red}";
  // The webhooks get their endpoint a moment after the pod is Ready.
  await eventually(() => cluster.kubectl(["apply", "-f", "-"], { stdin }));
  await until(
    "its namespace",
    async () => (await field(["team", "red"], ".status.namespace")) === "team-red",
  );
  expect(await field(["teams.v1alpha1.example.com", "red"], ".spec.owner")).not.toBe("nobody");
  const manifests = await ok([process.execPath, join(root, "examples/teams/manifests.ts")]);
  await cluster.kubectl(["delete", "-f", "-"], { stdin: manifests });
});

test("a chart with definitions, webhooks and a controller gives teams their namespaces", async () => {
  await helm(
    "install",
    "teams",
    join(root, "test/e2e/testdata/teams-chart"),
    "--wait",
    "--timeout=100s",
  );
  const old = {
    apiVersion: "example.com/v1alpha1",
    kind: "Team",
    metadata: { name: "blue" },
    spec: { owner: "ann", pods: 1 },
  };
  // The conversion webhook gets its endpoint a moment after Helm has seen its pod become Ready.
  await eventually(() => cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify(old) }));
  await until(
    "its namespace",
    async () => (await field(["team", "blue"], ".status.namespace")) === "blue",
  );
  expect(await field(["team", "blue"], ".spec.members")).toBe('["ann"]');
  const can = (...args: string[]) =>
    cluster.tryKubectl(["auth", "can-i", ...args]).then((r) => r.stdout.trim());
  expect(await can("create", "pods", "-n", "blue", "--as=ann")).toBe("yes");
  expect(await can("create", "pods", "-n", "default", "--as=ann")).toBe("no");

  const pod = (name: string) => [
    "run",
    name,
    "-n",
    "blue",
    "--as=ann",
    "--image=kubun.dev/bun",
    "--image-pull-policy=IfNotPresent",
    "--",
    "-e",
    "0",
  ];
  await until(
    "its quota to be counted",
    async () => (await cluster.tryKubectl(pod("one"))).code === 0,
  );
  expect(await field(["pod", "one", "-n", "blue"], ".metadata.labels.team")).toBe("blue");
  expect((await cluster.tryKubectl(pod("two"))).stderr).toContain("exceeded quota: team");

  await cluster.kubectl([
    "create",
    "clusterrolebinding",
    "bob",
    "--clusterrole=cluster-admin",
    "--user=bob",
  ]);
  expect((await cluster.tryKubectl(["delete", "team", "blue", "--as=bob"])).stderr).toContain(
    "only its members may delete it: ann",
  );
  await cluster.kubectl(["delete", "team", "blue"]);
  await until(
    "its namespace to go",
    async () => (await cluster.tryKubectl(["get", "namespace", "blue"])).code !== 0,
  );
  await helm("uninstall", "teams", "--wait", "--timeout=100s");
});
