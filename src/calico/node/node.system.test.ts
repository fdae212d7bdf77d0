import { expect, test } from "bun:test";
import { join } from "node:path";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { DEADLINE } from "../../testing/until.ts";

test.skipIf(lacks("root", "ip", "ss", "nft", "unshare")).each(["bird", "vxlan"])(
  "with the backend %s, calico node gives a host its routes, tunnels and NAT, and answers its probes",
  async (backend) => {
    const { stdout, stderr } = await run(
      [
        "unshare",
        "--net",
        "--mount",
        process.execPath,
        join(import.meta.dir, "testing/host.ts"),
        backend,
      ],
      {
        timeout: DEADLINE,
      },
    );
    expect(stdout, stderr).toStartWith("{");
    const found = JSON.parse(stdout);
    expect(found.blackhole).toStartWith(`blackhole ${found.own}/26`);
    expect(found.overlay).toBe(`${found.other}/26 via 10.8.200.0 onlink`);
    expect(found.nat).toContain("ip saddr 10.8.0.0/16 ip daddr != @inside masquerade");
    expect(found.annotations).toMatchObject({
      "projectcalico.org/IPv4Address": "192.0.2.1/24",
      "projectcalico.org/IPv4VXLANTunnelAddr": expect.stringMatching(/^10\.8\./),
    });
    expect(found.listensForBgp).toBe(backend === "bird");
    const noPeer =
      "1 calico/node is not ready: BIRD is not ready: BGP not established with 192.0.2.2";
    expect(found.probes).toEqual([
      expect.stringMatching(/^1 calico\/node is not ready: Felix is not live/),
      ...["0", "0", backend === "bird" ? noPeer : "0", "0", "0"],
    ]);
    expect(found.fullPool).toBe("node n1 has no VXLAN tunnel: no free address in full");
    expect([found.ready, found.left, found.code]).toEqual(["ready", "0 addresses", 0]);
  },
);
