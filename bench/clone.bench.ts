// How long a test waits for its own copy of a prepared cluster.
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HttpTransport } from "../src/client/http.ts";
import { loadKubeconfig } from "../src/client/kubeconfig.ts";
import { Cluster } from "../src/library/mod.ts";
import { fillCluster } from "../src/testing/many-objects.ts";
import { clusterMiB, kubun } from "./cluster.ts";
import { type BenchOptions, NO_PEER, type Row, spread } from "./report.ts";

const row = (metric: string, unit: string, values: number[], aim = ""): Row => ({
  name: "clone",
  metric,
  unit,
  ours: spread(values),
  ...NO_PEER,
  aim,
});

/** Seconds for each run. The next begins once the last clone's controllers have settled. */
async function timed(runs: number, work: (i: number) => Promise<unknown>): Promise<number[]> {
  const seconds: number[] = [];
  for (let i = 0; i < runs; i++) {
    await Bun.sleep(1000);
    const started = performance.now();
    await work(i);
    seconds.push((performance.now() - started) / 1000);
  }
  return seconds;
}

async function controlPlanes(root: string, quick: boolean): Promise<Row[]> {
  const [clones, crds, objects] = quick ? [2, 30, 500] : [20, 300, 5000];
  const source = join(root, "plane");
  await kubun("up", "--detach", "--control-plane-only", "--port=0", `--data-dir=${source}`);
  const api = new HttpTransport(await loadKubeconfig(join(source, "admin.kubeconfig")));
  await fillCluster(api, crds, objects).finally(() => api.close());
  const ready = await timed(clones, (i) => kubun("clone", source, `${source}-${i}`));
  const memory = ready.map((_, i) => clusterMiB(`${source}-${i}`));
  await using prepared = await Cluster.start({ from: source });
  await using started = new AsyncDisposableStack();
  const inMemory = await timed(clones, async () => started.use(await prepared.clone()));
  const size = `${crds} CRDs, ${objects} objects`;
  return [
    row(`kubun clone until ready, ${clones} side by side, ${size}`, "s", ready, "under 1 s"),
    row("memory of each", "MiB", memory),
    row(`cluster.clone(), ${clones} side by side, ${size}`, "s", inMemory, "under 1 s"),
  ];
}

/** Mimics a Debian-based image: about 40 KB per file, and 20 files per directory. */
function writeImage(dir: string, mebibytes: number): void {
  for (let i = 0; i < mebibytes * 25; i++) {
    const parent = join(dir, `d${Math.floor(i / 400)}`, `d${Math.floor(i / 20)}`);
    mkdirSync(parent, { recursive: true });
    writeFileSync(join(parent, `f${i}`), randomBytes(Math.ceil(2 ** 20 / 25)));
  }
}

async function withNode(root: string, quick: boolean): Promise<Row> {
  const [images, mebibytes] = quick ? [1, 16] : [8, 128];
  const [source, files] = [join(root, "node"), join(root, "files")];
  await kubun("up", "--detach", "--port=0", "--runtime=embedded", `--data-dir=${source}`);
  for (let i = 0; i < images; i++) {
    writeImage(files, mebibytes);
    await kubun("image", "build", files, "-t", `bench:${i}`, `--data-dir=${source}`);
    rmSync(files, { recursive: true });
  }
  const ready = await timed(quick ? 1 : 5, (i) => kubun("clone", source, `${source}-${i}`));
  return row(
    `kubun clone until ready, with a node and ${images * mebibytes} MiB of images`,
    "s",
    ready,
    "under 2 s",
  );
}

export default async function clone({ quick }: BenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const part of [controlPlanes, withNode]) {
    const root = mkdtempSync(join(tmpdir(), "kubun-bench-"));
    try {
      rows.push(...[await part(root, quick)].flat());
    } finally {
      for (const name of readdirSync(root))
        if (name !== "files") await kubun("down", "--purge", `--data-dir=${join(root, name)}`);
      rmSync(root, { recursive: true, force: true });
    }
  }
  return rows;
}
