// An operator on the Java Operator SDK, which creates its dependents by an apply with a
// resourceVersion.
//
// @peers java-operator
// @long
// @reads src/apiserver/registry/
import { expect, test } from "bun:test";
import type { KubeObject } from "../../../src/api/object.ts";
import { Cluster } from "../../../src/library/cluster.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { javaOperator } from "../support/compiled-clients.ts";

const anything = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
const definition = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "sites.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "Site", plural: "sites" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: { openAPIV3Schema: anything },
      },
    ],
  },
};

const site = (replicas: number): KubeObject =>
  ({
    apiVersion: "example.com/v1",
    kind: "Site",
    metadata: { name: "shop", namespace: "default" },
    spec: { replicas },
  }) as KubeObject;

test.skipIf(lacks("mvn"))(
  "a Java operator creates, scales and restores its Deployment and Service",
  async () => {
    await using cluster = await Cluster.start({ nodes: 1, simulated: true });
    await cluster.apply(definition);
    await cluster.apply(site(2));
    const env = { ...process.env, KUBECONFIG: await cluster.kubeconfig() };
    await using _ = Bun.spawn([...javaOperator], { env, stdout: "inherit", stderr: "inherit" });
    const sites = cluster.in(
      { group: "example.com", version: "v1", resource: "sites", kind: "Site", namespaced: true },
      "default",
    );
    const services = cluster.in("v1/Service", "default");
    const untilReady = (readyReplicas: number): Promise<void> =>
      eventually(async () =>
        expect(await sites.get("shop")).toMatchObject({ status: { readyReplicas } }),
      );

    await untilReady(2);
    await cluster.apply(site(3));
    await untilReady(3);

    const deleted = await services.delete("shop");
    await eventually(async () =>
      expect((await services.get("shop")).metadata.uid).not.toBe(deleted.metadata.uid),
    );

    await sites.delete("shop");
    await eventually(async () =>
      expect((await cluster.in("v1/Pod", "default").list()).items).toEqual([]),
    );
  },
);
