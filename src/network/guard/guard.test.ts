// guard.system.test.ts has a real kernel. Here a shell stands in for nft.
import { expect, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { networkOf, settings, state } from "../model/testing.ts";
import { Nft } from "../nft.ts";
import { Guard } from "./guard.ts";

test.each([
  ["accepts", 0, state.endpoints],
  ["refuses", 1, []],
])("a state is saved only after the kernel has seen it, and %s it", async (_, code, saved) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-guard-"));
  const stored = { ...settings, backend: "nftables", hasFuse: false };
  writeFileSync(join(dir.path, "guard-settings.json"), JSON.stringify(stored));
  const script = `cat >/dev/null; test ! -e "$0/guard-state.json" && exit ${code}`;
  const guard = new Guard({
    clusterId: "0badcafe",
    name: "kubun-guard-0badcafe",
    runDir: dir.path,
    nft: new Nft(["sh", "-c", script, dir.path]),
    originalSettings: () => ({ unforwarded: [], unfiltered: [] }),
    sockets: () => [],
  });
  const [{ status }] = await Promise.allSettled([guard.ensure(networkOf("eth0"), state)]);
  expect(status).toBe(code === 0 ? "fulfilled" : "rejected");
  expect(guard.state.endpoints).toEqual(saved);
});
