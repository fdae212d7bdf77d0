// A pod, a log, a push and a volume each fill the cluster's disk. It recovers without a restart, and
// loses no write.
//
// @long
// @reads src/store/wal/ src/kubelet/eviction/ src/registry/ src/cluster/health/disk-users.ts
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import type { HealthReport } from "../../../src/cluster/health/examine.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

const MIB = 2 ** 20;
const REGISTRY = "http://127.0.0.1:5000/v2/large";

let disk: string;
let cluster: TestCluster;
let pid: number;
const acknowledged: string[] = [];

const free = (): number => statfsSync(disk).bavail * statfsSync(disk).bsize;
const health = async (): Promise<HealthReport> =>
  JSON.parse((await cluster.kubun(["status", `--data-dir=${cluster.dataDir}`, "-ojson"])).stdout);
const podOf = (name: string) => cluster.json<core.Pod>(["get", "pod", name]);

const apply = (object: object) =>
  cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", ...object }) });

function start(
  name: string,
  script: string,
  restartPolicy = "Always",
  volume: object = { emptyDir: {} },
) {
  const volumeMounts = [{ name: "data", mountPath: "/data" }];
  const containers = [{ name, image: BOX, command: ["sh", "-c", script], volumeMounts }];
  const volumes = [{ name: "data", ...volume }];
  const spec = { containers, volumes, restartPolicy, terminationGracePeriodSeconds: 1 };
  return apply({ kind: "Pod", metadata: { name }, spec });
}

/** Returns whether the write was acknowledged. */
async function write(bytes = 1): Promise<boolean> {
  const name = `written-${acknowledged.length}`;
  const object = { apiVersion: "v1", kind: "ConfigMap", metadata: { name } };
  const stdin = JSON.stringify({ ...object, data: { a: "a".repeat(bytes) } });
  const { code, stderr } = await cluster.tryKubectl(["create", "-f", "-"], { stdin });
  if (code === 0) acknowledged.push(`configmap/${name}`);
  else expect(stderr).toContain("database space exceeded");
  return code === 0;
}

async function untilFull(user: string): Promise<string> {
  const { remedy } = await until(`status names ${user}`, async () =>
    (await health()).problems.find(({ message }) => message.includes(`most is used by ${user}`)),
  );
  return remedy;
}

beforeAll(async () => {
  disk = mkdtempSync(join(tmpdir(), "kubun-small-disk-"));
  await ok(["mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", disk]);
  mkdirSync(join(disk, "cluster"));
  cluster = await TestCluster.up(["--registry"], { dir: join(disk, "cluster") });
  pid = cluster.state.pid;
  await buildBox(cluster);
  await start("bystander", "busybox head -c 1000000 /dev/zero >/data/file; sleep 10000");
  await cluster.kubectl(["wait", "pod/bystander", "--for=condition=Ready", "--timeout=100s"]);
});

afterEach(async () => {
  await eventually(async () => expect(await health()).toMatchObject({ ready: true }));
  expect(await write()).toBe(true);
  expect(cluster.state.pid).toBe(pid);
  const { status } = await podOf("bystander");
  expect(status).toMatchObject({ phase: "Running", containerStatuses: [{ restartCount: 0 }] });
});

afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  await ok(["umount", "--lazy", disk]);
  rmSync(disk, { recursive: true });
});

test.each([
  ["its own file system", "while true; do cat /dev/zero >>/file; sleep 1; done"],
  ["its own file system and crashes", "cat /dev/zero >/file"],
  ["an emptyDir", "cat /dev/zero >/data/file; sleep 10000"],
  ["its log", "busybox yes $(busybox seq -s. 2000)"],
])("a pod that fills %s is evicted, and no other", async (_, script) => {
  await start("hog", script);
  await eventually(async () => {
    expect(await write()).toBe(true);
    expect((await podOf("hog")).status).toMatchObject({ phase: "Failed", reason: "Evicted" });
  });
  await until("the space is free", () => free() > 50 * MIB);
  await cluster.kubectl(["delete", "pod", "hog"]);
});

test("status names a pod that has just filled the disk, and doctor fails", async () => {
  // Its request spares it from eviction.
  const resources = { requests: { "ephemeral-storage": "190Mi" } };
  const containers = [
    { name: "hog", image: BOX, command: ["sh", "-c", "cat /dev/zero >/file"], resources },
  ];
  await apply({
    kind: "Pod",
    metadata: { name: "hog" },
    spec: { containers, restartPolicy: "Never" },
  });
  await until("the disk is full", () => free() < MIB);
  const full = (await health()).problems.find(({ code }) => code === "DiskFull");
  expect(full?.message).toContain("most is used by the pod default/hog");
  const { code, stdout } = await cluster.kubun(["doctor", `--data-dir=${cluster.dataDir}`]);
  expect(stdout).toContain("The disk is full");
  expect(code).toBe(1);
  await ok(["sh", "-c", /'(\S*kubun [^']*)'/.exec(full!.remedy)![1]!], { env: cluster.env() });
});

test("a Job's pod that has filled the disk keeps its result, and gives the space back", async () => {
  await start("hog", "cat /dev/zero >/file", "Never");
  await eventually(async () => expect((await podOf("hog")).status?.phase).toBe("Failed"));
  await until("the space is free", () => free() > 50 * MIB);
  expect((await podOf("hog")).status?.containerStatuses?.[0]?.state?.terminated?.exitCode).toBe(1);
  await cluster.kubectl(["delete", "pod", "hog"]);
});

async function push(content: Uint8Array<ArrayBuffer>): Promise<{ status: number; digest: string }> {
  const digest = `sha256:${createHash("sha256").update(content).digest("hex")}`;
  const request = { method: "POST", body: content };
  // The registry may close the connection before the body is sent.
  const response = await fetch(`${REGISTRY}/blobs/uploads/?digest=${digest}`, request).catch(
    () => ({ status: 413 }),
  );
  return { status: response.status, digest };
}

test("a push that does not fit leaves nothing, and status names a registry that fills the disk", async () => {
  expect((await push(new Uint8Array(200 * MIB))).status).toBe(413);
  await until("the space is free", () => free() > 50 * MIB);

  const size = free() - 2 * MIB;
  const { digest } = await push(new Uint8Array(size));
  const mediaType = "application/vnd.oci.image.manifest.v1+json";
  const config = { mediaType: "application/octet-stream", digest, size };
  const manifest = await fetch(`${REGISTRY}/manifests/1`, {
    method: "PUT",
    headers: { "content-type": mediaType },
    body: JSON.stringify({ schemaVersion: 2, mediaType, config, layers: [] }),
  });
  expect(manifest.status).toBe(201);
  expect(await untilFull("the registry")).toContain("delete images from the registry");
  const reference = manifest.headers.get("docker-content-digest");
  await fetch(`${REGISTRY}/manifests/${reference}`, { method: "DELETE" });
});

test("a volume that fills the disk is named, and can be deleted after new objects have used their share of the reserve", async () => {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
  await apply({ kind: "PersistentVolumeClaim", metadata: { name: "data" }, spec });
  await start("writer", "while true; do cat /dev/zero >>/data/file; sleep 0.1; done", "Always", {
    persistentVolumeClaim: { claimName: "data" },
  });
  const remedy = await untilFull("the PVC default/data");
  while (await write(900_000));
  await cluster.kubectl(["delete", "pod", "writer"]);
  await ok(["sh", "-c", /'(\S*kubun [^']*)'/.exec(remedy)![1]!], { env: cluster.env() });
});

test("a disk that other files fill to 95%, and then wholly, evicts nothing", async () => {
  const filler = join(disk, "filler");
  writeFileSync(filler, new Uint8Array(free() - 10 * MIB));
  await start("late", "sleep 10000");
  await cluster.kubectl(["wait", "pod/late", "--for=condition=Ready", "--timeout=100s"]);
  await ok(["sh", "-c", `! cat /dev/zero >>${filler}`]);
  await untilFull("files outside the data directory");
  await cluster.kubectl(["delete", "pod", "late"]);
  rmSync(filler);
});

test("every acknowledged write is on the disk", async () => {
  await ok(["kill", "-KILL", String(pid)]);
  await cluster.start();
  pid = cluster.state.pid;
  const stored = (await cluster.kubectl(["get", "configmaps", "-oname"])).split("\n");
  expect(stored).toEqual(expect.arrayContaining(acknowledged));
});
