import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../testing/needs.ts";
import { calico, documents, type Host, Lab, node, until } from "./testing.ts";

const podOf = (host: Host) => `10.${host.n}.0.1`;

describe.skipIf(lacks("root", "ip", "nsenter", "birdc", "ping"))(
  "nodes whose pods reach each other by BGP alone",
  () => {
    let lab: Lab;
    let hosts: readonly Host[];
    beforeAll(async () => {
      lab = await Lab.make(4);
      hosts = lab.hosts;
      for (const host of hosts)
        await host.run("ip", "address", "add", `${podOf(host)}/32`, "dev", "lo");
    });
    afterAll(() => lab?.[Symbol.asyncDispose]());

    /** The first two nodes are reflectors. */
    const resources = (reflectors: boolean, mesh: boolean) => {
      const chosen = (host: Host) => reflectors && host.n <= 2;
      return documents(
        ...hosts.map((h) =>
          node(
            h,
            [`10.${h.n}.0.0/24`],
            chosen(h) ? { "projectcalico.org/RouteReflectorClusterID": "1.0.0.1" } : {},
            chosen(h) ? { rr: "yes" } : {},
          ),
        ),
        calico("BGPConfiguration", "default", {
          nodeToNodeMeshEnabled: mesh,
          nodeMeshMaxRestartTime: "5s",
        }),
        calico("BGPPeer", "reflectors", {
          nodeSelector: "all()",
          peerSelector: "has(rr)",
          maxRestartTime: "5s",
        }),
      );
    };
    const writeConfig = (text: string) => hosts.map((h) => h.write("calico.yaml", text));
    const routesOf = (host: Host) => host.run("ip", "route", "show", "proto", "108");
    const hasAll = (text: string) => (text.match(/ via /g) ?? []).length === hosts.length - 1;
    const peersOf = async (host: Host) => {
      const lines = (await host.birdc("show protocols"))
        .split("\n")
        .filter((l) => l.includes("_10_9_0_"));
      return lines
        .map(
          (l) =>
            `${l.split(" ")[0]!.replace(/_10_9_0_/, " ")}${l.includes("Established") ? "" : " down"}`,
        )
        .sort()
        .join(", ");
    };

    test("form a mesh, and then have two reflectors, without a lost packet", async () => {
      for (const host of hosts) host.kubun(resources(false, true));
      for (const host of hosts) await until(`routes of n${host.n}`, () => routesOf(host), hasAll);
      const [, , third, fourth] = hosts as [Host, Host, Host, Host];
      expect(await peersOf(third)).toBe("Mesh 1, Mesh 2, Mesh 4");
      const pings = await Promise.all([
        third.ping(podOf(fourth)),
        hosts[0]!.ping(podOf(fourth)),
        fourth.ping(podOf(hosts[1]!)),
      ]);
      writeConfig(resources(true, true));
      await until(
        "reflectors beside the mesh",
        () => peersOf(third),
        (p) => p === "Mesh 4, Node 1, Node 2",
      );
      await until("reflectors with all routes", () => routesOf(hosts[0]!), hasAll);
      // A mesh session can end without loss only once both nodes also have each other's routes from
      // a reflector.
      for (const [host, other] of [
        [third, fourth],
        [fourth, third],
      ] as const)
        await until(
          `a reflected route on n${host.n}`,
          () => host.birdc(`show route 10.${other.n}.0.0/24`),
          (text) => text.includes("[Node_"),
        );
      writeConfig(resources(true, false));
      await until(
        "reflectors alone",
        () => peersOf(third),
        (p) => p === "Node 1, Node 2",
      );
      for (const host of hosts) await until(`routes of n${host.n}`, () => routesOf(host), hasAll);
      expect(await Promise.all(pings.map((p) => p.stopAndCountLost()))).toEqual([0, 0, 0]);
    });

    test("survive the loss of a reflector, and withdraw the routes of a dead node", async () => {
      const [first, , third, fourth] = hosts as [Host, Host, Host, Host];
      const ping = await third.ping(podOf(fourth));
      await first.kill("kubun");
      await until(
        "one reflector left",
        () => peersOf(third),
        (p) => p === "Node 1 down, Node 2",
      );
      // The dead node's own routes expire after the restart time, and those that it reflected stay.
      await until(
        "no way to the dead one",
        () => routesOf(third),
        (t) => !t.includes("10.1.0.0") && t.includes("10.4.0.0"),
      );
      expect(await ping.stopAndCountLost()).toBe(0);
    });
  },
);
