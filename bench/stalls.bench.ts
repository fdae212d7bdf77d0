// The latency that other clients see while one user sends the most expensive requests that the
// limits allow.
import { Resolver } from "node:dns/promises";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { send } from "../src/apiserver/testing/raw-requests.ts";
import { loadKubeconfig } from "../src/client/kubeconfig.ts";
import { unmet } from "../src/testing/needs.ts";
import { clusterMiB, kubun } from "./cluster.ts";
import { type Benchmark, NO_PEER, type Row, spread } from "./report.ts";
import { cases, type Target } from "./stalls/cases.ts";

/** Milliseconds between two probes, and between two readings of memory. */
const PROBE_INTERVAL = 10;
const MEMORY_INTERVAL = 100;

async function connect(data: string): Promise<Target> {
  const { server, ca, cert, key } = await loadKubeconfig(join(data, "admin.kubeconfig"));
  const client = { server, ca: ca!, admin: { cert: cert!, key: key! } };
  const call: Target["call"] = async (method, path, body, type) => {
    const { code, text } = await send(client, { method, path, body: body as object, type });
    return { code, headers: new Headers(), body: text.startsWith("{") ? JSON.parse(text) : text };
  };
  const { body } = await call(
    "GET",
    "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices/kube-dns",
  );
  return {
    ...client,
    call,
    data,
    dns: { host: body.endpoints[0].addresses[0], port: body.ports[0].port },
  };
}

/** Calls `measure` again and again until `work` has ended. */
async function sample(
  work: Promise<unknown>,
  interval: number,
  measure: () => Promise<number> | number,
): Promise<number[]> {
  let done = false;
  void Promise.allSettled([work]).then(() => {
    done = true;
  });
  const values: number[] = [];
  do {
    values.push(await measure());
    await Bun.sleep(interval);
  } while (!done);
  return values;
}

/**
 * The other client: a health check, a pod list and a DNS query. Each gives the milliseconds that it
 * took.
 */
function probes(target: Target): (() => Promise<number>)[] {
  const resolver = new Resolver({ timeout: 1000, tries: 5 });
  resolver.setServers([`${target.dns.host}:${target.dns.port}`]);
  const get = (path: string) => async (): Promise<void> => {
    const { code } = await target.call("GET", path);
    if (code !== 200) throw new Error(`GET ${path}: ${code}`);
  };
  const requests = [
    get("/healthz"),
    get("/api/v1/namespaces/kube-system/pods"),
    () => resolver.resolve4("kubernetes.default.svc.cluster.local"),
  ];
  return requests.map((request) => async () => {
    const started = performance.now();
    await request();
    return performance.now() - started;
  });
}

const benchmark: Benchmark = async ({ quick }) => {
  const missing = unmet("root");
  if (missing) {
    console.error(`skipped: ${missing}`);
    return [];
  }
  const data = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  const rows: Row[] = [];
  try {
    await kubun("up", "--detach", "--port=0", `--data-dir=${data}`);
    const target = await connect(data);
    const others = probes(target);
    for (const probe of others) await probe();
    for await (const [metric, run] of cases(target, quick)) {
      const work = run();
      const [memory, ...waits] = await Promise.all([
        sample(work, MEMORY_INTERVAL, () => clusterMiB(data)),
        ...others.map((probe) => sample(work, PROBE_INTERVAL, probe)),
      ]);
      await work;
      const row = { name: "stalls", metric, ...NO_PEER };
      rows.push(
        { ...row, unit: "ms", ours: spread(waits.flat()), aim: "at most 250" },
        { ...row, unit: "MiB", ours: spread(memory), aim: "below 512" },
      );
    }
  } finally {
    await kubun("down", "--purge", `--data-dir=${data}`);
    rmSync(data, { recursive: true, force: true });
  }
  return rows;
};

export default benchmark;
