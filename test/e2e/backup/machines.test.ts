// PostgreSQL on a worker, under pgbench: its backup is consistent, its deleted namespace comes back,
// and it survives the loss of the worker, in the same cluster and in a restored one.
//
// @long
// @needs time
// @reads src/backup/ src/kubelet/pause/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { Admin } from "../support/joined.ts";
import {
  POSTGRES,
  POSTGRES_USER,
  postgres,
  SINGLE_SERVER,
  SUMS,
  writePostgresRoot,
} from "../support/postgres.ts";

const TIMEOUT = 600_000;

const MANIFEST = `
apiVersion: v1
kind: Namespace
metadata: { name: team }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: team }
spec:
  selector: { matchLabels: { app: db } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
  template:
    metadata: { labels: { app: db } }
    spec:
      terminationGracePeriodSeconds: 0
      securityContext: { runAsUser: ${POSTGRES_USER} }
      containers:
        - name: db
          image: ${POSTGRES}
          imagePullPolicy: Never
          env: [{ name: PGDATA, value: /data/db }]
          volumeMounts: [{ name: data, mountPath: /data }]
`;

describe.skipIf(lacks(...containers, ...postgres, "pgbench"))("a database on a worker", () => {
  let network: TestNetwork;
  let one: TestHost;
  let two: TestHost;
  let load: Promise<unknown>;
  /** The number of transactions in the backup. */
  let saved: number | undefined;

  async function query(host: TestHost, sql: string): Promise<number[]> {
    const psql = ["psql", "-h", "/tmp", "-U", "postgres", "-Atc", sql];
    const ask = () => host.ok(["kubectl", "-n", "team", "exec", "db-0", "--", ...psql]);
    const row = await until("PostgreSQL", ask, { productDelay: 60_000 });
    return row.trim().split("|").map(Number);
  }

  async function expectSavedDatabase(host: TestHost, node: string): Promise<void> {
    const [accounts, branches, tellers, history, count] = await query(host, SUMS);
    expect([branches, tellers, history]).toEqual([accounts, accounts, accounts]);
    saved ??= count;
    expect(count).toBe(saved);
    expect(await host.sh("kubectl -n team get pod db-0 -o jsonpath={.spec.nodeName}")).toBe(node);
  }

  const problemsOn = async (host: TestHost): Promise<string[]> => {
    const { stdout } = await host.run(["kubun", "status", "-o", "json"]);
    return JSON.parse(stdout).problems.map(({ code }: { code: string }) => code);
  };

  beforeAll(async () => {
    network = await TestNetwork.create();
    [one, two] = [await network.host("one"), await network.host("two")];
    await one.sh("kubun up --name shop --detach --bind-address 0.0.0.0");
    await two.sh(await new Admin(one).joinLine());
    // Only the worker has the image.
    const dockerfile = await writePostgresRoot(join(two.home, "image"), SINGLE_SERVER);
    writeFileSync(join(two.home, "Dockerfile"), dockerfile);
    await two.sh(`kubun image build image -f Dockerfile -t ${POSTGRES}`);
    await one.sh("kubectl cordon one; kubectl apply -f -", { stdin: MANIFEST });
    await query(one, "select 1");
    const address = await one.sh("kubectl -n team get pod db-0 -o jsonpath={.status.podIP}");
    const env = `export PGHOST=${address} PGUSER=postgres`;
    await two.sh(`${env}; pgbench --initialize --scale 1 --quiet`);
    const script = `${env}; (while echo 'checkpoint;'; do sleep 0.05; done) | psql --quiet &
      exec pgbench --client 4 --rate 100 --time 100000`;
    load = two.run(["sh", "-c", script], { timeout: TIMEOUT });
    await until("transactions", async () => (await query(one, SUMS))[4]! > 0);
    await one.sh("kubectl uncordon one");
  }, TIMEOUT);

  afterAll(async () => {
    await network?.[Symbol.asyncDispose]();
    await load;
  }, TIMEOUT);

  test(
    "is in the backup, and comes back with its namespace while others' writes are kept",
    async () => {
      const before = (await query(one, SUMS))[4]!;
      expect(await one.sh("kubun backup shop.backup")).toContain("1 image and 1 volume");
      await one.sh("kubectl delete namespace team");
      const writes = one.sh(`i=0; until [ -e stop ]; do
      kubectl create configmap write-$i >/dev/null; i=$((i + 1)); sleep 0.2; done; echo $i`);
      const output = await one.sh("trap 'touch stop' EXIT; kubun restore shop.backup -n team");
      expect(output).toContain("and 1 volume");
      await expectSavedDatabase(one, "two");
      expect(saved).toBeGreaterThan(before);
      const kept = await one.sh("kubectl get configmaps -o name | grep -c write-");
      expect(kept).toBe(await writes);
    },
    TIMEOUT,
  );

  test(
    "fails a backup once its machine is lost, which leaves the good one and shows in status",
    async () => {
      // The restore has given the first machine the database's image.
      await two.sh(`mkdir tool; echo 'FROM kubun.dev/bun' >tool/Dockerfile; echo 'ENV A=1' >>tool/Dockerfile
        kubun image build tool -t tool:1`);
      await one.sh("kubectl create deployment tool --image tool:1 --replicas 0");
      const listed = () => one.sh("kubectl get node two -o jsonpath={.status.images}");
      await until("the node's list of images", async () => (await listed()).includes("tool:1"), {
        productDelay: 60_000,
      });
      await two[Symbol.asyncDispose]();
      await network.sh("ip link delete two || true");
      const checksum = await one.sh("cksum shop.backup");
      expect(await one.run(["kubun", "backup", "shop.backup"])).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("shop.backup.incomplete"),
        stderr: expect.stringMatching(
          /the backup lacks 1 volume: pvc-.* \(node two.*, and 1 image: \S*tool:1/,
        ),
      });
      expect(await one.sh("cksum shop.backup")).toBe(checksum);
      expect(await problemsOn(one)).toContain("BackupIncomplete");
    },
    TIMEOUT,
  );

  test(
    "moves to another node when its namespace is restored after the machine's removal",
    async () => {
      await one.sh("kubectl delete node two; kubectl -n team delete pod db-0 --force");
      await one.sh("kubun restore shop.backup -n team pvc/data-db-0");
      await expectSavedDatabase(one, "one");
      await one.sh("kubun backup now.backup");
      expect(await problemsOn(one)).not.toContain("BackupIncomplete");
      await one.sh("kubun down --name shop --grace-period 0");
    },
    TIMEOUT,
  );

  test(
    "waits in a restored cluster until its machine is given up",
    async () => {
      const three = await network.host("three");
      const output = await three.sh(`kubun restore ${one.home}/shop.backup --name shop`);
      expect(output).toContain("machines remove");
      await three.sh("kubun up --name shop --detach");
      expect(await problemsOn(three)).toContain("VolumeWaiting");
      await three.sh("kubun machines remove two");
      await expectSavedDatabase(three, "one");
      await until(
        "no waiting volume",
        async () => !(await problemsOn(three)).includes("VolumeWaiting"),
      );
      expect(await three.sh("kubectl get pv -o jsonpath={..local.path}")).toStartWith(
        "/var/lib/kubun/clusters/shop/node/volumes/",
      );
    },
    TIMEOUT,
  );
});
