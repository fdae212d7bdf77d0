// Runs one host's udp backend: `host.ts NETWORK N OFFLOAD`, where NETWORK names the test network.
// Exits when stdin closes.

import type { Lease } from "../../model/types.ts";
import { dualStack, TestHost } from "../../testing.ts";
import { type Offload, Udp } from "../udp.ts";

const [network = "", n = "", offload] = process.argv.slice(2);
const leases = [1, 2].map((i): Lease => {
  const { subnets, address, addressV6 } = new TestHost(network, i, 0);
  return {
    ...subnets,
    attributes: { backendType: "udp", publicIP: address, publicIPv6: addressV6 },
  };
});
const { external, ip, netns } = new TestHost(network, Number(n), 0);
const config = dualStack({ type: "udp" as const, port: 8285 });
const backend = new Udp({ config, external, ip, namespace: netns, offload: offload as Offload });
await backend.configure(leases[Number(n) - 1]!);
await backend.syncPeers(leases.filter((_, i) => i !== Number(n) - 1));
console.log("ready");
for await (const _ of process.stdin);
await backend.stop();
