import { expect, test } from "bun:test";
import { formatAddress } from "../../api/rules/ip.ts";
import { nodes } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { Ipam } from "../ipam/mod.ts";
import { ipPools } from "../ipam/model/resources.ts";
import { ensureTunnelAddress } from "./tunnel-address.ts";

test("a tunnel's address comes from a pool whose nodeSelector matches the node", async () => {
  const api = new MemoryApi();
  await api.create(nodes, { metadata: { name: "n1" } });
  const pools = [1, 2].map((rack) => ({
    metadata: { name: `rack-${rack}` },
    spec: { cidr: `10.${rack}.0.0/26`, nodeSelector: `rack == '${rack}'` },
  }));
  for (const pool of pools) await api.create(ipPools, pool);
  const addressIn = (rack: string): Promise<string> =>
    ensureTunnelAddress(new Ipam(api), {
      family: "IPv4",
      node: "n1",
      handle: "vxlan-tunnel-addr-n1",
      type: "vxlanTunnelAddress",
      nodeLabels: { rack },
      pools,
      published: undefined,
    }).then(formatAddress);
  expect(await addressIn("2")).toBe("10.2.0.0");
  expect(await addressIn("1")).toBe("10.1.0.0");
});
