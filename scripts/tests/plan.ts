// Finds the test files, and groups them into processes.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Declarations, parseDeclarations, type Variant, variants } from "./declarations.ts";
import type { Peer } from "./peers.ts";
import type { CpuNeed } from "./queue.ts";
import { type Cost, costOf, type Tier, testFileGlob, tierOf } from "./tiers.ts";
import { type Timings, timingsFile } from "./timings.ts";

export interface TestFile {
  /** Relative to the repository. */
  path: string;
  tier: Tier;
  cost: Cost;
  declared: Declarations;
}

/** One `bun test` process. */
export interface Job {
  title: string;
  tier: Tier;
  files: readonly string[];
  /** Further arguments of `bun test`. */
  args: readonly string[];
  /** Runs only the tests whose names match. */
  pattern?: string;
  env: Readonly<Record<string, string>>;
  variant?: Variant;
  peers: readonly Peer[];
  needs: Declarations["needs"];
  /** How long it is expected to take. */
  seconds: number;
}

export interface PlanOptions {
  /** Runs the slow tests and variants too. */
  isExhaustive: boolean;
  timings: Timings;
  /** KUBUN_E2E_RUNTIME and KUBUN_E2E_STORE: only that runtime or store. */
  runtime?: string;
  store?: string;
  /** KUBUN_E2E_DENO: the end-to-end files run with the program on Deno, and only so. */
  onDeno?: boolean;
}

export function testFile(path: string, source: string): TestFile {
  return {
    path,
    tier: tierOf(path),
    cost: costOf(path, source),
    declared: parseDeclarations(path, source),
  };
}

export function findTestFiles(root: string): TestFile[] {
  const paths = [...testFileGlob.scanSync(root)];
  return paths.sort().map((path) => testFile(path, readFileSync(join(root, path), "utf8")));
}

export function cpuNeedOf({ tier, needs }: Job): CpuNeed {
  if (tier === "machine" || needs.includes("all-cpus")) return "all";
  return needs.includes("cpu") ? "first" : "shared";
}

/** What `test:all` can run separately. */
export const parts = [
  "unit",
  "system",
  "differential",
  "e2e",
  "releases",
  "containerd",
  "stores",
  "soak",
  "machine",
] as const;
export type Part = (typeof parts)[number];

export function partOf({ tier, files: [file = ""], variant }: Job): Part {
  if (file.startsWith("test/differential/")) return "differential";
  if (file.startsWith("test/e2e/releases/")) return "releases";
  if (tier !== "e2e") return tier;
  if (variant !== undefined && variant !== "deno")
    return variant === "containerd" ? "containerd" : "stores";
  return file === "test/e2e/health/soak.test.ts" ? "soak" : "e2e";
}

/** In seconds: what is assumed for a file without a recorded duration. */
const usualSeconds: Readonly<Record<Tier, number>> = {
  unit: 0.2,
  system: 10,
  e2e: 60,
  machine: 900,
};

/** The seconds of unit tests above which a package is split into shards. */
const MAX_PROCESS_SECONDS = 40;

function secondsOf({ path, tier }: TestFile, timings: Timings): number {
  const recorded = timings[path];
  return recorded === undefined ? usualSeconds[tier] : recorded / 1000;
}

function peersOf({ tier, declared }: TestFile, { isExhaustive }: PlanOptions): Peer[] {
  const peers = [...declared.peers];
  if (isExhaustive) peers.push(...declared["slow-peers"]);
  if (tier === "machine") peers.push("qemu");
  return peers;
}

/** The jobs for the unit test files of one package. */
function packageJobs(name: string, files: readonly TestFile[], options: PlanOptions): Job[] {
  const seconds = files.reduce((sum, file) => sum + secondsOf(file, options.timings), 0);
  const count = Math.min(Math.ceil(seconds / MAX_PROCESS_SECONDS) || 1, files.length);
  return Array.from({ length: count }, (_, i) => ({
    title: count > 1 ? `${name} (${i + 1}/${count})` : name,
    tier: "unit",
    files: files.map(({ path }) => path),
    args: count > 1 ? [`--shard=${i + 1}/${count}`, `--timings=${timingsFile}`] : [],
    env: {},
    peers: [...new Set(files.flatMap((file) => peersOf(file, options)))],
    needs: [],
    seconds: seconds / count,
  }));
}

/**
 * A package's unit test files share a process, because loading the modules costs more than most of
 * their tests. Packages do not, as they would with `bun test --parallel --no-isolate`: after the
 * library's tests, the scheduler's take ten times as long.
 */
function unitJobs(files: readonly TestFile[], options: PlanOptions): Job[] {
  const packages = Map.groupBy(files, ({ path }) => dirname(path).split("/", 2).join("/"));
  return [...packages].flatMap(([name, members]) => packageJobs(name, members, options));
}

const defaultEnv = { KUBUN_E2E_RUNTIME: "embedded", KUBUN_E2E_STORE: "embedded" };

function jobOf(file: TestFile, options: PlanOptions, variant?: Variant): Job {
  const { path, tier, declared } = file;
  return {
    title: variant ? `${path} (${variant})` : path,
    tier,
    files: [path],
    args: [],
    env: { ...(tier === "e2e" && defaultEnv), ...(variant && variants[variant]) },
    variant,
    peers: [...peersOf(file, options), ...(variant === "deno" ? [variant] : [])],
    needs: declared.needs,
    seconds: secondsOf(file, options.timings),
  };
}

/** A job for the test that a file names with `@on-deno`. */
function denoSample(file: TestFile, options: PlanOptions): Job[] {
  const words = file.declared["on-deno"];
  if (words.length === 0) return [];
  const job = jobOf(file, options, "deno");
  return [{ ...job, pattern: words.join(" "), seconds: usualSeconds.system }];
}

/** A job for each variant of a file that needs root. */
function variantJobs(file: TestFile, options: PlanOptions): Job[] {
  const { isExhaustive, runtime, store, onDeno } = options;
  if (onDeno && file.tier === "e2e")
    return file.declared["not-on-deno"].length > 0 ? [] : [jobOf(file, options, "deno")];
  const isAskedFor = ({ tier, env }: Job): boolean =>
    tier !== "e2e" ||
    (env.KUBUN_E2E_RUNTIME === (runtime ?? env.KUBUN_E2E_RUNTIME) &&
      env.KUBUN_E2E_STORE === (store ?? env.KUBUN_E2E_STORE));
  const namesVariant = [runtime, store].some((name) => name !== undefined && name !== "embedded");
  const all: (Variant | undefined)[] = [undefined, ...file.declared.variants];
  if (isExhaustive || (namesVariant && file.tier === "e2e"))
    all.push(...file.declared["slow-variants"]);
  const jobs = all.map((variant) => jobOf(file, options, variant));
  return [...jobs, ...denoSample(file, options)].filter(isAskedFor);
}

/** A job for each seed with which the file once failed. */
function seedJobs(file: TestFile, options: PlanOptions): Job[] {
  const job = jobOf(file, options);
  return file.declared.seeds.map((seed) => ({
    ...job,
    title: `${job.title} (seed ${seed})`,
    env: { ...job.env, KUBUN_SEED: seed },
  }));
}

export function plan(files: readonly TestFile[], options: PlanOptions): Job[] {
  const unit = files.filter(({ tier }) => tier === "unit");
  const others = files.filter(({ tier }) => tier !== "unit");
  return [
    ...unitJobs(unit, options),
    ...others.flatMap((file) => variantJobs(file, options)),
    ...(options.isExhaustive ? files.flatMap((file) => seedJobs(file, options)) : []),
  ];
}
