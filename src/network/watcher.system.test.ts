import { describe, expect, test } from "bun:test";
import { mustRun } from "../platform/process.ts";
import { lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { IpRoute } from "./iproute.ts";
import { type LinkConfig, linkConfigChanges } from "./kernel/links.ts";
import { Nft } from "./nft.ts";
import { NftTable } from "./table.ts";
import { enforceLinkConfig, readNetwork } from "./watcher.ts";

const id = crypto.randomUUID().slice(0, 8);
const [bridge, port, table] = [`br-${id}`, `vp-${id}`, String(100_000 + process.pid)];
const wiring: LinkConfig = {
  bridges: [
    { name: bridge, mac: "02:00:00:00:00:01", addresses: ["198.18.77.1/24", "2001:db8:77::1/64"] },
  ],
  ports: [{ name: port, bridge }],
  routes: [
    { dst: "198.18.78.0/24", dev: bridge, src: "198.18.77.1", table },
    { dst: "2001:db8:78::/64", via: "2001:db8:77::2", dev: bridge },
  ],
  rules: [{ priority: 33_001, to: "198.18.78.0/24", table }],
};

describe.skipIf(lacks("root", "ip", "nft"))("in the kernel", () => {
  test("links, addresses, routes and rules come back as they were", async () => {
    const ip = new IpRoute();
    await using undo = new AsyncDisposableStack();
    undo.defer(
      async () =>
        void (await ip.apply("ip", [
          `link del ${port}`,
          `link del ${bridge}`,
          `rule del lookup ${table}`,
        ])),
    );
    await ip.applyOrThrow("ip", [
      `link add ${port} type veth peer name vq-${id}`,
      `link set vq-${id} up`,
    ]);
    undo.defer(enforceLinkConfig(() => wiring));
    const restored = async (): Promise<unknown> => {
      await until(
        "the wiring",
        async () => linkConfigChanges(wiring, await readNetwork()).length === 0,
      );
      const { links, routes } = await readNetwork();
      const own = routes.filter(
        ({ dev, type, dst }) => dev === bridge && type === "unicast" && !dst.startsWith("fe80"),
      );
      return [links.get(port)!.master, own.map(({ flags: _, ...route }) => route)];
    };
    const before = await restored();
    for (const commands of [
      [`route flush dev ${bridge}`, "route del 2001:db8:77::/64"],
      [`rule del lookup ${table}`],
      [`link set ${bridge} down`],
      [`link del ${bridge}`],
    ]) {
      await ip.applyOrThrow("ip", commands);
      expect(await restored()).toEqual(before);
    }
  });

  test.each(["flush table ip NAME", "flush chain ip NAME in", "delete table ip NAME"])(
    "'%s' is noticed without a baseline",
    async (command) => {
      const [nft, name] = [new Nft(), `test-${id}`];
      const own = new NftTable(
        { family: "ip", name },
        { chains: [{ name: "in", hook: "filter hook input priority 0", rules: ["counter"] }] },
      );
      await using _ = { [Symbol.asyncDispose]: () => nft.delete(own.id) };
      const script = own.script()!;
      expect(nft.isFlushed(own)).toBe(false);
      await nft.apply(script.text);
      script.commit();
      expect(nft.isFlushed(own)).toBe(false);
      await mustRun(["nft", command.replace("NAME", name)]);
      expect(nft.isFlushed(own)).toBe(true);
    },
  );
});
