// Runs a set of Kubernetes' end-to-end tests against a new cluster, as if on a machine of its own.
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildExecutable } from "../bundles/executable.ts";
import { isolatedEnvironment } from "../tests/environment.ts";
import { Sandbox } from "../tests/sandbox.ts";
import { type Plan, PRIVATE_DIRECTORIES } from "./e2e/plan.ts";
import { sets } from "./e2e/sets.ts";

const USAGE = `Usage: sh scripts/run exec scripts/upstream/e2e.ts --suite DIR --images DIR [FLAGS] SET [-- FLAGS OF UP]

Starts three nodes, runs the set, and fails on each result that e2e/exceptions.ts does not explain. Needs root.

  --suite DIR        has upstream's e2e.test, ginkgo and kubectl
  --images DIR       an OCI image layout of the suite's images, by their full names
  --kind             start the cluster with 'kubun kind', instead of 'kubun up'
  --manifests PATH   a file or directory to apply first
  --focus REGEXP     run only the set's specs whose names match
  --sample DURATION  run specs in random order for this long, such as 20m
  --procs N          specs at a time (default 14, or 1 for pod-groups)
  --out DIR          where the report and the logs go (default .cache/upstream-e2e/SET)

Sets:
${Object.entries(sets)
  .map(([name, { description }]) => `  ${name.padEnd(17)}  ${description}`)
  .join("\n")}`;

/** Its share of busy CPUs: the specs have deadlines. */
const CPU_WEIGHT = 4;

function refuse(message: string): never {
  console.error(`e2e: ${message}\n\n${USAGE}`);
  process.exit(2);
}

function visiblePath(flag: string, given: string | undefined, files: readonly string[]): string {
  if (given === undefined) refuse(`--${flag} is required`);
  const path = resolve(given);
  const missing = files.find((file) => !existsSync(join(path, file)));
  if (missing) refuse(`--${flag}: ${path} has no ${missing}`);
  const hidden = PRIVATE_DIRECTORIES.find((dir) => `${path}/`.startsWith(`${dir}/`));
  if (hidden) refuse(`--${flag}: the tests get an empty ${hidden}, so move ${path} elsewhere`);
  return path;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: "string" },
    images: { type: "string" },
    kind: { type: "boolean", default: false },
    manifests: { type: "string" },
    focus: { type: "string" },
    sample: { type: "string" },
    procs: { type: "string" },
    out: { type: "string" },
    help: { type: "boolean", short: "h" },
  },
});
if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
const [name = "", ...upFlags] = positionals;
if (!Object.hasOwn(sets, name)) refuse(name ? `there is no set ${name}` : "name a set");
const set = sets[name]!;
const flags = [...(set.upFlags ?? []), ...upFlags];
if (values.kind && flags.length > 0) refuse(`--kind cannot apply ${flags.join(" ")}`);
if (process.getuid?.() !== 0) refuse("run this as root");
const suite = visiblePath("suite", values.suite, ["e2e.test", "ginkgo", "kubectl"]);
const images = visiblePath("images", values.images, ["index.json"]);
const manifests = values.manifests && visiblePath("manifests", values.manifests, [""]);
const defaultOut = join(import.meta.dir, "../../.cache/upstream-e2e", name);
const out = visiblePath("out", values.out ?? defaultOut, []);

async function run(): Promise<number> {
  await using cleanUp = new AsyncDisposableStack();
  // The path must be short, because drivers' sockets are below it.
  const dir = mkdtempSync("/var/tmp/e2e-");
  cleanUp.defer(() => rmSync(dir, { recursive: true, force: true }));
  // A build during the run must not replace the program.
  const program = join(dir, "program");
  copyFileSync(process.env.KUBUN_PROGRAM ?? (await buildExecutable(undefined)), program);
  mkdirSync(out, { recursive: true });
  const { kind: isKind, focus, sample, procs = set.isSerial ? "1" : "14" } = values;
  const plan: Plan = {
    set,
    suite,
    images,
    manifests,
    out,
    dir,
    program,
    flags,
    isKind,
    focus,
    sample,
    procs,
  };
  const sandbox = cleanUp.use(new Sandbox(CPU_WEIGHT));
  const command = [process.execPath, join(import.meta.dir, "e2e/run.ts"), JSON.stringify(plan)];
  const child = Bun.spawn(sandbox.wrap(command, false), {
    env: isolatedEnvironment(process.env, { dir, keepsHome: false }),
    stdio: ["ignore", "inherit", "inherit"],
  });
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill("SIGKILL"));
  return await child.exited;
}

process.exitCode = await run();
