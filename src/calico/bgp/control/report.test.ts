import { expect, test } from "bun:test";
import { neighbor, ownRoute, Simulation } from "../testing.ts";
import { nodeReport } from "./report.ts";

test("a node reports the requested classes: agent, peers and routes", () => {
  const network = new Simulation(1);
  const [a] = ["10.0.0.1", "10.0.0.2"].map((ip, i, all) =>
    network.add(ip, {
      neighbors: [neighbor(all[1 - i]!, { name: `Mesh_10_0_0_${2 - i}`, remoteAs: 64_512 })],
      routes: [ownRoute(`10.${i + 1}.0.0/26`)],
    }),
  );
  network.run(5000);
  const context = {
    speaker: a!.speaker,
    timeOrigin: Date.UTC(2026, 0, 1),
    now: () => Date.UTC(2026, 0, 1) + network.now,
    scheduleWork: () => {},
    failedPeers: () => [],
    bfdSessions: () => [],
  };
  const all = nodeReport(context, ["Agent", "BGP", "Routes"]);
  expect(all.agent?.birdV4).toMatchObject({
    state: "Ready",
    routerID: "10.0.0.1",
    lastBootTime: "2026-01-01T00:00:00Z",
  });
  expect(all.bgp).toMatchObject({
    numberEstablishedV4: 1,
    numberNotEstablishedV4: 0,
    numberEstablishedV6: 0,
    peersV4: [{ peerIP: "10.0.0.2", type: "NodeMesh", state: "Established" }],
  });
  expect(all.routes?.routesV4).toEqual([
    { type: "FIB", destination: "10.1.0.0/26", learnedFrom: { sourceType: "Static" } },
    {
      type: "FIB",
      destination: "10.2.0.0/26",
      gateway: "10.0.0.2",
      interface: "eth0",
      learnedFrom: { sourceType: "NodeMesh", peerIP: "10.0.0.2" },
    },
  ]);
  expect(Object.keys(nodeReport(context, ["BGP"]))).toEqual(["bgp"]);
});
