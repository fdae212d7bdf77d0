// PostgreSQL under pgbench is consistent in every restore and every clone. KUBUN_PROGRAM chooses
// another executable.
//
// @long
// @needs time
// @reads src/backup/ src/kubelet/pause/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { rounds } from "../../../src/testing/seed.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import {
  POSTGRES,
  POSTGRES_USER,
  postgres,
  SINGLE_SERVER,
  SUMS,
  writePostgresRoot,
} from "../support/postgres.ts";

const COPIES = rounds(20);
const TIMEOUT = 60_000 * COPIES;

const MANIFEST = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: db }
spec:
  terminationGracePeriodSeconds: 0
  securityContext: { runAsUser: ${POSTGRES_USER} }
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
  containers:
    - name: db
      image: ${POSTGRES}
      imagePullPolicy: Never
      env: [{ name: PGDATA, value: /data/db }]
      volumeMounts: [{ name: data, mountPath: /data }]
`;

describe.skipIf(lacks(...containers, ...postgres, "pgbench"))(
  "under pgbench with checkpoints",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    let load: Promise<unknown>;
    let transactions = 0;

    async function query(cluster: string, sql: string): Promise<number[]> {
      const psql = ["psql", "-h", "/tmp", "-U", "postgres", "-Atc", sql];
      const command = ["kubectl", `--context=kubun-${cluster}`, "exec", "db", "--", ...psql];
      const row = await until(`PostgreSQL in ${cluster}`, () => host.ok(command));
      return row.trim().split("|").map(Number);
    }

    /** Checks the running cluster "copy", and deletes it. */
    async function expectConsistentCopy(): Promise<void> {
      await using _ = {
        [Symbol.asyncDispose]: async () =>
          void (await host.sh("kubun down --name copy --purge --grace-period 0")),
      };
      const [accounts, branches, tellers, history, count] = await query("copy", SUMS);
      expect([branches, tellers, history]).toEqual([accounts, accounts, accounts]);
      // The load still runs, and the copy is not an old one.
      expect(count).toBeGreaterThan(transactions);
      transactions = count!;
    }

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("one");
      if (process.env.KUBUN_PROGRAM) host.install([process.env.KUBUN_PROGRAM]);
      const dockerfile = await writePostgresRoot(join(host.home, "image"), SINGLE_SERVER);
      writeFileSync(join(host.home, "Dockerfile"), dockerfile);
      await host.sh(
        `kubun up --name shop --detach; kubun image build image -f Dockerfile -t ${POSTGRES} --name shop
      kubectl apply -f -`,
        { stdin: MANIFEST },
      );
      await query("shop", "select 1");
      const address = await until("the pod's IP", () =>
        host.sh("kubectl get pod db -o jsonpath={.status.podIP}"),
      );
      const env = `export PGHOST=${address} PGUSER=postgres`;
      await host.sh(`${env}; pgbench --initialize --scale 2 --quiet`);
      load = host.run(
        [
          "sh",
          "-c",
          `${env}; (while echo 'checkpoint;'; do sleep 0.05; done) | psql --quiet &
        exec pgbench --client 4 --rate 300 --time 100000`,
        ],
        { timeout: 3 * TIMEOUT },
      );
      await until("transactions", async () => (await query("shop", SUMS))[4]! > 0);
    }, 300_000);

    afterAll(async () => {
      await network?.[Symbol.asyncDispose]();
      await load;
    });

    test(
      `${COPIES} restores are consistent`,
      async () => {
        for (let i = 0; i < COPIES; i++) {
          await host.sh(`kubun backup shop.backup --name shop --volumes
          kubun restore shop.backup --name copy; kubun up --name copy --detach`);
          await expectConsistentCopy();
        }
      },
      TIMEOUT,
    );

    test(
      `${COPIES} clones are consistent`,
      async () => {
        for (let i = 0; i < COPIES; i++) {
          await host.sh("kubun clone shop copy");
          await expectConsistentCopy();
        }
      },
      TIMEOUT,
    );
  },
);
