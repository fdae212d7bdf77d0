// What `status`, `doctor` and `up` report about a cluster with damaged files.
import { expect, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HealthReport } from "../../../src/cluster/health/examine.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

test("damage is reported with a code, and its remedy works", async () => {
  await using cluster = await TestCluster.up();
  const kubun = (...args: string[]) => cluster.kubun([...args, `--data-dir=${cluster.dataDir}`]);
  const status = async () => {
    const { code, stdout } = await kubun("status", "-o", "json");
    const { problems } = JSON.parse(stdout) as HealthReport;
    // The disk is the machine's.
    return [code, ...problems.map((p) => p.code).filter((c) => c !== "DiskNearlyFull")];
  };
  expect(await status()).toEqual([0]);

  const kubeconfig = readFileSync(cluster.kubeconfig, "utf8");
  writeFileSync(
    cluster.kubeconfig,
    kubeconfig.replace(/client-certificate-data: .*\n.*/, "token: wrong"),
  );
  expect(await status()).toEqual([1, "KubeconfigUnusable"]);
  rmSync(cluster.kubeconfig);
  expect(await status()).toEqual([0, "KubeconfigMissing"]);
  await kubun("up", `--kubeconfig=${cluster.kubeconfig}`);

  await buildBox(cluster);
  const overrides = JSON.stringify({
    spec: { securityContext: { sysctls: [{ name: "net.ipv4.tcp_syncookies", value: "no" }] } },
  });
  await cluster.kubectl([
    "run",
    "broken",
    `--image=${BOX}`,
    `--overrides=${overrides}`,
    "--",
    "true",
  ]);
  await until("a failing sandbox", async () => (await status()).join() === "0,PodSandboxFailing");
  await cluster.kubectl(["delete", "pod", "broken", "--now"]);

  const keyFile = join(cluster.dataDir, "pki/sa.key");
  const key = readFileSync(keyFile);
  writeFileSync(keyFile, "");
  expect(await kubun("status")).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("error ServiceAccountKeyDamaged: sa.key"),
  });
  expect(await kubun("doctor")).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("ServiceAccountKeyDamaged"),
  });
  writeFileSync(keyFile, key);

  await kubun("down");
  const [snapshot, store] = [join(cluster.dir, "backup.db"), join(cluster.dataDir, "etcd")];
  await kubun("store", "snapshot", "save", snapshot);
  rmSync(join(store, "wal"), { recursive: true });
  await expect(cluster.start()).rejects.toThrow("StoreLogMissing");
  expect(await status()).toEqual([1, "StoreLogMissing"]);
  rmSync(store, { recursive: true });
  await cluster.kubun(["store", "snapshot", "restore", snapshot, `--data-dir=${store}`]);
  await cluster.start();
  expect(await status()).toEqual([0]);
});
