// Records which code a cluster uses while it starts and idles, for the layout of an executable. It
// starts clusters in a temporary directory, so it needs root on Linux.
import { mkdtempDisposableSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { compile } from "../../src/cmd/executable/compile.ts";
import { mustRun } from "../../src/platform/process.ts";
import type { Build } from "../../src/platform/program.ts";

/** Milliseconds for which a cluster idles. They cover a lease renewal and a node status update. */
const IDLE_TIME = 12_000;

const outputVariables: Readonly<Record<Build, string>> = {
  bytecode: "BUN_BYTECODE_ORDER_OUT",
  native: "BUN_AOT_ORDER_OUT",
};

/** Returns the lines of each profile that a process writes when it exits. */
export async function recordProfiles(build: Build): Promise<string[][]> {
  using scratch = mkdtempDisposableSync(join(tmpdir(), "kubun-order-"));
  const kubun = join(scratch.path, "kubun");
  const ownEnv = {
    ...process.env,
    KUBUN_HOME: scratch.path,
    KUBECONFIG: join(scratch.path, "config"),
  };

  async function record(name: string, start: readonly string[], dir: string): Promise<string[][]> {
    const env = { ...ownEnv, [outputVariables[build]]: join(dir, "%p.order") };
    try {
      await mustRun([kubun, ...start, `--name=${name}`], { env });
      await delay(IDLE_TIME);
      await mustRun([kubun, "down", `--name=${name}`], { env: ownEnv });
      return readdirSync(dir)
        .filter((file) => file.endsWith(".order"))
        .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
        .map((file) => readFileSync(join(dir, file), "utf8").split("\n"));
    } finally {
      await mustRun([kubun, "down", "--purge", `--name=${name}`], { env: ownEnv });
    }
  }

  await compile(kubun, { build, recordsOrder: build === "native" });
  // What only a kind cluster uses comes last, so that other clusters do not load it.
  return [
    ...(await record("order-up", ["up", "--detach", "--port=0"], scratch.path)),
    // An isolated node can write only to the cluster's own directory.
    ...(await record(
      "order-kind",
      ["kind", "create", "cluster"],
      join(scratch.path, "clusters/order-kind"),
    )),
  ];
}
