// User-supplied volume fields that become arguments of mount(8) or mkfs(8).
//
// @needs linux
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { localDevice } from "./local-device.ts";
import { nfs } from "./nfs.ts";
import type { VolumeTarget } from "./plugin.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-arguments-"));
afterAll(() => rmSync(dir, { recursive: true }));
const place = { path: join(dir, "volume") } as VolumeTarget;

test.each(["-oremount", "a,b", "a b", ""])("%j is not an NFS server", async (server) => {
  await expect(nfs.setUp({ server, path: "/" }, place)).rejects.toThrow("invalid NFS server");
});

test.each(["ext4/../x", "ext4,xfs", "-V"])("%j is not a file system type", async (fsType) => {
  await expect(localDevice.setUp({ path: join(dir, "device"), fsType }, place)).rejects.toThrow(
    "invalid fsType",
  );
});
