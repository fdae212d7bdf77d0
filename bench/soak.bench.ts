// Checks a long-running cluster for memory leaks. Each round creates and deletes a namespace with
// pods, Services, Jobs, watches, logs and exec, and memory is sampled periodically.
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { KubeObject } from "../src/api/object.ts";
import { StatusError } from "../src/api/status.ts";
import { HttpTransport } from "../src/client/http.ts";
import { loadKubeconfig } from "../src/client/kubeconfig.ts";
import type { Target } from "../src/client/transport.ts";
import { clusterMiB, kubun, ok } from "./cluster.ts";
import { type BenchOptions, NO_PEER, type Row, spread } from "./report.ts";

async function until(what: string, done: () => Promise<boolean>): Promise<void> {
  const deadline = Date.now() + 120_000;
  while (!(await done())) {
    if (Date.now() > deadline) throw new Error(`waited two minutes for ${what}`);
    await Bun.sleep(200);
  }
}

const core = (resource: string, namespace?: string): Target => ({
  group: "",
  version: "v1",
  resource,
  ...(namespace && { namespace }),
});
const named = (target: Target, name: string) => ({ ...target, name });
const template = (app: string, command: string[], restartPolicy = "Always") => ({
  metadata: { labels: { app } },
  spec: {
    restartPolicy,
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        name: "main",
        image: "soak:local",
        command,
        volumeMounts: [{ name: "settings", mountPath: "/settings" }],
      },
    ],
    volumes: [{ name: "settings", configMap: { name: "settings" } }],
  },
});

/** One test of a suite, from its namespace's creation to the end of its deletion. */
async function round(api: HttpTransport, number: number, kubeconfig: string): Promise<void> {
  const namespace = `soak-${number}`;
  const stop = new AbortController();
  const create = (target: Target, object: object) => api.create(target, object);
  await create(core("namespaces"), {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name: namespace },
  });
  let seen = 0;
  const watching = (async () => {
    for await (const _ of api.watch(core("pods", namespace), {}, stop.signal)) seen++;
  })().catch((e: unknown) => {
    if (!stop.signal.aborted) throw e;
  });
  await create(core("configmaps", namespace), {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "settings" },
    data: { text: "x".repeat(50_000) },
  });
  await create(
    { group: "apps", version: "v1", resource: "deployments", namespace },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: { name: "web" },
      spec: {
        replicas: 2,
        selector: { matchLabels: { app: "web" } },
        template: template("web", ["sh", "-c", "echo started; sleep 10000"]),
      },
    },
  );
  await create(
    { group: "batch", version: "v1", resource: "jobs", namespace },
    {
      apiVersion: "batch/v1",
      kind: "Job",
      metadata: { name: "once" },
      spec: { template: template("once", ["true"], "Never") },
    },
  );
  await create(core("services", namespace), {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web" },
    spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
  });
  const pods = core("pods", namespace);
  let running: KubeObject[] = [];
  await until(`the pods of ${namespace}`, async () => {
    const { items } = await api.list<KubeObject & { status?: { phase?: string } }>(pods, {
      labelSelector: "app=web",
    });
    running = items.filter((p) => p.status?.phase === "Running");
    return running.length === 2;
  });
  const pod = running[0]!.metadata.name!;
  await ok(["kubectl", "logs", "-n", namespace, pod], { KUBECONFIG: kubeconfig });
  await ok(["kubectl", "exec", "-n", namespace, pod, "--", "ls", "/settings"], {
    KUBECONFIG: kubeconfig,
  });
  await until(`the job of ${namespace}`, async () => {
    const job = await api.get<KubeObject & { status?: { succeeded?: number } }>({
      group: "batch",
      version: "v1",
      resource: "jobs",
      namespace,
      name: "once",
    });
    return job.status?.succeeded === 1;
  });
  await api.delete(named(core("namespaces"), namespace));
  await until(`the end of ${namespace}`, async () => {
    try {
      await api.get(named(core("namespaces"), namespace));
      return false;
    } catch (e) {
      if (e instanceof StatusError && e.status.code === 404) return true;
      throw e;
    }
  });
  stop.abort();
  await watching;
  if (seen < 3) throw new Error(`a watch of ${namespace} saw ${seen} events`);
}

/**
 * Milliseconds between rounds. The rate is fixed, because the size of recent history depends on it.
 */
const ROUND_INTERVAL = 5000;

export default async function soak({ quick }: BenchOptions): Promise<Row[]> {
  const minutes = quick ? 0.8 : Number(process.env.KUBUN_SOAK_MINUTES ?? 60);
  const periods = quick ? 3 : 12;
  const dir = mkdtempSync(join(tmpdir(), "kubun-soak-"));
  const data = join(dir, "data");
  const kubeconfig = join(data, "admin.kubeconfig");
  const flags = [
    `--data-dir=${data}`,
    "--port=0",
    "--pod-cidr=10.245.0.0/16",
    "--service-cidr=10.97.0.0/16",
    "--runtime=embedded",
  ];
  const up = () => kubun("up", "--detach", ...flags);
  try {
    mkdirSync(join(dir, "image/bin"), { recursive: true });
    cpSync("/bin/busybox", join(dir, "image/bin/busybox"));
    for (const name of ["sh", "sleep", "ls", "true", "echo"])
      symlinkSync("busybox", join(dir, "image/bin", name));
    await up();
    await kubun("image", "build", join(dir, "image"), "-t", "soak:local", `--data-dir=${data}`);
    const api = new HttpTransport(await loadKubeconfig(kubeconfig));
    const memory: number[] = [];
    const startedAt = Date.now();
    let rounds = 0;
    for (let period = 1; period <= periods; period++) {
      for (
        let next = Date.now();
        next < startedAt + (period * minutes * 60_000) / periods;
        next += ROUND_INTERVAL
      ) {
        await Bun.sleep(Math.max(0, next - Date.now()));
        await round(api, rounds++, kubeconfig);
      }
      // Give the processes time to release memory.
      await Bun.sleep(5000);
      memory.push(clusterMiB(data));
      console.error(
        `  ${((Date.now() - startedAt) / 60_000).toFixed(1)} min, ${rounds} rounds: ${memory.at(-1)!.toFixed(0)} MiB`,
      );
    }
    // Recent history is freed only by the second compaction.
    if (!quick) await Bun.sleep(660_000);
    const idle = clusterMiB(data);
    await kubun("down", `--data-dir=${data}`);
    await up();
    await Bun.sleep(5000);
    const row = (metric: string, unit: string, values: number[], aim: string): Row => ({
      name: "soak",
      metric,
      unit,
      ours: spread(values),
      ...NO_PEER,
      aim,
    });
    return [
      row("rounds", "", [rounds], ""),
      row("memory, first third", "MiB", memory.slice(0, periods / 3), ""),
      row("memory, last third", "MiB", memory.slice(-periods / 3), "as in the first third"),
      ...(quick ? [] : [row("after 11 idle minutes", "MiB", [idle], "")]),
      row("after a restart", "MiB", [clusterMiB(data)], ""),
    ];
  } finally {
    await kubun("down", "--purge", `--data-dir=${data}`);
    rmSync(dir, { recursive: true, force: true });
  }
}
