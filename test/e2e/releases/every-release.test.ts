// A used control plane of each release opens whole, although its first starts are killed at one
// durable write after the other.
//
// @long
// @peers releases
// @reads src/migrations/ src/cluster/model/
import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FORMAT } from "../../../src/migrations/format.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { program, run, TestCluster } from "../support/cluster.ts";
import { checkOutRelease, releaseInHistory, releases } from "../support/release.ts";
import { root } from "../support/tools.ts";

/** 0.9.0, the last release whose clusters and backups both have an older format. */
const LAST_TO_CONVERT = "161a5c696";

const WRITES = "rename,renameat,renameat2,fdatasync";
const KINDS = "configmaps,secrets,deployments,statefulsets,cronjobs,roles,persistentvolumeclaims";

/** Runs a command, and kills it at its nth call of any one of `WRITES`. */
const killedAt = (nth: number): string[] => [
  ...["strace", "--follow-forks", "--output=/dev/null", `--trace=${WRITES}`],
  `--inject=${WRITES}:signal=KILL:when=${nth}`,
];

for (const commit of releases)
  test.skipIf(lacks("kubectl", "strace", await releaseInHistory(commit)))(
    `the cluster of ${commit} opens, also after kills`,
    async () => {
      await using release = await checkOutRelease(commit);
      await using cluster = await TestCluster.up(["--control-plane-only"], {
        program: release.program,
      });
      const dataDir = `--data-dir=${cluster.dataDir}`;
      const kubeconfig = `--kubeconfig=${cluster.kubeconfig}`;
      const format = (): number =>
        JSON.parse(readFileSync(join(cluster.dataDir, "cluster.json"), "utf8")).format;
      async function kubun(...args: string[]): Promise<void> {
        const result = await cluster.kubun(args);
        expect(result, result.stdout + result.stderr).toMatchObject({ code: 0 });
      }
      async function contents(): Promise<object[]> {
        type Item = { metadata: { name: string; uid: string }; spec?: object; data?: object };
        const get = ["get", "--namespace=release", KINDS];
        const { items } = await cluster.json<{ items: Item[] }>(get);
        return items
          .filter(({ metadata }) => metadata.name !== "kube-root-ca.crt")
          .map(({ metadata: { name, uid }, spec = {}, data = {} }) => ({ name, uid, spec, data }));
      }

      const everyKind = join(root, "test/e2e/testdata/every-kind.yaml");
      await cluster.kubectl(["create", "--validate=false", "-f", everyKind]);
      const before = await contents();
      expect(before.length).toBeGreaterThan(5);
      await kubun("down", dataDir);

      cluster.program = program;
      const released = format();
      if (released === FORMAT) {
        // Nothing is converted, so the release can open the cluster again.
        for (const command of [program, release.program]) {
          cluster.program = [...command];
          await kubun("up", "--detach", dataDir, kubeconfig);
          expect(await contents()).toMatchObject(before);
          await kubun("down", dataDir);
        }
        return;
      }
      let kills = 0;
      while (format() === released) {
        expect(++kills).toBeLessThan(60);
        const { stderr } = await run([...killedAt(kills), ...program, "up", dataDir, kubeconfig]);
        expect(stderr).not.toContain("kubun: ");
      }
      expect([format(), kills > 3]).toEqual([FORMAT, true]);
      await kubun("up", "--detach", dataDir, kubeconfig);
      expect(await contents()).toMatchObject(before);
      await kubun("up", "--detach", dataDir, kubeconfig, "--kubernetes-version=1.36");
      await kubun("down", dataDir);
      const { stderr } = await run([...release.program, "up", "--detach", dataDir, kubeconfig]);
      expect(stderr).toContain("newer version of kubun");
    },
    600_000,
  );

test.skipIf(lacks(await releaseInHistory(LAST_TO_CONVERT)))(
  "a release with an older format opens its cluster after a failed `up`, and keeps its last backup",
  async () => {
    await using release = await checkOutRelease(LAST_TO_CONVERT);
    await using cluster = await TestCluster.up(["--control-plane-only"], {
      program: release.program,
    });
    const dataDir = `--data-dir=${cluster.dataDir}`;
    const manifests = join(cluster.dataDir, "manifests");
    const up = ["up", dataDir, `--kubeconfig=${cluster.kubeconfig}`, `--manifests=${manifests}`];
    async function expectExit(code: number, command: readonly string[], args: string[], text = "") {
      cluster.program = [...command];
      const { stdout, stderr, ...result } = await cluster.kubun(args);
      expect(result, stdout + stderr).toMatchObject({ code });
      expect(stdout + stderr).toContain(text);
    }
    const backups = join(cluster.dataDir, "backups/");
    await expectExit(0, release.program, ["backup", backups, dataDir, "--volumes"]);
    await expectExit(0, release.program, ["down", dataDir]);
    mkdirSync(manifests);
    const file = join(manifests, "latin1.yaml");
    writeFileSync(file, "apiVersion: v1\nkind: Namespace\nmetadata: {name: a} # café\n", "latin1");

    await expectExit(2, program, [...up, "--dry-run"], file);
    await expectExit(1, program, [...up, "--detach"], file);
    await expectExit(0, program, ["down", dataDir]);
    await expectExit(0, release.program, [...up, "--detach"]);
    await expectExit(0, release.program, ["down", dataDir]);

    rmSync(file);
    await expectExit(0, program, [...up, "--detach"]);
    expect(JSON.parse(readFileSync(join(cluster.dataDir, "cluster.json"), "utf8"))).toMatchObject({
      format: FORMAT,
      kubernetesVersion: "1.35",
    });
    await expectExit(0, program, ["backup", backups, dataDir, "--keep=1"], "until you delete them");
    expect(readdirSync(backups)).toHaveLength(2);
  },
  600_000,
);
