// A start that is refused or fails leaves the cluster as it was.
//
// @slow-variants containerd
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MACHINE_LABEL } from "../../../src/api/rules/node-join.ts";
import { gatherFacts } from "../../../src/cluster/facts/gather.ts";
import { reserve } from "../../../src/cluster/lifecycle/reserve.ts";
import { DataDir } from "../../../src/cluster/model/data-dir.ts";
import { intentOf } from "../../../src/cluster/plan/intent.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { ok, TestCluster } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

const OLD = "--kubernetes-version=1.35";
const UPGRADE = "--kubernetes-version=1.36";

const up = (cluster: TestCluster, ...flags: string[]) =>
  cluster.kubun(["up", "--detach", `--data-dir=${cluster.dataDir}`, ...flags], {
    timeout: 180_000,
  });
const record = (cluster: TestCluster) =>
  readFileSync(join(cluster.dataDir, "cluster.json"), "utf8");
const versionOf = async (cluster: TestCluster) =>
  JSON.parse(await cluster.kubectl(["get", "--raw", "/version"])).minor as string;

/** Flags that pass every check, and with which the API server fails. */
function unwritableAuditLog({ dir }: TestCluster): string[] {
  writeFileSync(
    join(dir, "policy.yaml"),
    "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{ level: Metadata }]\n",
  );
  return [
    "--apiserver-arg=audit-log-path=/proc/nope/a.log",
    `--apiserver-arg=audit-policy-file=${dir}/policy.yaml`,
  ];
}

test("a failed upgrade leaves a running cluster running, and a stopped one's record byte for byte", async () => {
  await using cluster = await TestCluster.up([OLD, "--control-plane-only"]);
  const flags = [UPGRADE, ...unwritableAuditLog(cluster)];
  expect(await up(cluster, ...flags)).toMatchObject({
    stderr: expect.stringMatching(/\/proc\/nope.*is running with its earlier settings\./s),
  });
  expect(await versionOf(cluster)).toBe("35");

  await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
  const before = record(cluster);
  const { code, stderr } = await up(cluster, ...flags, "--simulated-nodes=2");
  expect(code).not.toBe(0);
  expect(record(cluster)).toBe(before);
  await ok([
    "sh",
    "-c",
    /is stopped, and keeps its earlier settings\. '(.*)' starts it/.exec(stderr)![1]!,
  ]);
  expect(await versionOf(cluster)).toBe("35");
});

/** Starts a cluster whose first start has not finished, and returns its configuration. */
async function configAfterUp(cluster: TestCluster): Promise<string> {
  expect(JSON.parse(record(cluster))).not.toHaveProperty("server");
  expect(await up(cluster)).toMatchObject({ code: 0, stderr: "" });
  expect(JSON.parse(record(cluster))).not.toHaveProperty("operation");
  return (await cluster.kubun(["config", `--data-dir=${cluster.dataDir}`])).stdout;
}

test("up keeps the settings of a first start that was killed, but not of one that failed", async () => {
  await using cluster = await TestCluster.up(["--control-plane-only"]);
  const purge = () => cluster.kubun(["down", "--purge", `--data-dir=${cluster.dataDir}`]);
  await purge();
  // This is all that a command has done if it is killed before its main process runs.
  const dir = new DataDir(cluster.dataDir);
  const request = { controlPlaneOnly: true, port: 0, apiServerArgs: ["max-requests-inflight=77"] };
  const facts = await gatherFacts(dir, {
    role: "cluster",
    settings: { controlPlaneOnly: true, port: 0 },
  });
  reserve(dir, { ...facts, ...intentOf(facts) }, request);
  expect(await configAfterUp(cluster)).toContain("max-requests-inflight");

  await purge();
  const failed = await up(
    cluster,
    "--control-plane-only",
    "--port=0",
    ...unwritableAuditLog(cluster),
  );
  expect(failed.code).not.toBe(0);
  expect(await configAfterUp(cluster)).not.toContain("audit-log-path");
});

test("a full disk, a busy port or a missing file is found before anything stops", async () => {
  await using undo = new AsyncDisposableStack();
  const disk = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-full-")), (path) => rmdirSync(path));
  await ok(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", disk]);
  undo.defer(async () => void (await ok(["umount", "-R", disk])));
  const cluster = undo.use(
    await TestCluster.up([OLD, "--control-plane-only"], { dir: join(disk, "cluster") }),
  );
  const before = record(cluster);
  using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const refused = async (message: string, ...flags: string[]) => {
    expect(await up(cluster, UPGRADE, ...flags)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message),
    });
    expect(record(cluster)).toBe(before);
  };
  await refused(`--port ${taken.port} is in use`, `--port=${taken.port}`);
  await refused("cannot be written", `--kubeconfig=${cluster.kubeconfig}/a`);
  await ok(["mount", "--mkdir", "-t", "tmpfs", "-o", "ro", "tmpfs", `${disk}/ro`]);
  await refused(
    "cannot be written",
    unwritableAuditLog(cluster)[1]!,
    `--apiserver-arg=audit-log-path=${disk}/ro/a.log`,
  );
  await refused("no such directory", `--manifests=${disk}/missing`);
  await ok(["sh", "-c", `head -c 100m /dev/zero > ${disk}/filler || true`]);
  await refused("is still running, and was not changed");
  rmSync(join(disk, "filler"));
  expect(await up(cluster, UPGRADE)).toMatchObject({ code: 0 });
  expect(await versionOf(cluster)).toBe("36");
});

test("a cluster whose port is taken moves to another, unless other machines connect to it", async () => {
  await using cluster = await TestCluster.up(["--control-plane-only"]);
  const restartBlocked = async () => {
    await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
    using _ = Bun.listen({
      hostname: "127.0.0.1",
      port: Number(new URL(cluster.state.server).port),
      socket: { data() {} },
    });
    return await up(cluster);
  };
  expect(await restartBlocked()).toMatchObject({ code: 0 });
  const { server } = cluster.state;
  const node = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "far", labels: { [MACHINE_LABEL]: "true" } },
  };
  await cluster.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(node) });
  expect(await restartBlocked()).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("the machines that joined connect to it"),
  });
  await up(cluster);
  expect(await cluster.kubectl(["config", "view"])).toContain(server);
});

test.skipIf(lacks(exhaustive)).each(["1", "3"])(
  "with %s control planes, a failed upgrade keeps the containers, also of a node that it was to remove",
  async (planes) => {
    await using cluster = await TestCluster.up([OLD, "--nodes=2", `--control-planes=${planes}`]);
    await buildBox(cluster);
    const spec = { nodeName: `${cluster.state.nodeName}-2`, terminationGracePeriodSeconds: 1 };
    await cluster.kubectl([
      "run",
      "a",
      `--image=${BOX}`,
      `--overrides=${JSON.stringify({ spec })}`,
      "--command",
      "--",
      "sleep",
      "999",
    ]);
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/a", "--timeout=100s"]);
    await cluster.kubectl(["exec", "a", "--", "sh", "-c", "echo >/mark"]);
    expect(
      (await up(cluster, UPGRADE, "--nodes=1", ...unwritableAuditLog(cluster))).stderr,
    ).toContain("is running with its earlier settings.");
    expect(await versionOf(cluster)).toBe("35");
    await cluster.kubectl(["exec", "a", "--", "cat", "/mark"]);
  },
  400_000,
);
