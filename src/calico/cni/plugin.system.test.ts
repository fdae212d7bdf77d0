import { expect, test } from "bun:test";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { lacks } from "../../testing/needs.ts";
import { DEADLINE } from "../../testing/until.ts";
import { hostVethName } from "../model/veth-name.ts";
import { podRequest } from "./request.ts";

test.skipIf(lacks("root", "ip", "unshare", "busybox"))(
  "the plugins connect pods to each other and the host, and release everything on DEL",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-calico-cni-"));
    try {
      const argv = [
        "unshare",
        "--net",
        process.execPath,
        join(import.meta.dir, "testing/host.ts"),
        dir,
      ];
      const { stdout, stderr } = await run(argv, { timeout: DEADLINE });
      expect(stdout, stderr).toStartWith("{");
      const found = JSON.parse(stdout);
      expect(found.one).toMatchObject({
        code: 0,
        result: {
          cniVersion: "1.0.0",
          interfaces: [
            { name: hostVethName("cali", "default", "one") },
            { name: "eth0", sandbox: join(dir, "one") },
          ],
          ips: [
            { address: expect.stringMatching(/^10\.7\..*\/32$/), interface: 1 },
            { address: expect.stringMatching(/^fd07::.*\/128$/), interface: 1 },
          ],
        },
      });
      expect(found.two.result).toMatchObject({
        interfaces: [{}, { mac: "02:00:00:00:00:07" }],
        ips: [{ address: "10.7.9.9/32" }],
      });
      expect(found.twoAddresses, "addresses of the host's end for an IPv4 pod").toBe("");
      expect(found.bad).toMatchObject({
        code: 1,
        result: { code: 999, msg: "10.7.9.9 is already assigned" },
      });
      expect(found.whileConnected.result.msg).toBe("10.7.9.9 is already assigned");
      expect(found.afterReboot.result).toMatchObject({ ips: [{ address: "10.7.9.9/32" }] });
      expect(found.rates).toEqual(["10Mbit", "2Mbit"]);
      expect(found.forwards, "without and with allow_ip_forwarding").toEqual(["0\n", "1\n"]);
      expect(found.reached).toEqual([true, true, true]);
      expect([found.checked, found.ended]).toEqual([{ code: 0 }, { code: 0 }]);
      expect(found.lacks).toMatchObject({
        code: 1,
        result: { msg: `link ${hostVethName("cali", "default", "one")} not found` },
      });
      expect(found.left).toBe(1);
      expect(found.ipam.result.ips).toHaveLength(2);
      expect(found.version.result.supportedVersions).toContain("1.0.0");
    } finally {
      await removeTree(dir);
    }
  },
);

test("host interface names match upstream's, and fit the length limit", () => {
  expect(hostVethName("cali", "default", "one")).toMatch(/^cali[0-9a-f]{11}$/);
  expect(hostVethName("c0a1b2c3d", "default", "one")).toMatch(/^c0a1b2c3d[0-9a-z]{6}$/);
});

const key = (name: string) => `cni.projectcalico.org/${name}`;

test("a pod's annotations win over its namespace's, and both over the configuration", () => {
  const ipam = { type: "calico-ipam", ipv4_pools: ["a"], ipv6_pools: ["b"], assign_ipv6: "true" };
  expect(podRequest({}, {}, ipam)).toEqual({
    addresses: [],
    families: ["IPv4", "IPv6"],
    pools: { IPv4: ["a"], IPv6: ["b"] },
  });
  const namespace = { [key("ipv4pools")]: '["c"]', [key("ipv6pools")]: '["d"]' };
  const pod = { [key("ipv4pools")]: '["e"]', [key("ipFamilies")]: '["IPv4"]' };
  expect(podRequest(pod, namespace, ipam)).toEqual({
    addresses: [],
    families: ["IPv4"],
    pools: { IPv4: ["e"], IPv6: ["d"] },
  });
});

test.each([
  ["ipv4pools", "a", "must be a JSON list of strings"],
  ["ipFamilies", '["IPX"]', '"IPX" is neither IPv4 nor IPv6'],
  ["ipAddrs", '["10.0.0.300"]', '"10.0.0.300" is not an IP address'],
  ["ipAddrs", '["10.0.0.1","10.0.0.2"]', "at most one address per IP family is allowed"],
  ["hwAddr", "here", '"here" is not a MAC address'],
  ["floatingIPs", "[]", "floatingIPs is not supported"],
])("%s of %s is refused", (name, text, reason) => {
  expect(() => podRequest({ [key(name)]: text }, {}, undefined)).toThrow(reason);
});
