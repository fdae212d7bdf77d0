// What `kubun check` and its peers find, and how long a check takes.
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { deployment, fileOf, object, reading, service } from "../src/check/testing.ts";
import { Cluster } from "../src/library/mod.ts";
import { mustRun, type RunResult, run } from "../src/platform/process.ts";
import { executable } from "../src/testing/executable.ts";
import { type Case, cases, NAMESPACE } from "./check/cases.ts";
import { type OpenApi, writeSchemas } from "./check/schemas.ts";
import { startSite } from "./check/upstream.ts";
import { findPeer } from "./peers.ts";
import { type BenchOptions, NO_PEER, type Row, runGroups, spread } from "./report.ts";
import { Upstream } from "./tasks/upstream.ts";

const ONE_VERSION = "--kubernetes-version=1.35";
/** The default checks of kube-linter that the sound chart fails too. */
const STYLE_CHECKS =
  "no-read-only-root-fs,run-as-non-root,unset-cpu-requirements,unset-memory-requirements";

const row = (metric: string, seconds: number[], aim = ""): Row => ({
  name: "check",
  metric,
  unit: "s",
  ours: spread(seconds),
  ...NO_PEER,
  aim,
});

async function timed<T>(work: () => Promise<T>): Promise<[result: T, seconds: number]> {
  const started = performance.now();
  const result = await work();
  return [result, (performance.now() - started) / 1000];
}

function writeChart(path: string, templates: readonly object[]): string {
  mkdirSync(join(path, "templates"), { recursive: true });
  writeFileSync(join(path, "Chart.yaml"), "apiVersion: v2\nname: web\nversion: 1.0.0\n");
  writeFileSync(join(path, "templates/all.yaml"), `${fileOf(templates)}\n`);
  return path;
}

/** Runs each tool on one case. Helm's dry run gets a cluster that has the base installed. */
async function runTools(
  { templates, base, surroundings = [] }: Case,
  cwd: string,
  kubeconform: string | undefined,
  kubeLinter: string | undefined,
): Promise<Record<string, [RunResult, number]>> {
  writeChart(join(cwd, "new"), templates);
  writeFileSync(join(cwd, "with.yaml"), fileOf(surroundings));
  await using cluster = await Cluster.start({ kubernetesVersion: "1.35" });
  await cluster.apply([object("v1/Namespace", NAMESPACE), ...surroundings]);
  const env = {
    ...process.env,
    KUBECONFIG: await cluster.kubeconfig(),
    KUBECACHEDIR: cwd,
    HELM_NAMESPACE: NAMESPACE,
  };
  const options = { cwd, env };
  if (base) await mustRun(["helm", "install", "web", writeChart(join(cwd, "old"), base)], options);
  const api = (await cluster.client.transport.raw("/openapi/v2")) as OpenApi;
  const schemas = writeSchemas(api, join(cwd, "schemas"));
  const check = [executable, "check", "new", ONE_VERSION, "-n", NAMESPACE, "--with=with.yaml"];
  const validate = 'helm template web new | "$0" -strict -schema-location "$1"';
  const lint = `helm template web new | "$0" lint - --exclude=${STYLE_CHECKS}`;
  const commands = {
    "kubun check": base ? [...check, "--base=old"] : check,
    ...(kubeconform && { kubeconform: ["sh", "-c", validate, kubeconform, schemas] }),
    ...(kubeLinter && { "kube-linter": ["sh", "-c", lint, kubeLinter] }),
    "helm lint": ["helm", "lint", "new", "--kube-version=1.35.0"],
    "helm --dry-run=server": ["helm", "upgrade", "--install", "web", "new", "--dry-run=server"],
  };
  const results: Record<string, [RunResult, number]> = {};
  for (const [tool, command] of Object.entries(commands))
    results[tool] = await timed(() => run(command, options));
  return results;
}

async function peers(directory: string, { quick }: BenchOptions): Promise<Row[]> {
  const kubeconform = findPeer("kubeconform", "-v");
  const kubeLinter = findPeer("kube-linter", "version");
  const seconds: Record<string, number[]> = {};
  for (const each of quick ? cases.slice(0, 3) : cases) {
    const results = await runTools(
      each,
      mkdtempSync(join(directory, "case-")),
      kubeconform?.path,
      kubeLinter?.path,
    );
    const [ours] = results["kubun check"]!;
    if (ours.code !== (each.error ? 1 : 0) || !ours.stdout.includes(each.error ?? ""))
      throw new Error(`${each.title}: ${ours.stdout}${ours.stderr}`);
    for (const [tool, [, took]] of Object.entries(results))
      seconds[tool] = [...(seconds[tool] ?? []), took];
    const verdicts = Object.entries(results).map(([tool, [{ code, stdout, stderr }]]) => {
      const warns = /\[WARNING\]|^Warning|level=WARN/m.test(stdout + stderr);
      return `${tool}: ${code !== 0 ? "error" : warns ? "warning" : "-"}`;
    });
    console.error(`${each.title}: ${verdicts.join(", ")}`);
  }
  return Object.entries(seconds).map(([tool, values]) => row(tool, values));
}

async function chart(cwd: string, { quick }: BenchOptions): Promise<Row[]> {
  await mustRun(["helm", "create", "web"], { cwd });
  cpSync(join(cwd, "web"), join(cwd, "old"), { recursive: true });
  writeFileSync(join(cwd, "web/production.yaml"), "replicaCount: 2\nimage: {tag: v2}\n");
  writeFileSync(join(cwd, "old/production.yaml"), "replicaCount: 2\nimage: {tag: v1}\n");
  const measure = async (...flags: string[]): Promise<number[]> => {
    const command = [executable, "check", "web", "--base=old", ...flags];
    const seconds: number[] = [];
    for (let i = 0; i < (quick ? 1 : 3); i++)
      seconds.push((await timed(() => mustRun(command, { cwd })))[1]);
    return seconds;
  };
  const withValues = await measure("--values=web/production.yaml");
  writeFileSync(
    join(cwd, "web/Chart.yaml"),
    "apiVersion: v2\nname: web\nversion: 0.1.1\nappVersion: v2\n",
  );
  return [
    row("a chart with an upgrade, on three versions", withValues, "under 5 s"),
    row("the same with generated cases", await measure(), "under 15 s"),
  ];
}

async function scale(cwd: string, { quick }: BenchOptions): Promise<Row[]> {
  const application = (name: string): object[] => [
    deployment(name, { container: reading(name, "password") }),
    service(name),
    object("v1/Secret", name, { stringData: { password: `password of ${name}` } }),
    object("v1/ConfigMap", name),
  ];
  const rows: Row[] = [];
  for (const count of quick ? [500] : [1000, 5000]) {
    const objects = Array.from({ length: count / 4 }, (_, i) => application(`app-${i}`)).flat();
    const [, seconds] = await timed(() =>
      mustRun([executable, "check", "-", ONE_VERSION], { cwd, input: fileOf(objects) }),
    );
    rows.push(row(`${count} objects, on one version`, [seconds], "5,000 in 25 s"));
  }
  return rows;
}

/** What `ct install --upgrade` asks of Helm, on a control plane that is running already. */
async function withHelm(
  upstream: Upstream,
  names: readonly string[],
  cwd: string,
): Promise<number> {
  await using parts = new AsyncDisposableStack();
  const env = await startSite(upstream, parts);
  const queue = names.values();
  const work = async (): Promise<void> => {
    for (const name of queue)
      for (const args of [
        ["install", name, `old/${name}`],
        ["upgrade", name, `new/${name}`],
        ["uninstall", name],
      ])
        await mustRun(["helm", ...args, "--wait"], { cwd, env });
  };
  return (await timed(() => Promise.all(Array.from({ length: availableParallelism() }, work))))[1];
}

async function repository(directory: string, { quick }: BenchOptions): Promise<Row[]> {
  const cwd = mkdtempSync(join(directory, "repository-"));
  const names = Array.from({ length: quick ? 3 : 50 }, (_, i) => `app-${i}`);
  mkdirSync(join(cwd, "old"));
  for (const name of names) {
    await mustRun(["helm", "create", `old/${name}`], { cwd });
    cpSync(join(cwd, "old", name), join(cwd, "new", name), { recursive: true });
    writeFileSync(
      join(cwd, "new", name, "Chart.yaml"),
      `apiVersion: v2\nname: ${name}\nversion: 0.1.1\nappVersion: v2\n`,
    );
  }
  writeFileSync(join(cwd, ".kubun-check.yaml"), "generate: false\n");
  const child = Bun.spawn([executable, "check", "new", "--base=old", ONE_VERSION], { cwd });
  const [code, seconds] = await timed(() => child.exited);
  if (code !== 0) throw new Error(await new Response(child.stdout).text());
  const upstream = Upstream.find(executable);
  const peerValue = upstream && (await withHelm(upstream, names, cwd));
  const title = `${names.length} charts with upgrades`;
  return [
    {
      ...row(`${title}, on one version`, [seconds], "faster than Helm on upstream"),
      ...(peerValue && {
        peer: `Helm on ${upstream.title}`,
        peerValue,
        ratio: peerValue / seconds,
      }),
    },
    {
      ...row(`${title}, peak memory`, [child.resourceUsage()!.maxRSS / 2 ** 20], "under 1 GiB"),
      unit: "MiB",
    },
  ];
}

export default async function check(options: BenchOptions): Promise<Row[]> {
  const directory = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  try {
    const groups = {
      peers: () => peers(directory, options),
      chart: () => chart(directory, options),
      repository: () => repository(directory, options),
      scale: () => scale(directory, options),
    };
    return await runGroups(groups, options);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
