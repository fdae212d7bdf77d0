// Records which functions and strings a cluster uses while it starts and idles, for the layout of
// the executable's bytecode. It starts a cluster in a temporary directory, so it needs root on
// Linux.
import { mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { bytecodeOrderFile, compile } from "../src/cmd/executable/compile.ts";
import { mustRun } from "../src/platform/process.ts";

/**
 * Milliseconds for which the cluster idles. They cover a lease renewal and a node status update.
 */
const IDLE_TIME = 12_000;
/**
 * Matches a profile's version line, and the functions, modules and strings that were used. The
 * other lines list unused code.
 */
const USED_LINE = /^(v\d+$|[FMS] )/;

using scratch = mkdtempDisposableSync(join(tmpdir(), "kubun-order-"));
const kubun = join(scratch.path, "kubun");
const dataDirFlag = `--data-dir=${join(scratch.path, "data")}`;
await compile(kubun);
try {
  // Each process writes its own profile when it exits.
  const env = { ...process.env, BUN_BYTECODE_ORDER_OUT: join(scratch.path, "%p.order") };
  await mustRun([kubun, "up", "--detach", "--port=0", dataDirFlag], { env });
  await delay(IDLE_TIME);
} finally {
  await mustRun([kubun, "down", "--purge", dataDirFlag]);
}

const profilesByPid = readdirSync(scratch.path)
  .filter((name) => name.endsWith(".order"))
  .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
const lines = profilesByPid.flatMap((name) =>
  readFileSync(join(scratch.path, name), "utf8").split("\n"),
);
const usedLines = new Set(lines.filter((line) => USED_LINE.test(line)));
writeFileSync(bytecodeOrderFile, `${[...usedLines].join("\n")}\n`);
console.log(
  `Wrote ${usedLines.size} lines from ${profilesByPid.length} processes to ${bytecodeOrderFile}`,
);
