import { expect, test } from "bun:test";
import { join } from "node:path";
import { clusterWith, node, pod } from "../../scheduler/testing.ts";
import { parseConfig } from "../model/component-config.ts";
import { loadPlugins } from "./scheduler-plugins.ts";
import { schedulerConfig } from "./upstream.ts";

const example = (file: string) => join(import.meta.dirname, "../../../examples/scheduler", file);

test("the example plugin picks the cheapest node within a pod's budget", async () => {
  const configuration = await parseConfig(example("config.yaml"), schedulerConfig);
  const plugins = await loadPlugins([example("prices.ts")]);
  const at = (name: string, price?: string) =>
    node(name, price ? { labels: { "example.com/price": price } } : {});
  await using c = await clusterWith(
    { configuration, plugins },
    at("gold", "9"),
    at("silver"),
    at("tin", "2"),
  );
  const cheapPod = (name: string, limit: string) => {
    const made = pod(name, { spec: { schedulerName: "thrifty" } });
    return {
      ...made,
      metadata: { ...made.metadata, annotations: { "example.com/most-to-pay": limit } },
    };
  };
  await c.create(cheapPod("web", "6"));
  expect(await c.bound("web")).toBe("tin");
  await c.create(cheapPod("poor", "1"));
  expect((await c.refused("poor")).message).toStartWith(
    "0/3 nodes are available: 3 node(s) were too expensive.",
  );
});

test("a module without a plugin is rejected with its name", async () => {
  await expect(loadPlugins([import.meta.filename])).rejects.toThrow(
    "scheduler-plugins.test.ts: its default export must be a plugin",
  );
  await expect(loadPlugins(["/nowhere.ts"])).rejects.toThrow(
    "--plugin /nowhere.ts: Cannot find module",
  );
});
