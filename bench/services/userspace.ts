// The userspace mode beside the nftables mode and HAProxy: a pod uses a Service with one endpoint.
import { type Figure, rowsBesidePeers, type Samples } from "../lines.ts";
import { findPeer } from "../peers.ts";
import type { BenchOptions, Row } from "../report.ts";
import { HAPROXY_ADDRESS, startHaproxy } from "./haproxy.ts";
import { Machine, ours, userspace } from "./machine.ts";

const client = new URL("client.ts", import.meta.url).pathname;
const PORT = 8080;
const SECONDS = 1;
const AIM = "as HAProxy";

interface Proxy {
  title: string;
  /** "IP:PORT". */
  target: string;
  start(): Promise<AsyncDisposable>;
}

async function measureRequests({ node }: Machine, target: string): Promise<Figure[]> {
  const rate = async (time: number): Promise<number> =>
    JSON.parse(await node.in(1, process.execPath, client, String(time), target))[0];
  // This also warms up the proxy.
  while ((await rate(0.5)) === 0) await Bun.sleep(50);
  const connections = await rate(SECONDS);
  const h2load = ["h2load", "--h1", "-c", "16", "-D", String(SECONDS), `http://${target}/`];
  const requests = Number(/([\d.]+) req\/s/.exec(await node.in(1, ...h2load))?.[1]);
  return [
    [connections, "connections", "1/s", AIM],
    [requests, "requests on 16 open connections", "1/s", AIM],
  ];
}

async function measureStreams({ node }: Machine, target: string): Promise<Figure[]> {
  const [ip = "", port = ""] = target.split(":");
  const figures: Figure[] = [];
  for (const streams of [1, 4]) {
    const server = Bun.spawn([...node.prefix(0), "iperf3", "-s1", `-p${PORT}`, "--forceflush"]);
    await server.stdout.getReader().read();
    const options = ["-c", ip, "-p", port, "-t", String(SECONDS), "-P", String(streams), "-J"];
    const { end, error } = JSON.parse(await node.in(1, "iperf3", ...options));
    // With -J, iperf3 exits with 0 also after a failure.
    if (error) throw new Error(`iperf3 to ${target}: ${error}`);
    await server.exited;
    const rate = end.sum_received.bits_per_second / 1e9;
    figures.push([rate, `throughput of ${streams} TCP streams`, "Gbit/s", AIM]);
  }
  return figures;
}

export async function relay({ quick }: BenchOptions): Promise<Row[]> {
  await using machine = await Machine.make(2);
  const { node } = machine;
  await machine.fill(0, 1, () => [node.podIP(0)]);
  const target = `${machine.addressOf(0)}:80`;
  const proxies: Proxy[] = [
    { title: "userspace", target, start: () => machine.proxy(userspace) },
    { title: "nftables mode", target, start: () => machine.proxy(ours) },
  ];
  const haproxy = findPeer("haproxy", "-v");
  if (haproxy) {
    const start = async (): Promise<AsyncDisposable> => {
      await using running = new AsyncDisposableStack();
      // Its masquerade rule turns on conntrack, which both relays must pay for.
      running.use(await machine.proxy(userspace));
      running.use(await startHaproxy(machine, haproxy.path, `${node.podIP(0)}:${PORT}`));
      return running.move();
    };
    proxies.push({ title: haproxy.title, target: HAPROXY_ADDRESS, start });
  }
  const samples = proxies.map(({ title }): Samples => ({ title, figures: [] }));
  for (let round = 0; round < (quick ? 1 : 5); round++)
    for (const [i, proxy] of proxies.entries()) {
      await using _running = await proxy.start();
      const server = await node.start(
        0,
        `Bun.serve({ port: ${PORT}, fetch: () => new Response("ok") });`,
      );
      samples[i]!.figures.push(...(await measureRequests(machine, proxy.target)));
      server.kill();
      await server.exited;
      samples[i]!.figures.push(...(await measureStreams(machine, proxy.target)));
    }
  return rowsBesidePeers("services", samples[0]!, samples.slice(1));
}
