import { expect, test } from "bun:test";
import { bridge } from "../../../network/bridge.ts";
import { runSync } from "../../../platform/process.ts";
import { lacks } from "../../../testing/needs.ts";
import { eventually } from "../../../testing/until.ts";
import { hostNetwork } from "./addresses.ts";
import {
  ensureHostNamespaces,
  enterHostCommand,
  keepHostNamespaces,
  removeHost,
  removeHosts,
} from "./namespaces.ts";

test.skipIf(lacks("root", "ip", "nft", "nsenter"))(
  "a host that is removed leaves no route to its pods, in either family",
  async () => {
    const [id, net] = ["0badcafe", hostNetwork("100.64.0.0/24", "fd00:0:0:ff::/64")];
    await using _ = { [Symbol.asyncDispose]: () => removeHosts(id) };
    const hosts = [1, 2].map((index) => ({
      index,
      podCidr: `10.244.${index}.0/24`,
      podCidrV6: `fd00:0:0:${index}::/64`,
    }));
    await ensureHostNamespaces({ id }, net, hosts, bridge);
    const toPods = (prefix: string[]) =>
      runSync([...prefix, "ip", "route", "show", "table", "all"]).stdout.match(
        /^(10\.244\.\d|fd00:0:0:\d)\b/gm,
      );
    expect(toPods(enterHostCommand(id, 1))).toEqual(["10.244.2", "fd00:0:0:2"]);
    await removeHost({ id }, 2, net);
    expect([toPods([]), toPods(enterHostCommand(id, 1))]).toEqual([
      ["10.244.1", "fd00:0:0:1"],
      null,
    ]);
  },
);

test.skipIf(lacks("root", "ip", "nft", "nsenter"))(
  "a host whose veth device is deleted gets it back, with its address and routes",
  async () => {
    const id = "0badcaff";
    await using _ = { [Symbol.asyncDispose]: () => removeHosts(id) };
    const hosts = [1, 2].map((index) => ({ index, podCidr: `10.245.${index}.0/24` }));
    await using _watch = {
      [Symbol.asyncDispose]: await keepHostNamespaces(
        { id },
        hostNetwork("100.64.1.0/24"),
        hosts,
        bridge,
      ),
    };
    const routes = () =>
      runSync([...enterHostCommand(id, 1), "ip", "route"]).stdout.replaceAll(" linkdown", "");
    const before = routes();
    expect(before).toContain("src 100.64.1.2");
    expect(runSync(["ip", "link", "del", `kn1-${id}`]).code).toBe(0);
    await eventually(async () => expect(routes()).toBe(before));
  },
);
