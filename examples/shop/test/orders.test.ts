// For vitest, import the same names from "vitest".
import { afterAll, beforeAll, expect, test } from "bun:test";
import { execFile } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { Cluster } from "kubun";

let cluster: Cluster;
let url: string;

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  await cluster.buildImage(".", "shop:1");
  const kubeconfig = await cluster.kubeconfig();
  await promisify(execFile)("helm", ["install", "shop", "chart", "--kubeconfig", kubeconfig]);
  await cluster.waitFor("apps/v1/Deployment", "api", "Available", { timeout: 120_000 });
  url = await cluster.ingressUrl("shop");
}, 300_000);

afterAll(async () => {
  await using stopped = cluster;
  // Says which workloads do not serve, and why.
  const causes = await stopped?.explain();
  if (causes) console.error(causes);
}, 60_000);

test("the worker ships an order", async () => {
  const orders = async () => (await fetch(`${url}/orders`)).json();
  expect((await fetch(`${url}/orders`, { method: "POST", body: "tea" })).status).toBe(201);
  for (let i = 0; i < 100 && (await orders())[0].state === "new"; i++) await setTimeout(100);
  expect(await orders()).toEqual([{ item: "tea", state: "shipped" }]);
}, 30_000);
