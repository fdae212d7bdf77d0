// @integration
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Store } from "../../../store/mod.ts";

const root = realpathSync(mkdtempSync(join(tmpdir(), "kubun-repair-")));
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function repair(dataDir: string): Promise<string> {
  const main = join(import.meta.dir, "../../../main.ts");
  const child = Bun.spawn([process.execPath, main, "etcd", "repair", `--data-dir=${dataDir}`], {
    env: { ...process.env, KUBUN_HOME: join(root, "home") },
    stdout: "ignore",
    stderr: "pipe",
  });
  return (await Promise.all([new Response(child.stderr).text(), child.exited]))[0];
}

test("the repair of a running member says how to stop its cluster, if it has one", async () => {
  const dataDir = join(root, "control-plane2/etcd");
  const store = new Store({ dataDir, unsafeNoFsync: true });
  await store.start();
  try {
    expect(await repair(dataDir)).toContain("stop it first\n");
    const cluster = { format: 1, id: "0000000a", runDir: "/dev/null/run", controlPlanes: 3 };
    writeFileSync(join(root, "cluster.json"), JSON.stringify(cluster));
    expect(await repair(dataDir)).toContain(`down --data-dir ${root}'`);
  } finally {
    await store.stop();
  }
});
