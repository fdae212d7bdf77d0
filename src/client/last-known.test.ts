import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryApi } from "../testing/memory-api.ts";
import { until, untilTrue } from "../testing/until.ts";
import { Informer } from "./informer.ts";
import { withOfflineCache } from "./last-known.ts";
import { nodes, secrets } from "./resources.ts";
import { retryNow } from "./retry-now.ts";

let dir: string;
let api: MemoryApi;
let isDown: boolean;

/** Creates a transport with no state in memory, as a new process would. */
const connect = () => withOfflineCache(api, { dir, isApiServerDown: () => isDown });
const create = (name: string) => api.create(nodes, { metadata: { name } });

beforeEach(async () => {
  [dir, api, isDown] = [mkdtempSync(join(tmpdir(), "last-known-")), new MemoryApi(), false];
  await Promise.all(["listed", "deleted"].map(create));
  await using informer = new Informer(connect(), nodes);
  informer.start();
  await informer.synced;
  await api.delete({ ...nodes, name: "deleted" });
  await create("watched");
  await until("the event", () => informer.lister.get("watched"));
});
afterEach(() => rmSync(dir, { recursive: true }));

test("an informer starts from the last known objects, and lists again when the server is back", async () => {
  await api.delete({ ...nodes, name: "listed" });
  isDown = true;
  await using informer = new Informer(connect(), nodes);
  const names = (): string =>
    informer.lister
      .list()
      .map(({ metadata }) => metadata.name)
      .join();
  informer.start();
  await informer.synced;
  expect(names()).toBe("listed,watched");
  isDown = false;
  await untilTrue(() => {
    retryNow();
    return names() === "watched";
  });
});

test("a consistent list, another selection and a damaged file get no stale or empty answer", async () => {
  isDown = true;
  await expect(connect().list(nodes)).rejects.toThrow("unreachable");
  await expect(connect().list(nodes, { resourceVersion: "0", labelSelector: "a" })).rejects.toThrow(
    "unreachable",
  );
  writeFileSync(join(dir, readdirSync(dir)[0]!), "[{");
  await expect(connect().list(nodes, { resourceVersion: "0" })).rejects.toThrow("unreachable");
});

test("Secrets are not written to disk", async () => {
  const informer = new Informer(connect(), secrets);
  informer.start();
  await informer.synced;
  await api.create({ ...secrets, namespace: "default" }, { metadata: { name: "password" } });
  await untilTrue(() => informer.lister.size === 1);
  await informer.stop();
  expect(readdirSync(dir)).toEqual([expect.stringMatching(/^nodes-/)]);
});
