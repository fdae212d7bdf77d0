// The allocations of Services, and their repair.

import { until } from "../../../../src/testing/until.ts";
import { type Answer, type Caller, named, type Scenarios } from "./scenario.ts";

const ADDRESSES = "/apis/networking.k8s.io/v1/ipaddresses";
const ports = [{ port: 80 }];

const createService = (api: Caller, name: string, spec?: object, finalizers?: string[]) =>
  api.must("POST", `${api.core}/services`, {
    metadata: { name, finalizers },
    spec: { ports, ...spec },
  });

export const serviceScenarios: Scenarios = {
  async "the Endpoints of a deleted Service"(api) {
    const exists = async (name: string) =>
      (await api.send("GET", `${api.core}/endpoints/${name}`)).code;
    await createService(api, "plain");
    await createService(api, "held", {}, ["example.com/hold"]);
    await createService(api, "external", { type: "ExternalName", externalName: "example.com" });
    for (const name of ["plain", "held", "external"])
      await api.must("POST", `${api.core}/endpoints`, named(name));
    await api.must("DELETE", `${api.core}/services/plain?dryRun=All`);
    const seen = [await exists("plain")];
    await api.must("DELETE", `${api.core}/services`);
    seen.push(await exists("plain"), await exists("external"), await exists("held"));
    await api.must("PATCH", `${api.core}/services/held`, { metadata: { finalizers: null } });
    return [...seen, await exists("held")];
  },

  async "the repair of a deleted or changed IPAddress"(api) {
    const { spec } = await createService(api, "s");
    const address = `${ADDRESSES}/${spec.clusterIP}`;
    // Upstream looks at an address when its Service changes.
    let touches = 0;
    const untilRepaired = (): Promise<Answer["body"]> =>
      until(address, async () => {
        const metadata = { annotations: { touches: `${++touches}` } };
        await api.must("PATCH", `${api.core}/services/s`, { metadata });
        const { body } = await api.send("GET", address);
        return body.metadata.labels !== undefined && body;
      });
    await api.must("DELETE", address);
    await untilRepaired();
    await api.must("PATCH", address, { metadata: { labels: null } });
    // Upstream repairs by a deletion and a creation, and can do so again for a later touch.
    const repaired = await untilRepaired();
    const events = `${api.core}/events?fieldSelector=reason=ClusterIPNotAllocated`;
    await api.until(events, ({ body }) => body.items.length > 0);
    const [event] = (await api.must("GET", events)).items;
    const message = event.message.replace(spec.clusterIP, "IP");
    return [
      repaired.metadata.labels,
      repaired.spec,
      event.type,
      event.involvedObject.name,
      message,
    ];
  },

  async "node ports that collide within a Service"(api) {
    const create = async (name: string, spec: object): Promise<boolean> =>
      (await api.send("POST", `${api.core}/services`, named(name, { spec }))).code === 201;
    const local = { type: "LoadBalancer", externalTrafficPolicy: "Local" };
    const both = [
      { name: "a", port: 53, nodePort: 30012 },
      { name: "b", port: 53, protocol: "UDP" },
    ];
    const shared = await createService(api, "shared", { type: "NodePort", ports: both });
    return [
      await create("a", {
        ...local,
        ports: [{ port: 80, nodePort: 30010 }],
        healthCheckNodePort: 30010,
      }),
      await create("b", {
        ...local,
        ports: [{ port: 80, nodePort: 30010 }],
        healthCheckNodePort: 30011,
      }),
      await create("c", { type: "NodePort", ports: [{ port: 80, nodePort: 30011 }] }),
      shared.spec.ports.map(({ nodePort }: { nodePort: number }) => nodePort),
    ];
  },

  async "requested cluster IPs"(api) {
    const seen: string[] = [];
    for (const [i, clusterIP] of [
      "10.96.0.0",
      "10.96.255.255",
      "10.97.0.1",
      "10.96.0.1",
      "10.96.0.9",
    ].entries()) {
      const service = named(`s${i}`, { spec: { ports, clusterIP } });
      const { code, body } = await api.send("POST", `${api.core}/services`, service);
      // kubun adds the valid range.
      seen.push(`${code} ${body.message?.replace(/: the provided IP .*/, "")}`);
    }
    return seen;
  },
};
