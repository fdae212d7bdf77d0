// `bun run bench NAME… [--quick] [--only REGEX] [--baseline COMMIT] [--json FILE]`: runs the named
// benchmarks, or all of them.
import { readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { buildExecutable, preferredBuild } from "../scripts/bundles/executable.ts";
import { packagesOfBenchmarks } from "../scripts/tests/debian.ts";
import { buildDenoLauncher } from "../scripts/tests/deno-launcher.ts";
import { installPackages } from "../src/cluster/doctor/packages.ts";
import { bool, integer, parseFlags, text, UsageError } from "../src/cmd/model/flags.ts";
import { isOnDeno } from "../src/testing/executable.ts";
import { type Benchmark, type Row, table } from "./report.ts";

const withBaseline = [
  "api",
  "boot",
  "gateway",
  "job",
  "kind",
  "kind-costs",
  "scale",
  "store",
  "streams",
];

const flags = {
  quick: bool(false, "end within a minute"),
  only: text("REGEX", "", "run only the workloads or groups of rows whose names match"),
  rounds: integer("N", 0, "the number of rounds of api and gateway; 0 is their default", [0, 100]),
  baseline: text(
    "COMMIT|FILE",
    "",
    `compare with this executable, or that of this commit: ${withBaseline.join(", ")}`,
  ),
  json: text("FILE", "", "write the rows there too"),
};

const names = readdirSync(import.meta.dirname)
  .filter((f) => f.endsWith(".bench.ts"))
  .map((f) => basename(f, ".bench.ts"))
  .sort();

try {
  const { values, args, help } = parseFlags(
    { name: "bench", flags, maxArguments: names.length },
    process.argv.slice(2),
  );
  if (help) {
    console.log(
      `bun run bench [NAME…] [--quick] [--only REGEX] [--rounds N] [--baseline COMMIT|FILE] [--json FILE]\n\nBenchmarks: ${names.join(", ")}`,
    );
    process.exit(0);
  }
  const unknown = args.find((a) => !names.includes(a));
  if (unknown !== undefined)
    throw new UsageError(`no benchmark ${JSON.stringify(unknown)}; there are: ${names.join(", ")}`);
  if (values.baseline && args.length > 0 && !args.some((name) => withBaseline.includes(name)))
    throw new UsageError(`--baseline applies only to the benchmarks ${withBaseline.join(", ")}`);
  const chosen = args.length > 0 ? args : names;
  installPackages(packagesOfBenchmarks(chosen));
  if (isOnDeno) await buildDenoLauncher();
  else if (!process.env.KUBUN_PROGRAM) await buildExecutable(preferredBuild);
  const rows: Row[] = [];
  for (const name of chosen) {
    console.error(`bench ${name} ...`);
    const { default: benchmark } = (await import(
      join(import.meta.dirname, `${name}.bench.ts`)
    )) as { default: Benchmark };
    rows.push(
      ...(await benchmark({
        quick: values.quick as boolean,
        only: new RegExp(values.only as string),
        rounds: values.rounds as number,
        baseline: values.baseline as string,
      })),
    );
  }
  console.log(table(rows));
  if (values.json) writeFileSync(values.json as string, `${JSON.stringify(rows, null, 2)}\n`);
} catch (e) {
  if (!(e instanceof UsageError)) throw e;
  console.error(`bench: ${e.message}`);
  process.exit(2);
}
