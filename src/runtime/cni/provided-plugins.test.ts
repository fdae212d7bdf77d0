import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { InProcessCniPlugin } from "../../network/cni.ts";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { type ProvidedPluginsOptions, providePlugins } from "./provided-plugins.ts";

const main = join(import.meta.dirname, "../../main.ts");

describe.skipIf(lacks("/proc/self/mountinfo"))("a node's /opt/cni/bin", () => {
  let dir: string;
  let options: ProvidedPluginsOptions;
  const onMachine = (name: string): string => join(dir, "machine", name);
  const onNode = (name: string): string => join(dir, "node", name);

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "kubun-cni-"));
    for (const name of ["machine", "node"]) mkdirSync(join(dir, name));
    options = {
      installDir: onNode(""),
      searchDir: join(dir, "search"),
      netnsDir: "/run/kubun/netns",
      // An isolated node has its own directory at one of the machine's paths.
      machineDirs: [onNode(""), onMachine("")],
      builtIn: new Map(),
      forwardingCommand: (socket) => [
        process.execPath,
        main,
        "calico",
        "cni",
        `--socket=${socket}`,
      ],
    };
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  test("follows the machine's standard plugins, and keeps what a pod has installed", () => {
    for (const name of ["bridge", "portmap", "ptp", "dhcp"]) writeFileSync(onMachine(name), "1");
    expect(providePlugins(options)).toBeUndefined();
    expect(readdirSync(onNode("")).sort()).toEqual(["bridge", "portmap", "ptp"]);

    writeFileSync(onNode("portmap"), "the pod's");
    for (const name of ["bridge", "portmap"]) writeFileSync(onMachine(name), "newer");
    rmSync(onMachine("ptp"));
    providePlugins(options);
    const files = readdirSync(onNode("")).map((name) => [name, readFileSync(onNode(name), "utf8")]);
    expect(Object.fromEntries(files)).toEqual({ bridge: "newer", portmap: "the pod's" });
  });

  test("has the in-process plugins as executables, and a bridge if the machine has none", async () => {
    const calico: InProcessCniPlugin = async ({ netns }) => ({
      interfaces: [{ name: "eth0", sandbox: netns }],
    });
    const server = providePlugins({ ...options, builtIn: new Map([["calico", calico]]) });
    await using _ = { [Symbol.asyncDispose]: () => server!.stop() };
    const add = async (type: string): Promise<unknown> => {
      const call = { CNI_COMMAND: "ADD", CNI_CONTAINERID: "c", CNI_IFNAME: "eth0" };
      const env = { ...process.env, ...call, CNI_NETNS: "/var/run/netns/cni-1" };
      const input = JSON.stringify({ cniVersion: "0.4.0", name: "second", type, vlan: 7 });
      return JSON.parse((await run([onNode(type)], { env, input })).stdout);
    };
    expect(await add("calico")).toEqual({
      interfaces: [{ name: "eth0", sandbox: "/run/kubun/netns/cni-1" }],
    });
    expect(await add("bridge")).toMatchObject({
      msg: expect.stringContaining("install the CNI plugins"),
    });
  });
});
