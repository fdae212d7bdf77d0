// Tests each backend with each IP family, with subnets from Node objects.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatNetwork } from "../api/rules/ip.ts";
import { nodes, resource } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { hosts, lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { Flannel } from "./flannel.ts";
import { NodeSubnetManager } from "./subnets/mod.ts";
import { type TestHost, TestNetwork } from "./testing.ts";

describe.skipIf(lacks(...hosts, "nft"))("flannel on Kubernetes' nodes", () => {
  let network: TestNetwork;
  let hosts: readonly TestHost[];
  const dir = mkdtempSync(join(tmpdir(), "kubun-backends-"));
  beforeAll(async () => {
    network = await TestNetwork.make([0, 0, 0]);
    hosts = network.hosts;
  });
  afterAll(async () => {
    await TestNetwork.disposeAll();
    rmSync(dir, { recursive: true, force: true });
  });

  const families = { IPv6: [6], "dual stack": [4, 6] } as const;
  for (const backend of ["vxlan", "host-gw", "udp"])
    for (const [name, versions] of Object.entries(families))
      test(`${backend} connects pods of three hosts over ${name}, and restores deleted routes`, async () => {
        const has = (version: 4 | 6) => (versions as readonly number[]).includes(version);
        const api = new MemoryApi();
        const netConf = JSON.stringify({
          EnableIPv4: has(4),
          EnableIPv6: has(6),
          EnableNFTables: true,
          Network: "10.244.0.0/16",
          IPv6Network: "fd44::/16",
          Backend: { Type: backend },
        });
        const daemons: Flannel[] = [];
        try {
          for (const host of hosts) {
            const nodeName = `host-${host.n}`;
            const podCIDRs = [
              ...(has(4) ? [host.subnets.ipv4] : []),
              ...(has(6) ? [host.subnets.ipv6] : []),
            ].map(formatNetwork);
            await resource(api, nodes).create({
              metadata: { name: nodeName },
              spec: { podCIDR: podCIDRs[0]!, podCIDRs },
            });
            const subnets = new NodeSubnetManager({
              transport: api,
              nodeName,
              netConf: { text: netConf },
            });
            daemons.push(
              new Flannel({
                subnets,
                interface: {},
                subnetFile: join(dir, nodeName),
                netns: host.netns,
                blackhole: true,
              }),
            );
          }
          await Promise.all(daemons.map((d) => d.start()));
          const pairs = hosts.flatMap((a) =>
            hosts.filter((b) => a !== b).flatMap((b) => versions.map((v) => [a, b, v] as const)),
          );
          const connected = () =>
            Promise.all(
              pairs.map(([a, b, v]) =>
                until(`host ${a.n} reaches ${b.n} over IPv${v}`, () => a.canPing(b, v)),
              ),
            );
          await connected();
          await hosts[0]!.run(
            "sh",
            "-c",
            "ip route flush root 10.244.0.0/16 proto 107; ip -6 route flush root fd44::/16 proto 107; ip link delete flannel.1; ip link delete flannel0; true",
          );
          await connected();
          // Only the configured families have routes.
          const routes = await hosts[1]!.run(
            "sh",
            "-c",
            "ip route show proto 107; ip -6 route show proto 107",
          );
          expect([routes.includes("10.244."), routes.includes("fd44:")]).toEqual([has(4), has(6)]);
        } finally {
          await Promise.all(daemons.map((d) => d.stop()));
          for (const host of hosts)
            await host.run(
              "sh",
              "-c",
              "ip route flush proto 107; ip -6 route flush proto 107; ip link delete flannel.1; ip link delete flannel-v6.1; true",
            );
        }
      });
});
