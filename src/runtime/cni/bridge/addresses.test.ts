import { expect, test } from "bun:test";
import { mkdtempDisposableSync, readdirSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseNetwork } from "../../../api/rules/ip.ts";
import { HostLocalIpam } from "./addresses.ts";

test("an address whose file a power cut has emptied is released, and no other pod's", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-ipam-"));
  const ipam = new HostLocalIpam(dir.path);
  const subnets = [parseNetwork("10.244.0.0/24")];
  await ipam.allocate(subnets, "kept", "eth0");
  await ipam.allocate(subnets, "lost", "eth0");
  truncateSync(join(dir.path, "10.244.0.3"));

  await ipam.release("lost", "eth0", ["10.244.0.3"]);
  expect(readdirSync(dir.path).sort()).toEqual(["10.244.0.2", "last_reserved_ip.0", "lock"]);
});
