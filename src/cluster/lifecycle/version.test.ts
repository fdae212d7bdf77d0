import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { newMembership, writeMembership } from "../control-plane/machines/membership.ts";
import { SERVERS_FILE } from "../control-plane/machines/server-list.ts";
import { Pki } from "../credentials/pki.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir, processStartTime } from "../model/data-dir.ts";
import { type ClusterStatus, serveStatusSocket } from "../processes/status-socket.ts";
import { readAfterStart, upgradeTargetVersion } from "./version.ts";

/**
 * A control plane machine of 1.36 whose peer has 1.37. Its main process lasts until `exit`, and has
 * no status socket.
 */
function machine() {
  const dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-version-")));
  const pki = Pki.open(dir.file("pki"));
  pki.leaf({ name: "admin", commonName: "admin" });
  const serving = pki.leaf({ name: "peer", commonName: "peer", hosts: ["kubernetes.default.svc"] });
  const peer = serveHttp(
    { host: "127.0.0.1", port: 0 },
    () => Response.json({ gitVersion: "v1.37.3" }),
    serving,
  );
  writeMembership(dir, newMembership());
  writeFileSync(
    dir.file(SERVERS_FILE),
    JSON.stringify({ members: [`https://127.0.0.1:${peer.port}`] }),
  );
  const main = Bun.spawn(["cat"], { stdin: "pipe" });
  const stored = {
    id: "a",
    kubernetesVersion: "1.36",
    runDir: dir.path,
    pid: main.pid,
    startTime: processStartTime(main.pid),
  } as ClusterFile;
  const exit = () => main.kill();
  async function dispose(): Promise<void> {
    exit();
    await peer.stop();
    rmSync(dir.path, { recursive: true });
  }
  return { dir, stored, exit, [Symbol.asyncDispose]: dispose };
}

test.each([[undefined], ["1.37"]] as const)(
  "a start upgrades while the previous process is still stopping (flag: %p)",
  async (asked) => {
    await using m = machine();
    const upgrade = upgradeTargetVersion(m.dir, m.stored, asked);
    m.exit();
    expect(await upgrade).toBe("1.37");
  },
);

test("a machine that keeps running does not follow its peer, and is not upgraded in the foreground", async () => {
  await using m = machine();
  const control = serveStatusSocket(
    m.stored.runDir,
    async () => ({ ready: true }) as ClusterStatus,
  );
  using _ = { [Symbol.dispose]: control.stop };
  expect(await upgradeTargetVersion(m.dir, m.stored, undefined)).toBeUndefined();
  await expect(upgradeTargetVersion(m.dir, m.stored, "1.37")).rejects.toThrow(
    "runs in the foreground",
  );
});

test("the saved spec is read even if a start ends just after the first read", async () => {
  await using m = machine();
  const saved = { ...m.stored, tlsSans: ["api.example"] };
  spyOn(m.dir, "read").mockReturnValue(saved).mockReturnValueOnce(m.stored);
  expect(await readAfterStart(m.dir)).toEqual(saved);
});
