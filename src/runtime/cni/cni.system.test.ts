import { expect, test } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAddress } from "../../api/rules/ip.ts";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { loadConfig, parseConfig } from "./config.ts";
import { addHostPorts, removeHostPorts } from "./hostport.ts";
import { hostPortPlugin, hostPortProgram } from "./hostport-plugin.ts";
import { hostPortRules, parseHostPort } from "./hostport-rules.ts";
import {
  addNetwork,
  addressesOf,
  type CniTarget,
  delNetwork,
  garbageCollectNetwork,
  negotiateVersion,
  networkStatus,
} from "./invoke.ts";

const target: CniTarget = {
  containerId: "c1",
  netns: "/run/ns",
  ifName: "eth0",
  args: { K8S_POD_NAME: "p" },
  portMappings: [{ hostPort: 80, containerPort: 8080, protocol: "tcp" }],
};

/** Creates plugins that record their input, and add their own name to the result. */
function plugins(): { dir: string; calls: () => string[]; [Symbol.dispose]: () => void } {
  const dir = mkdtempSync(join(tmpdir(), "kubun-cni-"));
  const script = `#!/bin/sh
read input
echo "$(basename $0) $CNI_COMMAND $CNI_CONTAINERID $CNI_NETNS $CNI_IFNAME $CNI_ARGS $input" >> ${dir}/calls
[ "$(basename $0)" = bad ] && [ $CNI_COMMAND != DEL ] && { echo '{"code":11,"msg":"try again","details":"later"}'; exit 1; }
[ $CNI_COMMAND = ADD ] && echo '{"cniVersion":"1.0.0","ips":[{"address":"10.0.0.2/24"}]}'
[ $CNI_COMMAND = VERSION ] && echo '{"supportedVersions":["0.3.1","0.4.0"]}'
exit 0
`;
  for (const name of ["one", "two", "bad"]) {
    writeFileSync(join(dir, name), script);
    chmodSync(join(dir, name), 0o755);
  }
  return {
    dir,
    calls: () => readFileSync(join(dir, "calls"), "utf8").trim().split("\n"),
    [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }),
  };
}

test("plugins run in order with the previous result, and in reverse order for DEL", async () => {
  using p = plugins();
  const config = parseConfig(
    '{"cniVersion":"1.0.0","name":"n","plugins":[{"type":"one"},{"type":"two","capabilities":{"portMappings":true}}]}',
  );
  const result = await addNetwork(config, target, ["/none", p.dir]);
  expect(result.ips?.[0]?.address).toBe("10.0.0.2/24");
  await delNetwork(config, target, [p.dir], result);
  const calls = p.calls();
  expect(calls.map((c) => c.split(" ").slice(0, 2).join(" "))).toEqual([
    "one ADD",
    "two ADD",
    "two DEL",
    "one DEL",
  ]);
  expect(calls[0]).toContain("c1 /run/ns eth0 IgnoreUnknown=1;K8S_POD_NAME=p");
  expect(calls[0]).not.toContain("prevResult");
  expect(calls[0]).not.toContain("portMappings");
  expect(calls[1]).toContain(
    '"prevResult":{"cniVersion":"1.0.0","ips":[{"address":"10.0.0.2/24"}]}',
  );
  expect(calls[1]).toContain('"runtimeConfig":{"portMappings":[{"hostPort":80');
  expect(calls[1]).not.toContain('"capabilities"');
});

test("a plugin's error message is reported", async () => {
  using p = plugins();
  const config = parseConfig('{"cniVersion":"1.0.0","name":"n","type":"bad"}');
  await expect(addNetwork(config, target, [p.dir])).rejects.toThrow(
    'plugin type="bad" failed (add): try again; later',
  );
  const absent = parseConfig('{"cniVersion":"1.0.0","name":"n","type":"absent"}');
  await expect(addNetwork(absent, target, [p.dir])).rejects.toThrow(
    `failed to find plugin "absent" in path [${p.dir}]`,
  );
});

test("the highest version is chosen that the configuration, the runtime and the plugins support", async () => {
  using p = plugins();
  const choose = async (cniVersion?: string, cniVersions?: string[]) =>
    (
      await negotiateVersion(
        parseConfig(JSON.stringify({ cniVersion, cniVersions, name: "n", type: "one" })),
        { cniBinDirs: [p.dir] },
      )
    ).cniVersion;
  expect(await choose("0.3.1", ["0.4.0", "1.0.0", "9.0.0"])).toBe("0.4.0");
  expect(await choose("9.0.0", ["0.3.1"])).toBe("0.3.1");
  await expect(choose("9.0.0")).rejects.toThrow("CNI version 9.0.0 is not supported");
  await expect(choose(undefined, ["1.0.0", "1.1.0"])).rejects.toThrow(
    "share none of the CNI versions 1.1.0, 1.0.0",
  );
});

test
  .skipIf(lacks("/usr/lib/cni/host-local"))
  .each([
    ...["0.1.0", "0.2.0", "0.3.1", "0.4.0"].map((cniVersion) => ({ cniVersion })),
    { cniVersions: ["0.4.0", "1.0.0", "1.1.0"] },
  ])("the reference plugins return an address with %j", async (versions) => {
  using p = plugins();
  const cniBinDirs = ["/usr/lib/cni"];
  const plugin = {
    type: "host-local",
    ipam: { type: "host-local", subnet: "192.0.2.0/24", dataDir: p.dir },
  };
  const config = await negotiateVersion(
    parseConfig(JSON.stringify({ ...versions, name: "n", plugins: [plugin] })),
    { cniBinDirs },
  );
  expect(addressesOf(await addNetwork(config, target, cniBinDirs), "eth0")).toEqual(["192.0.2.2"]);
});

test("STATUS and GC go to the plugins of a 1.1 network, also to those in its own directory", async () => {
  using p = plugins();
  const sources = { cniBinDirs: [p.dir] };
  mkdirSync(join(p.dir, "n"));
  writeFileSync(join(p.dir, "n", "more.conf"), '{"type":"two"}');
  writeFileSync(
    join(p.dir, "n.conflist"),
    '{"cniVersion":"1.1.0","name":"n","plugins":[{"type":"bad"}]}',
  );
  const config = loadConfig(p.dir);
  await networkStatus({ ...config, cniVersion: "1.0.0" }, sources);
  await garbageCollectNetwork({ ...config, disableGC: true }, sources, []);
  await expect(networkStatus(config, sources)).rejects.toThrow("failed (status): try again");
  await expect(
    garbageCollectNetwork(config, sources, [{ containerID: "c1", ifname: "eth0" }]),
  ).rejects.toThrow("failed (gc)");
  expect(p.calls().map((call) => call.split(" ", 2).join(" "))).toEqual([
    "bad STATUS",
    "two STATUS",
    "bad GC",
    "two GC",
  ]);
  expect(p.calls()[3]).toContain(
    '"cni.dev/valid-attachments":[{"containerID":"c1","ifname":"eth0"}]',
  );
});

test("the first valid configuration is used", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-net.d-"));
  try {
    expect(() => loadConfig(join(dir, "none"))).toThrow("no network config found in");
    writeFileSync(join(dir, "10-bad.conflist"), "{");
    expect(() => loadConfig(dir)).toThrow("no valid networks found in");
    writeFileSync(
      join(dir, "20-good.conf"),
      '{"cniVersion":"0.4.0","name":"good","type":"bridge"}',
    );
    writeFileSync(join(dir, "30-other.conflist"), '{"name":"other","plugins":[{"type":"ptp"}]}');
    expect(loadConfig(dir).name).toBe("good");
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test.each([
  '{"plugins":[{"type":"x"}]}',
  '{"name":"n"}',
  '{"name":"n","plugins":[]}',
  '{"name":"n","plugins":[{"type":"../x"}]}',
])("%s is refused", (text) => {
  expect(() => parseConfig(text)).toThrow();
});

test.skipIf(lacks("root", "nft"))(
  "nft accepts the host port rules, for IPv4 and IPv6",
  async () => {
    const ports = [
      ...target.portMappings,
      { hostPort: 53, containerPort: 5353, protocol: "udp", hostIP: "127.0.0.1" },
    ];
    const v6 = [{ hostPort: 80, containerPort: 8080, protocol: "tcp" }];
    for (const rules of [
      hostPortRules("t", parseAddress("10.0.0.2")!, ports.map(parseHostPort)),
      hostPortRules("t", parseAddress("fd00::2")!, v6.map(parseHostPort)),
    ]) {
      expect(await run(["nft", "-c", "-f", "-"], { input: rules })).toMatchObject({
        code: 0,
        stderr: "",
      });
    }
  },
);

test("the host port plugin passes on prevResult, with or without ports", async () => {
  const prevResult = {
    cniVersion: "1.0.0",
    interfaces: [{ name: "lo" }],
    ips: [{ address: "10.0.0.2/24" }],
  };
  const call = { containerId: "c1", netns: "/run/ns", ifName: "eth0", args: {} };
  const program = hostPortProgram("test", new Map());
  // This is how containerd writes a container port without a host port.
  const none = { HostPort: 0, ContainerPort: 80, Protocol: "tcp", HostIP: "" };
  for (const portMappings of [[], null, [none]])
    expect(
      await program({
        ...call,
        command: "ADD",
        config: { type: hostPortPlugin.type, prevResult, runtimeConfig: { portMappings } },
      }),
    ).toEqual(prevResult);
  expect(
    await program({ ...call, command: "ADD", config: { type: hostPortPlugin.type, prevResult } }),
  ).toEqual(prevResult);
});

test.skipIf(lacks("root", "nft"))(
  "a dual-stack pod gets its host port in both families, but not on ::1",
  async () => {
    const [cluster, ports] = [
      crypto.randomUUID().slice(0, 8),
      [{ hostPort: freePort(), containerPort: 80, protocol: "tcp" }],
    ];
    const rules = async (family: string) =>
      (await run(["nft", "list", "table", family, `kubun-hostport-${cluster}-c1`])).stdout;
    try {
      await addHostPorts(cluster, "c1", ["192.0.2.2", "2001:db8::2"], [], ports);
      expect(await rules("ip")).toContain("dnat to 192.0.2.2:80");
      expect(await rules("ip6")).toMatch(/daddr != ::1 .* dnat to \[2001:db8::2\]:80/);
    } finally {
      await removeHostPorts(cluster, "c1", ports);
    }
    expect([await rules("ip"), await rules("ip6")]).toEqual(["", ""]);
  },
);
