// Run it with: bun test ./examples/website-operator/websites.test.ts
import { expect, test } from "bun:test";
import { Cluster, operate } from "kubun";
import { manifests } from "./manifests.ts";
import { websiteOperator, websites } from "./websites.ts";

test("a Website becomes ready, with only the permissions of the manifests", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  void operate(await cluster.install(manifests), websiteOperator);

  await cluster.apply(await Bun.file(new URL("website.yaml", import.meta.url)).text());
  const { status } = await cluster.waitFor(websites, "home", "Ready");
  expect(status?.readyReplicas).toBe(2);
});
