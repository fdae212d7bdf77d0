// @integration
import { expect, test } from "bun:test";
import { endpointSlices, services } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { DnsServer } from "./mod.ts";
import { FakeUpstream, service, slice } from "./testing.ts";

async function serve(stack: AsyncDisposableStack): Promise<string> {
  const api = new MemoryApi();
  const ports = [{ name: "sql", port: 5432, protocol: "TCP" as const }];
  for (const [name, clusterIP, length] of [
    ["web", "10.96.0.10", 1],
    ["db", "None", 2],
    ["big", "None", 60],
  ] as const) {
    const backends = Array.from({ length }, (_, i) => ({ ip: `10.244.${length}.${i}` }));
    await api.create({ ...services, namespace: "default" }, service(name, { clusterIP, ports }));
    await api.create({ ...endpointSlices, namespace: "default" }, slice(name, backends, ports));
  }
  const upstream = await FakeUpstream.start();
  stack.defer(() => upstream.stop());
  const server = new DnsServer({
    transport: api,
    domain: "cluster.local",
    listen: [{ host: "127.0.0.1", port: 0 }],
    upstreams: [{ host: "127.0.0.1", port: upstream.port }],
  });
  stack.defer(() => server.stop());
  await server.start();
  return new URL(server.address).port;
}

test.skipIf(lacks("dig"))(
  "the server is understood by dig: EDNS, cookies, TCP, 0x20 and several questions on one connection",
  async () => {
    await using stack = new AsyncDisposableStack();
    const port = await serve(stack);
    const run = async (...args: string[]) => {
      const child = Bun.spawn(["dig", "@127.0.0.1", "-p", port, "+tries=1", "+time=20", ...args], {
        stdout: "pipe",
      });
      return (await new Response(child.stdout).text()).trim();
    };
    expect(await run("+short", "web.default.svc.cluster.local")).toBe("10.96.0.10");
    expect(await run("+short", "+tcp", "-x", "10.96.0.10")).toBe("web.default.svc.cluster.local.");
    expect((await run("+short", "big.default.svc.cluster.local")).split("\n").length).toBe(60);
    const full = await run("+dnssec", "SRV", "_sql._tcp.db.default.svc.cluster.local");
    expect(full).toContain("flags: qr aa rd ra; QUERY: 1, ANSWER: 2, AUTHORITY: 0, ADDITIONAL: 3");
    expect(full).not.toMatch(/WARNING(?!: .local is reserved)/);
    expect(
      await run(
        "+keepopen",
        "+tcp",
        "+short",
        "web.default.svc.cluster.local",
        "dns-version.cluster.local",
        "TXT",
      ),
    ).toBe('10.96.0.10\n"1.1.0"');
    expect(await run("+edns=1", "+noednsneg", "web.default.svc.cluster.local")).toContain(
      "status: BADVERS",
    );
  },
);
