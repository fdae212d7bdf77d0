// Checks that traffic finds another path when hosts and links fail silently.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../testing/needs.ts";
import { calico, documents, type Host, Lab, node, until } from "./testing.ts";

/** A service that two hosts offer. */
const SERVICE = "10.99.0.1";

// Three hosts. The first two are reflectors. The last two serve the service, and the first is its
// client.
describe.skipIf(lacks("root", "ip", "nsenter", "birdc", "ping"))(
  "hosts joined by BGP and watched by BFD",
  () => {
    let lab: Lab;
    let client: Host;
    let servers: readonly Host[];
    beforeAll(async () => {
      lab = await Lab.make(3);
      const [first, ...others] = lab.hosts;
      [client, servers] = [first!, others];
      for (const host of lab.hosts)
        await host.run("ip", "address", "add", `10.${host.n}.0.1/32`, "dev", "lo");
      for (const host of servers)
        await host.run("ip", "address", "add", `${SERVICE}/32`, "dev", "lo");
      const reflector = { "projectcalico.org/RouteReflectorClusterID": "1.0.0.1" };
      const resources = documents(
        ...lab.hosts.map((host) =>
          host.n < 3
            ? node(
                host,
                [`10.${host.n}.0.0/24`, ...(host.n === 2 ? ["10.99.0.0/24"] : [])],
                reflector,
                { rr: "yes" },
              )
            : node(host, [`10.${host.n}.0.0/24`, "10.99.0.0/24"]),
        ),
        calico("BGPConfiguration", "default", { nodeToNodeMeshEnabled: false }),
        calico("BGPPeer", "reflectors", {
          nodeSelector: "all()",
          peerSelector: "has(rr)",
          failureDetectionMode: "BFDIfDirectlyConnected",
        }),
      );
      for (const host of lab.hosts) host.kubun(resources);
    });
    afterAll(() => lab?.[Symbol.asyncDispose]());

    const nextHops = () => client.run("ip", "route", "show", "10.99.0.0/24");
    const listsAllServers = (text: string) => servers.every((host) => text.includes(host.address));

    test("reach a service after a host or reflector fails, use both paths when it returns, and never loop packets", async () => {
      await until("both ways", nextHops, listsAllServers);
      await until(
        "BFD",
        () => client.birdc("show bfd sessions"),
        (t) => (t.match(/ Up /g) ?? []).length === 4,
      );
      const ping = await client.ping(SERVICE);
      for (const host of servers) {
        await lab.link(`link set h${host.n} down`);
        await until(`no way by n${host.n}`, nextHops, (t) => !t.includes(host.address));
        // BGP alone would take its hold time, which is 90 s.
        await until(
          `BFD to end the session with n${host.n}`,
          () => client.birdc("show protocols"),
          (t) => t.includes("BFD session down"),
        );
        const before = await ping.replies();
        await until("answers of the other one", ping.replies, (n) => n > before);
        await lab.link(`link set h${host.n} up`);
        await until(`a way by n${host.n}`, nextHops, listsAllServers);
      }
      expect(await ping.sawTtlExceeded()).toBe(false);
    });
  },
);
