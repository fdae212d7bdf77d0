// @integration
import { expect, test } from "bun:test";
import { Cluster } from "./mod.ts";

const HOUR = 3_600_000;
const pod = (name: string) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec: { containers: [{ name, image: "web" }] },
});

test("a clone has the source's objects, nodes, version and time, its own CA, and outlives it", async () => {
  await using source = await Cluster.start({
    nodes: 1,
    simulated: true,
    kubernetesVersion: "1.36",
  });
  await source.apply(pod("first"));
  const { metadata } = await source.waitFor("v1/Pod", "first", "Ready");
  await source.clock.advance(60_000);
  const time = source.clock.now();
  await using clone = await Cluster.start({ from: source });
  expect(clone.clock.now()).toBeWithin(time, time + HOUR);
  const ca = async (cluster: Cluster) =>
    (await cluster.waitFor("v1/ConfigMap", "kube-root-ca.crt", () => true)).data;
  expect(await ca(clone)).not.toEqual(await ca(source));
  await clone.apply(pod("second"));
  expect((await source.in("v1/Pod").list()).items).toHaveLength(1);
  await source.stop();
  await expect(source.clone()).rejects.toThrow("stopped");
  await clone.waitFor("v1/Pod", "second", "Ready");
  expect((await clone.in("v1/Pod", "default").get("first")).metadata.uid).toBe(metadata.uid!);
  expect(await clone.client.transport.raw("/version")).toMatchObject({ minor: "36" });
});

test("from rejects an invalid source, and other options beside it", async () => {
  await expect(Cluster.start({ from: "./nothing" })).rejects.toThrow(
    "from must be the name or the data directory",
  );
  await expect(Cluster.start({ from: "dev", podCidr: "10.1.0.0/16" })).rejects.toThrow(
    "podCidr can't be used with from",
  );
});
