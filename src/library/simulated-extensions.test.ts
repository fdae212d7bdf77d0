// APIServices and webhooks whose pods are Ready, but only simulated.
//
// @integration
import { expect, test } from "bun:test";
import { Cluster, createApp } from "./web.ts";

const service = { namespace: "addon", name: "addon" };
const namespace = (name: string) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } });

async function installAddon(cluster: Cluster): Promise<void> {
  const labels = { app: "addon" };
  await cluster.apply(namespace("addon"));
  await cluster.waitFor("v1/ServiceAccount", "default", () => true, { namespace: "addon" });
  await cluster.in("v1/Pod", "addon").create({
    metadata: { name: "addon", labels },
    spec: { containers: [{ name: "addon", image: "addon:1" }] },
  });
  await cluster.in("v1/Service", "addon").create({
    metadata: service,
    spec: { selector: labels, ports: [{ port: 443 }] },
  });
  for (const group of ["metrics.k8s.io", "custom.metrics.k8s.io"]) {
    const name = `v1beta1.${group}`;
    await cluster.in("apiregistration.k8s.io/v1/APIService").create({
      metadata: { name },
      spec: { service, group, version: "v1beta1", groupPriorityMinimum: 100, versionPriority: 100 },
    });
    await cluster.waitFor(
      "apiregistration.k8s.io/v1/APIService",
      name,
      ({ status }) => status?.conditions?.[0]?.reason === "SimulatedEndpoints",
    );
  }
}

async function deleteNamespace(cluster: Cluster, name: string): Promise<void> {
  await cluster.in("v1/Namespace").delete(name);
  await cluster.clock.advance(60_000);
  await cluster.waitForDeletion("v1/Namespace", name);
}

test("an APIService blocks neither the deletion of a namespace nor the built-in metrics", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  await installAddon(cluster);
  const app = createApp(cluster, { token: false });
  const metrics = await app.request("/apis/metrics.k8s.io/v1beta1/nodes");
  expect((await metrics.json()).items).toHaveLength(1);
  await cluster.apply(namespace("other"));
  await deleteNamespace(cluster, "other");
  await deleteNamespace(cluster, "addon");
});

/** Registers a webhook in simulated pods. Returns a request that it must admit. */
async function installWebhook(cluster: Cluster): Promise<() => Response | Promise<Response>> {
  await installAddon(cluster);
  await cluster.in("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration").create({
    metadata: { name: "addon" },
    webhooks: [
      {
        name: "addon.example.com",
        clientConfig: { service },
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
        rules: [
          {
            operations: ["*"],
            apiGroups: ["*"],
            apiVersions: ["*"],
            resources: ["namespaces", "configmaps"],
          },
        ],
      },
    ],
  });
  return () =>
    createApp(cluster, { token: false }).request("/api/v1/namespaces", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(namespace("other")),
    });
}

test("a webhook in simulated pods fails as its failurePolicy says, and the error names the way out", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const create = await installWebhook(cluster);
  expect((await (await create()).json()).message).toMatch(
    /failed calling webhook "addon.example.com".*kubectl annotate node simulated-0 /,
  );
});

test("with skipSimulatedWebhooks, it is skipped with a warning, until the cluster has a real node", async () => {
  await using cluster = await Cluster.start({
    nodes: 1,
    simulated: true,
    skipSimulatedWebhooks: true,
  });
  const create = await installWebhook(cluster);
  expect((await create()).headers.get("warning")).toContain(
    "skipped, because its pods are simulated",
  );
  await deleteNamespace(cluster, "other");
  await cluster.in("v1/Node").create({ metadata: { name: "real" } });
  expect((await (await create()).json()).message).toContain("failed calling webhook");
});
