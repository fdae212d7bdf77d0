// Opens a storage of kubun/web that the latest release wrote.
//
// @peers releases
// @not-on-deno it starts no kubun program
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeObject } from "../../../src/api/object.ts";
import { Cluster, createApp } from "../../../src/library/web.ts";
import { MapStorage } from "../../../src/testing/map-storage.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { ok } from "../support/cluster.ts";
import { checkOutRelease, releaseInHistory } from "../support/release.ts";

const labels = { app: "web" };
const template = { metadata: { labels }, spec: { containers: [{ name: "web", image: "nginx" }] } };
const deployment = (replicas: number) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "web" },
  spec: { replicas, selector: { matchLabels: labels }, template },
});
const objects = [
  deployment(2),
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web" },
    spec: { selector: labels, ports: [{ port: 80 }] },
  },
  { apiVersion: "v1", kind: "Secret", metadata: { name: "web" }, stringData: { password: "kept" } },
];
const kinds = ["apps/v1/Deployment", "v1/Service", "v1/Secret", "v1/Pod"] as const;

interface Written {
  /** In base64. */
  records: [name: string, value: string][];
  lists: KubeObject[][];
  token: string;
  time: number;
}

/**
 * Runs in the release's checkout. It copies the records before it stops, as a closed tab leaves
 * them.
 */
const WRITER = `import { Cluster, createApp } from "./src/library/web.ts";
import { MapStorage } from "./src/testing/map-storage.ts";
const storage = new MapStorage();
await using cluster = await Cluster.start({ nodes: 2, simulated: true, storage });
await cluster.apply(${JSON.stringify(objects)});
await cluster.clock.advance(60_000);
const request = { method: "POST", headers: { "content-type": "application/json" }, body: '{"spec":{}}' };
const issued = await createApp(cluster, { token: false }).request("/api/v1/namespaces/default/serviceaccounts/default/token", request);
const lists = await Promise.all(${JSON.stringify(kinds)}.map(async (kind) => (await cluster.in(kind, "default").list()).items));
const records = [...storage.records].map(([name, value]) => [name, Buffer.from(value).toString("base64")]);
await Bun.write("written.json", JSON.stringify({ records, lists, token: (await issued.json()).status.token, time: cluster.clock.now() }));`;

for (const released of ["f5a6a5db", "e3175e433"])
  test.skipIf(lacks(await releaseInHistory(released)))(
    `a storage of ${released} keeps its objects, tokens and time, and its controllers continue`,
    async () => {
      await using release = await checkOutRelease(released);
      writeFileSync(join(release.dir, "writer.ts"), WRITER);
      await ok([release.program[0]!, "writer.ts"], { cwd: release.dir });
      const { records, lists, token, time } = JSON.parse(
        readFileSync(join(release.dir, "written.json"), "utf8"),
      ) as Written;
      expect(lists.at(-1)).toHaveLength(2);

      const storage = new MapStorage(
        new Map(records.map(([name, value]) => [name, Buffer.from(value, "base64")])),
      );
      await using cluster = await Cluster.start({ nodes: 2, simulated: true, storage });
      expect(cluster.clock.now()).toBeGreaterThanOrEqual(time);
      await cluster.clock.advance(60_000);
      const found: KubeObject[][] = await Promise.all(
        kinds.map(async (kind) => (await cluster.in(kind, "default").list()).items),
      );
      expect(found).toEqual(lists);
      const headers = { authorization: `Bearer ${token}` };
      expect(
        (await createApp(cluster, { token: "admin" }).request("/api", { headers })).status,
      ).toBe(200);

      await cluster.apply(deployment(3));
      await cluster.clock.advance(60_000);
      expect(
        (await cluster.in("apps/v1/Deployment", "default").get("web")).status?.readyReplicas,
      ).toBe(3);
    },
  );
