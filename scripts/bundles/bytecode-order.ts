// Records which functions and strings a cluster uses while it starts and idles, for the layout of
// the executable's bytecode. It starts clusters in a temporary directory, so it needs root on
// Linux.
import { mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { bytecodeOrderFile, compile } from "../../src/cmd/executable/compile.ts";
import { mustRun } from "../../src/platform/process.ts";

/** Milliseconds for which a cluster idles. They cover a lease renewal and a node status update. */
const IDLE_TIME = 12_000;
/**
 * Matches a profile's version line, and the functions, modules and strings that were used. The
 * other lines list unused code.
 */
const USED_LINE = /^(v\d+$|[FMS] )/;

using scratch = mkdtempDisposableSync(join(tmpdir(), "kubun-order-"));
const kubun = join(scratch.path, "kubun");
const ownEnv = {
  ...process.env,
  KUBUN_HOME: scratch.path,
  KUBECONFIG: join(scratch.path, "config"),
};

/** Returns the lines of the profiles that the processes of a cluster write when they exit. */
async function record(name: string, start: readonly string[]): Promise<string[]> {
  // An isolated node can write only to the cluster's own directory.
  const dataDir = join(scratch.path, "clusters", name);
  const env = { ...ownEnv, BUN_BYTECODE_ORDER_OUT: join(dataDir, "%p.order") };
  try {
    await mustRun([kubun, ...start, `--name=${name}`], { env });
    await delay(IDLE_TIME);
    await mustRun([kubun, "down", `--name=${name}`], { env: ownEnv });
    return readdirSync(dataDir)
      .filter((file) => file.endsWith(".order"))
      .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
      .flatMap((file) => readFileSync(join(dataDir, file), "utf8").split("\n"));
  } finally {
    await mustRun([kubun, "down", "--purge", `--name=${name}`], { env: ownEnv });
  }
}

await compile(kubun);
// What only a kind cluster uses comes last, so that other clusters do not load it.
const lines = [
  ...(await record("order-up", ["up", "--detach", "--port=0"])),
  ...(await record("order-kind", ["kind", "create", "cluster"])),
];
const usedLines = new Set(lines.filter((line) => USED_LINE.test(line)));
writeFileSync(bytecodeOrderFile, `${[...usedLines].join("\n")}\n`);
console.log(`Wrote ${usedLines.size} lines to ${bytecodeOrderFile}`);
