// Runs misbehaving peers next to a healthy one with a short hold time.
//
// @long
// @reads src/calico/bgp/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../../../testing/needs.ts";
import { calico, documents, type Host, Lab, node, until } from "./testing.ts";

describe.skipIf(lacks("root", "ip", "nsenter", "bird", "birdc", "curl"))("a peer", () => {
  let lab: Lab;
  let ours: Host;
  let bird: Host;
  let bad: Host;
  let pid: number;
  beforeAll(async () => {
    lab = await Lab.make(3);
    [ours, bird, bad] = lab.hosts as [Host, Host, Host];
    bird.bird(`
      protocol static { ipv4; route 10.2.0.0/26 blackhole; }
      protocol bgp { local ${bird.address} as 64512; neighbor ${ours.address} as 64512; hold time 30; connect delay time 1; connect retry time 1;
        ipv4 { import all; export where source = RTS_STATIC; next hop self; }; }`);
    const peers = [bird, bad].map((host) =>
      calico("BGPPeer", `p${host.n}`, {
        peerIP: host.address,
        asNumber: 64_512,
        maxRestartTime: "1s",
      }),
    );
    pid = ours.kubun(documents(node(ours, ["10.1.0.0/26"]), ...peers), "--metrics-port=9101").pid;
    await until(
      "the good session",
      () => ours.birdc("show protocols"),
      (t) => t.includes("Established"),
    );
  });
  afterAll(() => lab?.[Symbol.asyncDispose]());

  const flood = (mode: string) =>
    bad.spawn(mode, [
      process.execPath,
      join(import.meta.dir, "testing/flooder.ts"),
      ours.address,
      bad.address,
      mode,
    ]);
  const isDone = (mode: string) =>
    until(
      `${mode} is over`,
      () => bad.log(mode),
      (t) => t.includes("done"),
    );
  /** Waits for this number of imported routes. */
  const routes = (count: number) =>
    until(
      `${count} routes`,
      () => ours.run("curl", "-s", "http://127.0.0.1:9101/metrics"),
      (text) => text.includes(`bgp_routes_imported{ip_version="4"} ${count}\n`),
    );
  const megabytes = () =>
    Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024;
  /** Checks that the healthy peer's session never ended. */
  const expectHealthy = async () => {
    expect((await ours.log("kubun")).match(/session ended.*10_9_0_2/g)).toBeNull();
    expect(await ours.birdc("show route 10.2.0.0/26")).toContain("10.9.0.2");
    expect(await bird.birdc("show route", "bird.ctl")).toContain("10.1.0.0/26");
  };

  test("that sends 1 000 000 routes does not disturb other sessions", async () => {
    const child = flood("million");
    await isDone("million");
    await routes(1_000_001);
    expect(megabytes()).toBeLessThan(1000);
    await expectHealthy();
    child.kill();
    await routes(1);
    await expectHealthy();
  });

  test("that churns its routes continuously leaves nothing behind", async () => {
    const child = flood("churn");
    await isDone("churn");
    await routes(1001);
    expect(megabytes()).toBeLessThan(1000);
    await expectHealthy();
    child.kill();
    await routes(1);
  });

  test("that repeatedly disconnects in mid-message leaks no connections", async () => {
    const before = readdirSync(`/proc/${pid}/fd`).length;
    flood("flap");
    await isDone("flap");
    await until(
      "no more descriptors",
      async () => readdirSync(`/proc/${pid}/fd`).length,
      (n) => n <= before + 2,
    );
    await expectHealthy();
  });
});
