// One large object that is rewritten often must not exhaust the control plane's memory.
//
// @long
// @reads src/apiserver/storage/ src/store/mvcc/ src/platform/history-limit.ts
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { configMaps, resource } from "../../../src/client/resources.ts";
import { canLimit, cgroupDir, cgroups, removeCgroup } from "../../../src/platform/linux/cgroup.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { program, TestCluster } from "../support/cluster.ts";

const WRITES_PER_SECOND = 20;
const WRITES = 5 * 60 * WRITES_PER_SECOND;
/** With one, each slow write would delay the next, and lower the rate. */
const WRITERS = 2;

test.skipIf(lacks("root", ["the memory controller", canLimit("memory")]))(
  "a ConfigMap of 1 MB is rewritten 20 times a second for five minutes within 1 GiB",
  async () => {
    await using parts = new AsyncDisposableStack();
    const cgroup = `/kubun-test-large-object-${process.pid}`;
    const dir = cgroupDir("memory", cgroup)!;
    mkdirSync(dir);
    parts.defer(() => removeCgroup(cgroup));
    const limitFile = cgroups().version === 2 ? "memory.max" : "memory.limit_in_bytes";
    writeFileSync(join(dir, limitFile), String(2 ** 30));
    const inCgroup = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(dir, "cgroup.procs")];
    const cluster = parts.use(
      await TestCluster.up(["--control-plane-only"], { program: [...inCgroup, ...program] }),
    );
    const { pid } = cluster.state;
    expect(readFileSync(`/proc/${pid}/cgroup`, "utf8")).toContain(cgroup);

    const api = new HttpTransport(await loadKubeconfig(cluster.kubeconfig), { userAgent: "test" });
    parts.defer(() => api.close());
    const maps = resource(api, configMaps, "default");
    await maps.create({ metadata: { name: "large" } });
    const start = performance.now();
    const rewrite = async (): Promise<string> => {
      const text = randomBytes(750_000).toString("base64");
      await maps.patch("large", "merge", { data: { text } });
      return text;
    };
    const writeInTurn = async (writer: number): Promise<void> => {
      for (let i = writer; i < WRITES; i += WRITERS) {
        await Bun.sleep(Math.max(0, start + (1000 * i) / WRITES_PER_SECOND - performance.now()));
        await rewrite();
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => writeInTurn(writer)));
    const text = await rewrite();
    expect((await maps.get("large")).data?.text === text).toBe(true);
    expect(cluster.state.pid).toBe(pid);
  },
  1_200_000,
);
