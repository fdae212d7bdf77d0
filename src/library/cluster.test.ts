// Tests the library through its public API.
//
// @integration

import { describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { Cluster, collection, isForbidden, isNotFound, type KubeObject, type Stage } from "kubun";
import { certificateRequest } from "../testing/certificates.ts";
import { lacks } from "../testing/needs.ts";
import { eventually } from "../testing/until.ts";
import { web } from "./testing/manifests.ts";

test("componentstatuses report etcd, the controller manager and the scheduler", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  for (const name of ["etcd-0", "controller-manager", "scheduler"])
    expect((await cluster.in("v1/ComponentStatus").get(name)).conditions).toEqual([
      { type: "Healthy", status: "True", message: "ok" },
    ]);
});

test("many clusters run side by side, start quickly, and know nothing of each other", async () => {
  const clusters = await Promise.all(Array.from({ length: 5 }, () => Cluster.start()));
  await Promise.all(
    clusters.map((c, i) =>
      c.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: `c${i}` } }),
    ),
  );
  const names = await Promise.all(
    clusters.map(async (c) =>
      (
        await c
          .in("v1/ConfigMap", "default")
          .list({ fieldSelector: "metadata.name!=kube-root-ca.crt" })
      ).items.map((o) => o.metadata.name),
    ),
  );
  expect(names).toEqual(["c0", "c1", "c2", "c3", "c4"].map((name) => [name]));
  await Promise.all(clusters.map((c) => c.stop()));
});

test("a stopped cluster does not keep the process alive", async () => {
  const program = `import { Cluster } from "kubun"; { await using cluster = await Cluster.start({ nodes: 1, simulated: true }); } console.log("ended");`;
  const child = Bun.spawn([process.execPath, "-e", program], {
    cwd: import.meta.dirname,
    stderr: "pipe",
  });
  const [out, err, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  expect([out, err, code]).toEqual(["ended\n", "", 0]);
});

describe("apply", () => {
  test("takes several documents, lists, and objects of a kind that it defines itself", async () => {
    await using cluster = await Cluster.start();
    const marks = collection<KubeObject & { at: number }>(
      "example.com",
      "v1",
      "marks",
      "Mark",
      "Cluster",
    );
    const applied = await cluster.apply(`
      apiVersion: apiextensions.k8s.io/v1
      kind: CustomResourceDefinition
      metadata: {name: marks.example.com}
      spec:
        group: example.com
        scope: Cluster
        names: {plural: marks, kind: Mark}
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
      ---
      # Only a comment.
      ---
      apiVersion: example.com/v1
      kind: Mark
      metadata: {name: m}
      at: 7
      ---
      apiVersion: v1
      kind: List
      items:
        - {apiVersion: v1, kind: Namespace, metadata: {name: team}}
        - {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: team}}
    `);
    expect(applied.map((o) => `${o.kind} ${o.metadata.name}`)).toEqual([
      "CustomResourceDefinition marks.example.com",
      "Mark m",
      "Namespace team",
      "ConfigMap a",
    ]);
    expect((await cluster.in(marks).get("m")).at).toBe(7);
    await cluster.apply([{ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "b" } }], "team");
    expect((await cluster.in("v1/ConfigMap", "team").get("b")).metadata.namespace).toBe("team");
  });

  test("reports why a manifest is invalid", async () => {
    await using cluster = await Cluster.start();
    const wrong: [string | object, string][] = [
      ["kind: Pod", "a manifest has no apiVersion"],
      ["just text", "a manifest is not an object"],
      [{ apiVersion: "v1", kind: "Pod", metadata: {} }, "a Pod has no metadata.name"],
      [{ apiVersion: "v2", kind: "Pod", metadata: { name: "a" } }, 'no kind "Pod" in "v2"'],
      [{ apiVersion: "v1", kind: "Pot", metadata: { name: "a" } }, 'no kind "Pot" in "v1"'],
      [
        { apiVersion: "v1", kind: "Pod", metadata: { name: "a" }, spec: {} },
        "spec.containers: Required value",
      ],
    ];
    for (const [manifest, message] of wrong)
      await expect(cluster.apply(manifest)).rejects.toThrow(message);
  });
});

test("waitFor waits for a missing object, and reports its status on a timeout", async () => {
  await using cluster = await Cluster.start();
  const waiting = cluster.waitFor("v1/ConfigMap", "late", ({ data }) => data?.a === "1");
  await cluster.apply({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "late" },
    data: { a: "1" },
  });
  expect((await waiting).metadata.name).toBe("late");
  await cluster.apply(web(1));
  // The controller may need longer than the timeout to write the condition.
  await eventually(() =>
    expect(
      cluster.waitFor("apps/v1/Deployment", "web", "Available", { timeout: 200 }),
    ).rejects.toThrow(
      "waited 0.2 s for Deployment default/web, which does not meet the condition: Available=False",
    ),
  );
  await expect(cluster.waitFor("v1/Pod", "none", "Ready", { timeout: 1 })).rejects.toThrow(
    "Pod default/none, which does not exist",
  );
});

test("advancing the clock runs a CronJob, and evicts the pods of an unresponsive node", async () => {
  await using cluster = await Cluster.start({ nodes: 2, simulated: true });
  await cluster.apply(web(2));
  await cluster.apply(`
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: hourly}
    spec:
      schedule: "0 * * * *"
      jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
  `);
  await cluster.waitFor("apps/v1/Deployment", "web", "Available");
  await cluster.clock.advance(3_600_000);
  const created = await cluster.waitFor(
    "batch/v1/CronJob",
    "hourly",
    ({ status }) => status?.lastSuccessfulTime !== undefined,
  );
  expect(created.status?.active ?? []).toEqual([]);

  await cluster.stopNode("simulated-1");
  await cluster.clock.advance(600_000);
  await cluster.waitFor(
    "v1/Node",
    "simulated-1",
    ({ status }) =>
      status?.conditions?.some((c) => c.type === "Ready" && c.status === "Unknown") === true,
  );
  await cluster.waitFor("apps/v1/Deployment", "web", ({ status }) => status?.readyReplicas === 2);
  await cluster.startNode("simulated-1");
  await cluster.waitFor("v1/Node", "simulated-1", "Ready");
  await expect(cluster.stopNode("simulated-9")).rejects.toThrow('nodes "simulated-9" not found');
});

test("pods follow the given stages", async () => {
  const stage: Stage = {
    apiVersion: "kwok.x-k8s.io/v1alpha1",
    kind: "Stage",
    metadata: { name: "fails" },
    spec: {
      resourceRef: { apiGroup: "v1", kind: "Pod" },
      selector: {
        matchExpressions: [{ key: ".status.phase", operator: "In", values: ["Pending"] }],
      },
      next: { statusTemplate: "phase: Failed" },
    },
  };
  await using cluster = await Cluster.start({ nodes: 1, simulated: true, stages: [stage] });
  await cluster.apply({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "p" },
    spec: { containers: [{ name: "c", image: "i" }] },
  });
  await cluster.waitFor("v1/Pod", "p", ({ status }) => status?.phase === "Failed");
});

test("clients have their users' RBAC permissions, and injected faults fail requests", async () => {
  await using cluster = await Cluster.start();
  const jane = cluster.clientOf("jane");
  const refusal = await jane.transport
    .list({ group: "", version: "v1", resource: "pods" })
    .catch((e) => e);
  expect(isForbidden(refusal)).toBe(true);
  {
    using _ = cluster.inject(({ verb, target }) =>
      verb === "get" && target.resource === "pods" ? new Error("connection reset") : undefined,
    );
    await expect(cluster.in("v1/Pod", "default").get("p")).rejects.toThrow("connection reset");
    expect((await cluster.in("v1/Pod").list()).items).toEqual([]);
  }
  expect(
    isNotFound(
      await cluster
        .in("v1/Pod", "default")
        .get("p")
        .catch((e) => e),
    ),
  ).toBe(true);
});

test.skipIf(lacks("kubectl"))(
  "other programs connect with a kubeconfig, which is deleted with the cluster",
  async () => {
    const cluster = await Cluster.start();
    const path = await cluster.kubeconfig();
    const kubectl = async (...args: string[]) => {
      const child = Bun.spawn(["kubectl", "--kubeconfig", path, ...args], {
        stdout: "pipe",
        stderr: "pipe",
      });
      const [out, err] = await Promise.all([
        new Response(child.stdout).text(),
        new Response(child.stderr).text(),
      ]);
      return out + err;
    };
    expect(await kubectl("create", "configmap", "a", "--from-literal=b=c")).toBe(
      "configmap/a created\n",
    );
    expect((await cluster.waitFor("v1/ConfigMap", "a", () => true)).data).toEqual({ b: "c" });
    await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "team" } });
    expect(await kubectl("get", "namespace", "team", "-o", "name")).toBe("namespace/team\n");
    await cluster.stop();
    expect(existsSync(path)).toBe(false);
  },
);

test("invalid options are rejected", async () => {
  await expect(Cluster.start({ nodes: 1, strict: false })).rejects.toThrow("simulated: true");
  await expect(Cluster.start({ nodes: 1, registry: true } as object)).rejects.toThrow("in `args`");
  await expect(Cluster.start({ args: ["--registry"] })).rejects.toThrow("requires real nodes");
  await expect(Cluster.start({ stages: [] })).rejects.toThrow("how many");
  await expect(Cluster.start({ nodes: -1, simulated: true })).rejects.toThrow(
    "a non-negative integer",
  );
});

test("the calls for real pods are refused with simulated ones", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const calls = [
    () => cluster.buildImage(".", "app:1"),
    () => cluster.loadImage("app:1"),
    () => cluster.importImage("app.tar"),
    () => cluster.ingressUrl("app"),
    () => cluster.serviceUrl("app"),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow("needs real pods");
});

test("explain names what does not serve, despite injected faults, and is empty once all does", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const containers = [{ name: "a", image: "a", envFrom: [{ secretRef: { name: "db" } }] }];
  await cluster.in("v1/Pod").create({ metadata: { name: "web" }, spec: { containers } });
  await cluster.faults.add({ type: "error", verbs: ["list"], resources: ["events"] });
  await cluster.waitFor("v1/Pod", "web", "Ready=False");
  expect(await cluster.explain()).toMatch(/Pod default\/web.*secret "db" not found/s);
  await cluster.in("v1/Secret").create({ metadata: { name: "db" } });
  await cluster.waitFor("v1/Pod", "web", "Ready");
  expect(await cluster.explain()).toBe("");
});

test("as with `up`, a cluster has the root CA, signed certificates, NodeRestriction and component settings", async () => {
  await using cluster = await Cluster.start({
    featureGates: { StorageVersionMigrator: true },
    apiServerArgs: ["enable-admission-plugins=AlwaysPullImages"],
    schedulerConfig: { profiles: [{ schedulerName: "other" }] },
    nodes: 1,
    simulated: true,
  });
  const { data } = await cluster.waitFor("v1/ConfigMap", "kube-root-ca.crt", () => true, {
    namespace: "default",
  });
  const ca = new X509Certificate(data!["ca.crt"]!);
  expect(await Bun.file(await cluster.kubeconfig()).text()).toContain(btoa(data!["ca.crt"]!));

  const requests = {
    group: "certificates.k8s.io",
    version: "v1",
    resource: "certificatesigningrequests",
    name: "jane",
  };
  const spec = {
    request: await certificateRequest("CN=jane"),
    signerName: "kubernetes.io/kube-apiserver-client",
    usages: ["client auth"],
  };
  await cluster.apply({
    apiVersion: "certificates.k8s.io/v1",
    kind: "CertificateSigningRequest",
    metadata: { name: "jane" },
    spec,
  });
  const approval = { status: { conditions: [{ type: "Approved", status: "True" }] } };
  await cluster.client.transport.patch({ ...requests, subresource: "approval" }, "merge", approval);
  const { status } = await cluster.waitFor(
    "certificates.k8s.io/v1/CertificateSigningRequest",
    "jane",
    (csr) => Boolean(csr.status?.certificate),
  );
  expect(new X509Certificate(atob(status!.certificate!)).verify(ca.publicKey)).toBe(true);

  const node = { group: "", version: "v1", resource: "nodes", name: "simulated-0" };
  const { transport } = cluster.clientOf("system:node:simulated-0", "system:nodes");
  await expect(
    transport.patch(node, "merge", {
      metadata: { labels: { "node-restriction.kubernetes.io/a": "b" } },
    }),
  ).rejects.toThrow("not allowed");

  const pod = { schedulerName: "other", containers: [{ name: "a", image: "a:1" }] };
  await cluster.apply({ apiVersion: "v1", kind: "Pod", metadata: { name: "a" }, spec: pod });
  expect((await cluster.waitFor("v1/Pod", "a", "Ready")).spec.containers[0]!.imagePullPolicy).toBe(
    "Always",
  );
  expect(
    await cluster.client.transport.raw("/apis/storagemigration.k8s.io/v1beta1"),
  ).toHaveProperty("resources");
});

test("a setting that is not valid fails the start", async () => {
  await expect(Cluster.start({ apiServerArgs: ["secure-port=1"] })).rejects.toThrow(
    "--secure-port=1 is not supported",
  );
  await expect(Cluster.start({ featureGates: { Nothing: true } })).rejects.toThrow("Nothing");
  await expect(
    Cluster.start({ kubernetesVersion: "1.36", featureGates: { GenericWorkload: true } }),
  ).rejects.toThrow("PodGroups need Kubernetes 1.37");
});
