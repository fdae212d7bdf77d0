// Clusters whose clock jumps past the expiry of all their certificates, as after a long suspend.
//
// @needs cpu
// @long
// @reads src/cluster/credentials/
import { describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { chownSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fakeClocks } from "../../../scripts/tests/debian.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import type { ClusterStatus } from "../../../src/cluster/processes/status-socket.ts";
import { getXattr } from "../../../src/platform/ffi.ts";
import { allowUser } from "../../../src/platform/linux/acl.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { Clock } from "../../soak/clock.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

const DAY = 86_400;

const isRenewed = (cert: string): boolean =>
  Date.parse(new X509Certificate(cert).validTo) > Date.now() + 800 * DAY * 1000;

const status = async (cluster: TestCluster): Promise<ClusterStatus> =>
  JSON.parse(
    (await cluster.kubun(["status", "-o", "json", `--data-dir=${cluster.dataDir}`])).stdout,
  );

async function untilRenewed(cluster: TestCluster): Promise<void> {
  const pki = join(cluster.dataDir, "pki");
  const files = readdirSync(pki, { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith(".crt"),
  );
  await until("every certificate to be renewed", () =>
    files.every((name) => isRenewed(readFileSync(join(pki, name), "utf8"))),
  );
  await until("a renewed kubeconfig", async () =>
    isRenewed((await loadKubeconfig(cluster.kubeconfig)).cert!),
  );
}

/** Starts a pod on each node, reads its log and runs a command in it. */
async function useNodes(cluster: TestCluster): Promise<void> {
  const kubectl = (...args: string[]) =>
    until(`kubectl ${args.join(" ")}`, () => cluster.kubectl(args));
  for (const nodeName of (
    await kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.name}")
  ).split(" ")) {
    const pod = `on-${nodeName}`;
    const overrides = JSON.stringify({ spec: { nodeName, terminationGracePeriodSeconds: 0 } });
    await kubectl(
      "run",
      pod,
      `--image=${BOX}`,
      `--overrides=${overrides}`,
      "--",
      "sh",
      "-c",
      "echo started; sleep 1000",
    );
    expect(await kubectl("logs", pod)).toBe("started\n");
    expect(await kubectl("exec", pod, "--", "echo", "hello")).toBe("hello\n");
  }
}

describe.skipIf(lacks(["libfaketime", fakeClocks.some(existsSync)]))(
  "on day 800, without a restart",
  () => {
    test("a cluster with a worker node serves kubectl, logs and exec, and its kubeconfigs are current", async () => {
      using clock = new Clock();
      await using cluster = await TestCluster.up(["--nodes=2"]);
      const merged = join(cluster.dir, "config");
      expect(
        (await cluster.kubun(["up", `--data-dir=${cluster.dataDir}`, `--kubeconfig=${merged}`]))
          .code,
      ).toBe(0);
      chownSync(merged, 4321, 4321);
      allowUser(merged, 4322, 4);
      const permissions = () => [
        statSync(merged).uid,
        statSync(merged).mode,
        getXattr(merged, "system.posix_acl_access"),
      ];
      const given = permissions();
      await buildBox(cluster);
      const pids = async () => (await status(cluster)).components.map((c) => c.pid);
      const before = await pids();

      clock.jump(800 * DAY);
      await untilRenewed(cluster);
      await useNodes(cluster);
      await cluster.kubectl(["get", "nodes", `--kubeconfig=${merged}`]);
      expect(permissions()).toEqual(given);
      await until("a ready cluster", async () => (await status(cluster)).ready);
      expect(await pids()).toEqual(before);
    });

    test("three control planes do too, and an etcd member that restarts reaches the others", async () => {
      using clock = new Clock();
      await using cluster = await TestCluster.up(["--control-planes=3"]);
      await buildBox(cluster);

      clock.jump(800 * DAY);
      await untilRenewed(cluster);
      await useNodes(cluster);
      const member = ({ components }: ClusterStatus) =>
        components.find((c) => c.name === "etcd" && c.node === "control-plane-2")?.pid;
      const pid = await until("the member's process", async () => member(await status(cluster)));
      process.kill(pid, "SIGKILL");
      await until("the member to be back", async () => {
        const now = await status(cluster);
        return now.ready && member(now) !== pid;
      });
    });
  },
);
