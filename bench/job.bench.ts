// A CI job with a large image on three nodes: create the cluster, load or pull the image, run it,
// and delete the cluster. `--only` matches a size and a peer: "x1 tar", "x1 containerd", "x1
// baseline", and the same with "x10". "split baseline" has the data directory on another file
// system than the layer cache.
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { executable } from "../src/testing/executable.ts";
import { baselineExecutable } from "./baseline.ts";
import { ok } from "./cluster.ts";
import { jobImage } from "./job/image.ts";
import { type Figures, measureContainerd, measureKubun, measureTar } from "./job/programs.ts";
import { titleWithVersion } from "./peers.ts";
import { type BenchOptions, NO_PEER, type Row, spread } from "./report.ts";

/** The release that shared layers by hard links. */
const DEFAULT_BASELINE = "e3175e433";
const FULL_SIZE = 500;

/** The aims apply to the full size. */
const metrics: readonly [figure: keyof Figures, metric: string, unit: string, aim: string][] = [
  ["job", "create, load, run and delete", "s", "no slower than the baseline"],
  ["load", "load", "s", "twice tar"],
  ["reload", "load after a change in the last layer", "s", "1"],
  ["pull", "first pull", "s", "4"],
  ["nextPull", "pull in the next cluster", "s", "0.3"],
  ["downloads", "layer downloads of both clusters", "", "3"],
  ["delete", "delete", "s", "1"],
  ["disk", "disk after the pull, with the cache", "MiB", "700"],
];

async function inTempDir(
  title: string,
  measure: (dir: string) => Promise<Figures>,
): Promise<Figures> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  try {
    await ok(["sync", "-f", dir]);
    const figures = await measure(dir);
    console.error(`${title}: ${JSON.stringify(figures)}`);
    return figures;
  } finally {
    await ok(["rm", "-rf", "--one-file-system", dir]);
  }
}

async function compare(
  label: string,
  mebibytes: number,
  { only, baseline, quick }: BenchOptions,
): Promise<Row[]> {
  const isSelected = (program: string): boolean => only.test(`${label} ${program}`);
  if (!["kubun", "baseline", "containerd", "tar"].some(isSelected)) return [];
  const isSplit = label === "split";
  const image = await jobImage(mebibytes);
  const commit = baseline || DEFAULT_BASELINE;
  const peers: [title: string, measure: (dir: string) => Promise<Figures>][] = [];
  // Compiling a release takes longer than a whole quick run, and needs the network.
  if (isSelected("baseline") && (baseline || !quick)) {
    const program = await baselineExecutable(commit);
    peers.push([`kubun at ${commit}`, (dir) => measureKubun(program, image, dir, isSplit)]);
  }
  if (isSelected("containerd") && !isSplit)
    peers.push([
      `${titleWithVersion("containerd", ["containerd", "--version"])}, one copy`,
      (dir) => measureContainerd(image, dir),
    ]);
  if (isSelected("tar") && !isSplit)
    peers.push(["tar and rm -r, one copy", (dir) => measureTar(image, dir)]);

  // Every program finds its input in the page cache.
  await ok([
    "sh",
    "-c",
    'cat "$@" >/dev/null',
    "sh",
    image.archive,
    ...image.layers,
    ...Object.values(image.blobs),
  ]);
  const ours = await inTempDir("kubun", (dir) => measureKubun(executable, image, dir, isSplit));
  const results: { peer: string; figures: Figures }[] = [];
  for (const [peer, measure] of peers)
    results.push({ peer, figures: await inTempDir(peer, measure) });

  return metrics.flatMap(([figure, metric, unit, aim]): Row[] => {
    const value = ours[figure]!;
    const row = {
      name: "job",
      metric: `${metric}, ${mebibytes} MiB${isSplit ? ", two file systems" : ""}`,
      unit,
      ours: spread([value]),
      aim: label === "x1" && mebibytes === FULL_SIZE ? aim : "",
    };
    const compared = results.flatMap(({ peer, figures: { [figure]: peerValue } }) =>
      peerValue === undefined ? [] : { ...row, peer, peerValue, ratio: peerValue / value },
    );
    return compared.length > 0 ? compared : [{ ...row, ...NO_PEER }];
  });
}

export default async function job(options: BenchOptions): Promise<Row[]> {
  if (options.quick) return await compare("x1", 20, options);
  return [
    ...(await compare("x1", FULL_SIZE, options)),
    ...(await compare("split", FULL_SIZE, options)),
    ...(await compare("x10", 10 * FULL_SIZE, options)),
  ];
}
