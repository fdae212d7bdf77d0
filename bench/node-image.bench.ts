// The node image under the real kind and Docker. Its peer is the node image in the archive that
// KUBUN_NODE_IMAGE names.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { nodeImagePackages } from "../scripts/debian.ts";
import { installPackages } from "../src/cluster/doctor/packages.ts";
import { shellQuote } from "../src/platform/shell-word.ts";
import { buildNodeImage, DockerHost, NODE_IMAGE } from "../test/e2e/support/docker-host.ts";
import { Lines } from "./lines.ts";
import type { BenchOptions, Row } from "./report.ts";

/** Milliseconds between a cluster's creation and the reading of its memory. */
const IDLE_TIME = 20_000;

const threeNodes = JSON.stringify({
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  nodes: [{ role: "control-plane" }, { role: "worker" }, { role: "worker" }],
});

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
}

/** The total PSS of every process in the nodes. */
async function nodesMiB(host: DockerHost): Promise<number> {
  // A process may exit before its file is read.
  const rollups = await host.sh(
    "for node in $(kind get nodes); do docker exec $node sh -c 'cat /proc/[0-9]*/smaps_rollup || true'; done",
  );
  return rollups.matchAll(/^Pss:\s+(\d+)/gm).reduce((sum, [, kib]) => sum + Number(kib) / 1024, 0);
}

async function measure(host: DockerHost, image: string, lines: Lines): Promise<void> {
  const add = (value: number, metric: string, unit: string, aim: string): void =>
    lines.add(image === NODE_IMAGE, value, metric, unit, aim, false);
  const create = `kind create cluster --image ${image} --config -; kubectl wait nodes --all --for condition=Ready --timeout 300s`;
  try {
    add(
      await secondsOf(() => host.sh(create, threeNodes)),
      "kind create cluster, until three nodes are Ready",
      "s",
      "< 6",
    );
    await Bun.sleep(IDLE_TIME);
    add(await nodesMiB(host), "memory (PSS) of all processes in the nodes, idle", "MiB", "< 300");
  } finally {
    add(await secondsOf(() => host.sh("kind delete cluster")), "kind delete cluster", "s", "");
  }
  add(
    Number(await host.sh(`docker image inspect --format {{.Size}} ${image}`)) / 1e6,
    "size of the unpacked image",
    "MB",
    "< 500",
  );
}

/** Returns the name of the peer's image, or its ID if it has none. */
async function loadPeer(host: DockerHost): Promise<string | undefined> {
  const archive = process.env.KUBUN_NODE_IMAGE;
  if (!archive)
    return void console.error(
      "without a second node image: KUBUN_NODE_IMAGE names no archive of 'docker save'",
    );
  const image = (await host.sh(`docker load --quiet --input ${shellQuote(resolve(archive))}`))
    .split(" ")
    .at(-1)!;
  if (image === `${NODE_IMAGE}:latest`)
    throw new Error(`KUBUN_NODE_IMAGE: the image needs another name than ${image}`);
  return image;
}

export default async function nodeImage({ quick }: BenchOptions): Promise<Row[]> {
  installPackages(nodeImagePackages);
  await using cleanup = new AsyncDisposableStack();
  const dir = cleanup.adopt(mkdtempSync(join(tmpdir(), "kubun-bench-")), (path) =>
    rmSync(path, { recursive: true, force: true }),
  );
  await buildNodeImage(dir);
  const host = cleanup.use(await DockerHost.boot(dir));
  const peer = await loadPeer(host);
  const lines = new Lines("node-image");
  for (let round = 0; round < (quick ? 1 : 5); round++)
    for (const image of peer ? [NODE_IMAGE, peer] : [NODE_IMAGE]) await measure(host, image, lines);
  return lines.rows(peer ?? null);
}
