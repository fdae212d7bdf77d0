// The typed client over gRPC-Web beside the same client over REST, on one API server, and the
// client's size in a page.
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { Client } from "../src/client/mod.ts";
import { installWebPackage } from "../src/testing/web-package.ts";
import { ours, Server } from "./api/servers.ts";
import { Lines } from "./lines.ts";
import { type Benchmark, runGroups } from "./report.ts";
import { scratchDirectory } from "./tasks/task.ts";

const WRITERS = 16;
const WATCHES = 30;
const LISTED = 5000;
const LISTS = 5;
const AIM = "0.8 times REST";
const data = { text: "x".repeat(1000) };

const PAGE = `import { connect } from "kubun/client";
connect({ baseUrl: location.origin }).in("v1/Pod").informer().on({ add: console.log });`;

async function perSecond(count: number, work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return (count * 1000) / (performance.now() - startedAt);
}

/** Each writer patches a ConfigMap of its own. */
async function write(client: Client, count: number): Promise<void> {
  const configMaps = client.in("v1/ConfigMap", "default");
  let left = count;
  const writer = async (_: unknown, i: number): Promise<void> => {
    while (left-- > 0) await configMaps.patch(`map-${i}`, { data: { id: crypto.randomUUID() } });
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
}

async function eventsPerSecond(client: Client, writer: Client, writes: number): Promise<number> {
  const configMaps = client.in("v1/ConfigMap", "default");
  const { resourceVersion } = (await configMaps.list()).metadata;
  const read = async (opened: () => void): Promise<void> => {
    let count = 0;
    for await (const _ of configMaps.watch({ resourceVersion, opened }))
      if (++count === writes) return;
    throw new Error(`a watch ended after ${count} of ${writes} events`);
  };
  const readers: Promise<void>[] = [];
  for (let i = 0; i < WATCHES; i++) await new Promise<void>((opened) => readers.push(read(opened)));
  return perSecond(writes * WATCHES, () => Promise.all([write(writer, writes), ...readers]));
}

const rates: Benchmark = async ({ quick }) => {
  await using server = await Server.make(ours, `0-${availableParallelism() - 1}`);
  await server.up();
  const kubeconfig = server.writeKubeconfig();
  using rest = await Client.connect("bench", { kubeconfig });
  using web = await Client.connect("bench", { kubeconfig, protocol: "grpc-web" });
  for (let i = 0; i < WRITERS; i++)
    await rest.apply("v1/ConfigMap", { metadata: { name: `map-${i}` }, data });

  const lines = new Lines("grpc-web");
  const writes = quick ? 4000 : 12_000;
  // Round 0 warms up the JIT.
  for (let round = 0; round <= (quick ? 3 : 7); round++)
    for (const client of round % 2 ? [rest, web] : [web, rest]) {
      const patches = await perSecond(writes, () => write(client, writes));
      const events = await eventsPerSecond(client, rest, writes / 4);
      if (round === 0) continue;
      lines.add(client === web, patches, `patches, ${WRITERS} at once`, "1/s", AIM);
      lines.add(client === web, events, `events of ${WATCHES} watches`, "1/s", AIM);
    }
  for (let i = 0; i < (quick ? LISTED / 10 : LISTED); i++)
    await rest.apply("v1/ConfigMap", {
      metadata: { name: `map-${i}`, namespace: "kube-public" },
      data,
    });
  for (let round = 0; round <= (quick ? 3 : 7); round++)
    for (const client of [rest, web]) {
      const lists = await perSecond(LISTS, async () => {
        for (let i = 0; i < LISTS; i++) await client.in("v1/ConfigMap", "kube-public").list();
      });
      if (round > 0) lines.add(client === web, lists, "lists", "1/s", AIM);
    }
  return lines.rows("REST");
};

const size: Benchmark = async () => {
  await using parts = new AsyncDisposableStack();
  const project = scratchDirectory(parts);
  await installWebPackage(project);
  const entrypoint = join(project, "page.js");
  writeFileSync(entrypoint, PAGE);
  const { outputs } = await Bun.build({ entrypoints: [entrypoint], minify: true });
  const { length } = Bun.gzipSync(await outputs[0]!.arrayBuffer());
  const lines = new Lines("grpc-web");
  lines.add(true, length / 1000, "a page with an informer, gzip", "kB", "below 40 kB", false);
  return lines.rows(null);
};

const benchmark: Benchmark = (options) => runGroups({ rates, size }, options);

export default benchmark;
