// Runs in separate network namespaces.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { lacks } from "../testing/needs.ts";
import { bridge } from "./bridge.ts";
import { IpRoute } from "./iproute.ts";

const namespace = `kubun-test-${randomBytes(3).toString("hex")}`;
const ip = new IpRoute(["ip", "netns", "exec", namespace]);

describe.skipIf(lacks("root", "ip"))("iproute2", () => {
  beforeAll(() => new IpRoute().applyOrThrow("ip", [`netns add ${namespace}`]));
  afterAll(() => new IpRoute().applyOrThrow("ip", [`netns del ${namespace}`]));

  const targets = async () =>
    (await ip.list<{ dst: string }>("ip", ["route show"]))[0]!.rows.map((r) => r.dst);

  test("a batch stops at a failed command, and reports it with the kernel's error", async () => {
    const commands = [
      "link set lo up",
      "route add 10.1.0.0/24 dev lo",
      "route add 10.1.0.0/24 dev lo",
      "route add 10.2.0.0/24 dev lo",
    ];
    await expect(ip.applyOrThrow("ip", commands)).rejects.toThrow(
      "ip route add 10.1.0.0/24 dev lo: File exists",
    );
    expect(await targets()).toEqual(["10.1.0.0/24"]);
  });

  test("apply continues after a failed command, and reports its error", async () => {
    expect(await ip.apply("ip", ["route del 10.9.0.0/24", "route del 10.1.0.0/24"])).toEqual([
      { command: "route del 10.9.0.0/24", failed: "No such process" },
      { command: "route del 10.1.0.0/24" },
    ]);
    expect(await targets()).toEqual([]);
  });

  test("a value with a line break does not become a second command", async () => {
    await expect(ip.apply("ip", ["link set lo up\nroute add 10.3.0.0/24 dev lo"])).rejects.toThrow(
      "is not one command",
    );
    expect(await targets()).toEqual([]);
  });

  test("list returns each command's rows, even if one fails", async () => {
    const [none, routes, links] = await ip.list<{ ifname?: string }>("ip", [
      "link show dev nobody",
      "route show",
      "link show",
    ]);
    expect(none).toMatchObject({ rows: [], failed: 'Device "nobody" does not exist.' });
    expect(routes).toEqual({ command: "route show", rows: [] });
    expect(links!.rows[0]!.ifname).toBe("lo");
  });
});

test("hosts on one link reach each other's pods by way of the host", () => {
  expect(bridge.routes([{ podCidr: "10.244.1.0/24", address: "100.64.0.3" }])).toEqual([
    { to: "10.244.1.0/24", via: "100.64.0.3" },
  ]);
});
