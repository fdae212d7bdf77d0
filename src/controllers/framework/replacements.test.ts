import { expect, test } from "bun:test";
import { pods, replicaSets, resource } from "../../client/resources.ts";
import { Cluster, fakeKubelet } from "../testing.ts";

const labels = { app: "a" };
const template = { metadata: { labels }, spec: { containers: [{ name: "c" }] } };
const failPods = fakeKubelet(() => "Failed");

test.each([1, 10])(
  "%d replicas that keep failing are replaced at once, and then at upstream's request rate",
  async (replicas) => {
    const cluster = new Cluster(["replicaset"]);
    await using resources = new AsyncDisposableStack();
    resources.defer(() => cluster.stop());
    await cluster.start();
    await resource(cluster.api, replicaSets, "default").create({
      metadata: { name: "a" },
      spec: { replicas, selector: { matchLabels: labels }, template },
    });
    /** Fails pods until no more are created, and returns the number of all. */
    const created = async (): Promise<number> => {
      do {
        await failPods(cluster);
        await cluster.runMacrotasks(10);
        cluster.clock.advance(0);
        await cluster.runMacrotasks(10);
      } while (cluster.list(pods).some(({ status }) => status?.phase !== "Failed"));
      return cluster.list(pods).length;
    };
    const burst = 30 + 4 * replicas;
    expect(await created()).toBeWithin(burst, burst + replicas);
    cluster.clock.advance(1000);
    expect(await created()).toBeWithin(burst + 20, burst + 20 + replicas);
  },
);
