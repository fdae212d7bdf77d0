// Counts the harmful mistakes that `kubun check` misses. docs/reference/check.md has the method.
//
//   main.ts judge DIRECTORY FILE...   writes mutants of each file, with upstream's verdicts
//   main.ts check DIRECTORY           runs the check on the harmful ones
//
// Each FILE is the output of `helm template shop CHART --namespace mutant-namespace --skip-tests`.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { KubeObject } from "../../../src/api/object.ts";
import { parseFile } from "../../../src/check/plan/parse.ts";
import { formatText } from "../../../src/check/report/format.ts";
import { fileOf } from "../../../src/check/testing.ts";
import { check } from "../../../src/library/mod.ts";
import { executable } from "../../../src/testing/executable.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { Upstream } from "../../tasks/upstream.ts";
import { type Mutant, mutate } from "./mutate.ts";
import { RELEASE, Release, type Site, startSite } from "./oracle.ts";

const HARMFUL_MUTANTS = Number(process.env.KUBUN_CASES ?? 200);
const program = process.env.KUBUN_PROGRAM ?? executable;

interface Verdict extends Omit<Mutant, "objects"> {
  readonly soundChart: string;
  readonly harm: readonly string[];
}

function writeChart(path: string, objects: readonly KubeObject[]): string {
  const template = '{{ .Files.Get "objects" | replace "mutant-namespace" .Release.Namespace }}';
  mkdirSync(join(path, "templates"), { recursive: true });
  writeFileSync(join(path, "Chart.yaml"), `apiVersion: v2\nname: ${RELEASE}\nversion: 1.0.0\n`);
  writeFileSync(join(path, "templates/all.yaml"), template);
  writeFileSync(join(path, "objects"), fileOf(objects));
  return path;
}

const readVerdict = (path: string): Verdict => JSON.parse(readFileSync(path, "utf8"));

async function installSound(release: Release, chart: string): Promise<void> {
  const faults = await release.deploy(chart);
  if (faults.length > 0) throw new Error(`${chart} is not sound: ${faults.join(", ")}`);
}

/** Judges mutants of one file until `wanted` of them did harm. It keeps earlier verdicts. */
async function judgeFile(
  site: Site,
  directory: string,
  file: string,
  wanted: number,
  random: () => number,
): Promise<void> {
  const name = basename(file, ".yaml");
  const sound = parseFile(readFileSync(file, "utf8"), file).map(({ object }) => object);
  const soundChart = writeChart(join(directory, name), sound);
  let needed: string[];
  {
    await using release = new Release(site, name);
    await installSound(release, soundChart);
    needed = await release.permissions();
  }
  const harmOf = async (chart: string, isUpgrade: boolean): Promise<string[]> => {
    await using release = new Release(site, basename(chart));
    if (isUpgrade) await installSound(release, soundChart);
    const faults = await release.deploy(chart);
    if (faults.length > 0) return faults;
    const granted = await release.permissions();
    return needed.every((rule) => granted.includes(rule)) ? [] : ["pods lose permissions"];
  };
  const seen = new Set<string>();
  for (let harmful = 0; harmful < wanted; ) {
    const { objects, ...mutant } = mutate(sound, random);
    if (seen.has(mutant.description)) continue;
    seen.add(mutant.description);
    const chart = writeChart(`${soundChart}-${seen.size}`, objects);
    if (!existsSync(`${chart}.json`)) {
      const harm = await harmOf(chart, mutant.isUpgrade);
      writeFileSync(`${chart}.json`, JSON.stringify({ ...mutant, soundChart, harm }));
    }
    if (readVerdict(`${chart}.json`).harm.length > 0) harmful++;
  }
}

async function judge(directory: string, files: readonly string[]): Promise<void> {
  const upstream = Upstream.find(program);
  if (!upstream) throw new Error("upstream's programs must be on PATH");
  await using parts = new AsyncDisposableStack();
  const site = await startSite(upstream, parts);
  const wanted = Math.ceil(HARMFUL_MUTANTS / files.length);
  await Promise.all(
    files.map((file, index) =>
      judgeFile(site, directory, file, wanted, seeded(seed * 1000 + index)),
    ),
  );
}

async function countMisses(directory: string): Promise<void> {
  const options = { kubernetesVersions: ["1.34"] };
  const passed = new Set<string>();
  const results: { group: string; isFound: boolean }[] = [];
  for (const file of readdirSync(directory)
    .filter((name) => name.endsWith(".json"))
    .sort()) {
    const { mistake, description, isUpgrade, soundChart, harm } = readVerdict(
      join(directory, file),
    );
    if (harm.length === 0) continue;
    if (!passed.has(soundChart) && !(await check(soundChart, { ...options, base: soundChart })).ok)
      throw new Error(`${soundChart} fails without a mistake`);
    passed.add(soundChart);
    const chart = join(directory, basename(file, ".json"));
    const base = isUpgrade ? soundChart : undefined;
    const report = await check(chart, { ...options, base });
    writeFileSync(`${chart}.txt`, formatText(report));
    const scenario = isUpgrade ? "upgrade" : "install";
    if (report.ok) console.log(`missed ${chart}: ${scenario}: ${description}: ${harm[0]}`);
    for (const group of ["all", scenario, mistake]) results.push({ group, isFound: !report.ok });
  }
  for (const [group, all] of Map.groupBy(results, (result) => result.group))
    console.log(`${group}: ${all.filter(({ isFound }) => isFound).length} of ${all.length}`);
}

const [action, directory, ...files] = process.argv.slice(2);
if (action === "judge" && directory && files.length > 0) await judge(directory, files);
else if (action === "check" && directory) await countMisses(directory);
else throw new Error("usage: main.ts judge DIRECTORY FILE... | check DIRECTORY");
