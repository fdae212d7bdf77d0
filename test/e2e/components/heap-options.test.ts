// The executable restarts itself to limit the heap of a component that holds a cluster's objects.
//
// @not-on-deno the options are JavaScriptCore's
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { envVarOf } from "../../../src/platform/process-table.ts";
import { heapOptions } from "../../../src/platform/runtime/engine-options.ts";
import { executable } from "../../../src/testing/executable.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";

test.skipIf(lacks(["Linux", process.platform === "linux"]))(
  "a link named etcd keeps its process name and inherited lock, and its environment overrides a heap option",
  async () => {
    await using cleanup = new AsyncDisposableStack();
    const dir = mkdtempSync(join(tmpdir(), "kubun-heap-"));
    cleanup.defer(() => rmSync(dir, { recursive: true }));
    symlinkSync(executable, join(dir, "etcd"));
    const [client, peer] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
    const lock = join(dir, "lock");
    const etcd = Bun.spawn(
      [
        ...["sh", "-c", 'exec 9>"$0" && flock 9 && exec "$@"', lock],
        join(dir, "etcd"),
        `--data-dir=${dir}/data`,
        `--listen-client-urls=${client}`,
        `--advertise-client-urls=${client}`,
        `--listen-peer-urls=${peer}`,
      ],
      { env: { ...process.env, BUN_JSC_gcMaxHeapSize: "0" }, stderr: "ignore" },
    );
    cleanup.defer(async () => {
      etcd.kill("SIGKILL");
      await etcd.exited;
    });
    await until("a healthy etcd", async () => (await fetch(`${client}/health`)).ok, {
      isRetriable: () => true,
    });
    expect(readFileSync(`/proc/${etcd.pid}/comm`, "utf8")).toBe("etcd\n");
    expect(Bun.spawnSync(["flock", "--nonblock", lock, "true"]).exitCode).toBe(1);
    const found = Object.keys(heapOptions).map((name) => [name, envVarOf(etcd.pid, name)]);
    expect(Object.fromEntries(found)).toEqual({ ...heapOptions, BUN_JSC_gcMaxHeapSize: "0" });
  },
);
