import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gatesByComponent, gatesIn } from "../../api/features/table.ts";
import { gateWarnings } from "../../components/model/gate-warnings.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { SOURCE_USE_FILE } from "../model/layout.ts";
import type { ResolvedSpec } from "../model/spec.ts";
import { checkSpec } from "./settings.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-checks-"));
afterAll(() => rmSync(root, { recursive: true }));

const spec = {
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
  runtime: "none",
} as ResolvedSpec;

test("--backup-to takes a directory, also a new one, or a bucket, but no file", async () => {
  const check = (backupTo: string) =>
    checkSpec(new DataDir(join(root, "cluster")), undefined, { ...spec, backupTo }, {});
  const file = join(root, "notes.txt");
  writeFileSync(file, "");
  await expect(check(file)).rejects.toThrow(`because ${file} is a file: name a directory`);
  await expect(check(join(file, "below"))).rejects.toThrow(`${file} is a file`);
  for (const accepted of [root, join(root, "new"), "s3://backups/dev"])
    expect(await check(accepted)).toEqual([]);
});

test("--ingress-address takes only the machine's addresses, unless the cluster has them already", async () => {
  const check = (ingressAddress: string[], stored?: ClusterFile) =>
    checkSpec(new DataDir(join(root, "cluster")), stored, { ...spec, ingressAddress }, {});
  const ingressAddress = ["127.0.0.1", "203.0.113.77"];
  await expect(check(ingressAddress)).rejects.toThrow(
    "gateway.addresses 203.0.113.77: this machine has no such address",
  );
  expect(await check(["0.0.0.0", "127.0.0.2", "::1"])).toEqual([]);
  expect(await check(ingressAddress, { ingressAddress } as unknown as ClusterFile)).toEqual([]);
});

test("a new S3 settings file must be valid, and a saved one may be gone", async () => {
  const backupS3Config = join(root, "s3.env");
  const check = (stored?: ClusterFile) =>
    checkSpec(new DataDir(join(root, "cluster")), stored, { ...spec, backupS3Config }, {});
  await expect(check()).rejects.toThrow(`${backupS3Config} does not exist`);
  expect(await check({ ...spec, backupS3Config } as unknown as ClusterFile)).toEqual([]);
  writeFileSync(backupS3Config, "AWS_ACCESS_KEY_ID=a\n");
  await expect(check()).rejects.toThrow("backup.s3Config: S3 needs");
  writeFileSync(backupS3Config, "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n");
  expect(await check()).toEqual([]);
});

test("manifests that are given to a copy get a warning", async () => {
  const dir = new DataDir(mkdtempSync(join(root, "copy-")));
  const check = () => checkSpec(dir, undefined, { ...spec, manifests: root }, {});
  expect(await check()).toEqual([]);
  writeFileSync(dir.file(SOURCE_USE_FILE), "{}");
  expect(await check()).toEqual([expect.stringContaining("can resume CronJobs")]);
});

test.each(["1.36", "1.37", "1.38"] as const)(
  "a cluster of %s refuses the gates that its scheduler refuses, and ignores none that a component reads",
  async (kubernetesVersion) => {
    const dir = new DataDir(join(root, "cluster"));
    const outcomeOf = (warnings: Promise<string[]>): Promise<string> =>
      warnings.then(
        (lines) => (lines.some((line) => line.startsWith("Ignoring")) ? "ignored" : "read"),
        () => "refused",
      );
    for (const name of gatesIn(kubernetesVersion).keys()) {
      // Most gates of pod groups depend on the first.
      const base = { GenericWorkload: kubernetesVersion !== "1.36" };
      const features = { kubernetesVersion, featureGates: { ...base, [name]: true } };
      const alone = (component: string): Promise<string> =>
        outcomeOf(gateWarnings([component], features));
      const cluster = await outcomeOf(
        checkSpec(
          dir,
          undefined,
          { ...spec, ...features },
          { featureGates: features.featureGates },
        ),
      );
      if ((await alone("scheduler")) === "refused")
        expect([name, cluster]).toEqual([name, "refused"]);
      for (const component of Object.keys(gatesByComponent))
        if ((await alone(component)) === "read")
          expect([name, cluster]).not.toEqual([name, "ignored"]);
    }
  },
);
