import { expect, test } from "bun:test";
import { mkdtempDisposableSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseNetwork } from "../../../api/rules/ip.ts";
import { HostLocalIpam } from "./addresses.ts";

test("the IPs that a power cut leaves without a sandbox are released, and no others", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-ipam-"));
  const ipam = new HostLocalIpam(dir.path);
  const subnets = [parseNetwork("10.244.0.0/24")];
  for (const sandbox of ["kept", "emptied", "zeroed", "forgotten"])
    await ipam.allocate(subnets, sandbox, "eth0");
  await ipam.allocate(subnets, "kept", "net1");
  writeFileSync(join(dir.path, "10.244.0.3"), "");
  writeFileSync(join(dir.path, "10.244.0.4"), Buffer.alloc(70));

  const released = await ipam.releaseAllBut(new Set(["kept", "emptied", "zeroed"]));
  expect(released.sort()).toEqual(["10.244.0.3", "10.244.0.4", "10.244.0.5"]);
  expect(readdirSync(dir.path).sort()).toEqual([
    "10.244.0.2",
    "10.244.0.6",
    "last_reserved_ip.0",
    "lock",
  ]);
});
