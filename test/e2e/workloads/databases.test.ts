// Tests that a database keeps its acknowledged writes through every failure.
//
// @slow-variants containerd
// @long
// @reads src/provisioner/ src/kubelet/volumes/ src/controllers/statefulset/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { identifyProcess, signalProcess } from "../../../src/platform/process.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { buildPostgres, POSTGRES, POSTGRES_USER, postgres } from "../support/postgres.ts";

const PRIMARY = "pg-0.pg.default.svc.cluster.local";
const labels = { app: "pg" };
const ready = {
  exec: { command: ["pg_isready", "-h", "127.0.0.1"] },
  periodSeconds: 1,
  timeoutSeconds: 20,
};

const database = [
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "pg" },
    spec: { clusterIP: "None", selector: labels, ports: [{ port: 5432 }] },
  },
  {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "pg" },
    spec: {
      replicas: 3,
      serviceName: "pg",
      podManagementPolicy: "Parallel",
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          terminationGracePeriodSeconds: 5,
          securityContext: {
            runAsUser: POSTGRES_USER,
            runAsGroup: POSTGRES_USER,
            fsGroup: POSTGRES_USER,
          },
          containers: [
            {
              name: "postgres",
              image: POSTGRES,
              imagePullPolicy: "Never",
              env: [
                { name: "PGDATA", value: "/data/pg" },
                { name: "PRIMARY", value: PRIMARY },
              ],
              readinessProbe: ready,
              volumeMounts: [{ name: "data", mountPath: "/data" }],
            },
          ],
        },
      },
      volumeClaimTemplates: [
        {
          metadata: { name: "data" },
          spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
        },
      ],
    },
  },
];

/** Writes one number after the other, and notes each once the database has acknowledged it. */
const writer = (folder: string) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "writer" },
  spec: {
    selector: { matchLabels: { app: "writer" } },
    template: {
      metadata: { labels: { app: "writer" } },
      spec: {
        terminationGracePeriodSeconds: 1,
        containers: [
          {
            name: "c",
            image: POSTGRES,
            imagePullPolicy: "Never",
            command: ["sh", "-c"],
            args: [
              `i=$(tail -n 1 /acks/numbers 2>/dev/null || echo 0); while :; do i=$((i+1)); ` +
                `until psql -h ${PRIMARY} -U postgres -qc "insert into t values ($i)" 2>/dev/null; do sleep 0.1; done; echo $i >> /acks/numbers; done`,
            ],
            volumeMounts: [{ name: "acks", mountPath: "/acks" }],
          },
        ],
        volumes: [{ name: "acks", hostPath: { path: folder } }],
      },
    },
  },
});

let cluster: TestCluster;
let acks: string;
const sql = (pod: string, text: string) =>
  cluster.kubectl(["exec", pod, "--", "psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", text]);
const acknowledged = () =>
  existsSync(join(acks, "numbers"))
    ? readFileSync(join(acks, "numbers"), "utf8").split("\n").filter(Boolean).map(Number)
    : [];

/** Checks that all three respond, the writer continues, and no write is missing. */
async function expectAll(): Promise<void> {
  await cluster.kubectl(["rollout", "status", "statefulset/pg", "--timeout=100s"]);
  const before = acknowledged();
  await until("further rows", () => acknowledged().length > before.length + 5);
  const wanted = acknowledged();
  for (const pod of ["pg-0", "pg-1", "pg-2"]) {
    await until(`${pod} to have all rows`, async () => {
      const rows = new Set((await sql(pod, "select n from t")).split("\n").map(Number));
      const lost = wanted.filter((n) => !rows.has(n));
      if (lost.length > 0)
        throw new Error(
          `${lost.length} of ${wanted.length} rows are missing, such as ${lost.slice(0, 3)}`,
        );
      return true;
    });
  }
}

beforeAll(async () => {
  if (lacks(...postgres)) return;
  cluster = await TestCluster.up();
  acks = join(cluster.dir, "acks");
  mkdirSync(acks);
  await buildPostgres(cluster);
  await cluster.kubectl(["apply", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items: database }),
  });
  await until(
    "the first server",
    async () => (await sql("pg-0", "create table if not exists t (n int)")) !== undefined,
  );
  await cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify(writer(acks)) });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

test.skipIf(lacks(...postgres))("every acknowledged row is on all three servers", expectAll);

test.skipIf(lacks(...postgres))(
  "so it is after kill -9 of kubun, and of the database's own programs",
  async () => {
    const { pid } = cluster.state;
    process.kill(pid, "SIGKILL");
    await until("the process to end", () => !identifyProcess(pid));
    for (const name of readdirSync("/proc")) {
      const server =
        /^\d+$/.test(name) && isPostgresOf(`/proc/${name}`) && identifyProcess(Number(name));
      if (server) signalProcess(server, "SIGKILL");
    }
    await cluster.start();
    await expectAll();
  },
);

/** Whether a process is a server of this cluster's, and no other PostgreSQL of the machine. */
function isPostgresOf(proc: string): boolean {
  try {
    return (
      readFileSync(`${proc}/comm`, "utf8") === "postgres\n" &&
      readFileSync(`${proc}/mountinfo`, "utf8").includes(cluster.dir)
    );
  } catch {
    // It has ended meanwhile.
    return false;
  }
}

test.skipIf(lacks(...postgres))("so it is after its node was drained", async () => {
  const { nodeName } = cluster.state;
  await cluster.kubectl([
    "drain",
    nodeName,
    "--force",
    "--ignore-daemonsets",
    "--delete-emptydir-data",
    "--timeout=100s",
  ]);
  await cluster.kubectl(["uncordon", nodeName]);
  await expectAll();
});

test.skipIf(lacks(...postgres))("so it is after down and up", async () => {
  const down = await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
  expect(down, down.stderr).toMatchObject({ code: 0 });
  await cluster.start();
  await expectAll();
});
