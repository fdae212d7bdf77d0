// A namespace with a sample of what controllers, the scheduler and the kubelet do, and its expected
// result with any implementation.
import { expect } from "bun:test";
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { certificateRequest } from "../../../src/testing/certificates.ts";
import { until } from "./cluster.ts";
import type { ComponentCluster } from "./components.ts";

const idle = ["-e", "process.on('SIGTERM', () => process.exit(0)); setInterval(() => {}, 1000)"];

const pod = (args: string[], more: object = {}) => ({
  runtimeClassName: "bun",
  terminationGracePeriodSeconds: 5,
  containers: [{ name: "c", image: "kubun.dev/bun", args }],
  ...more,
});

const set = (name: string, args: string[]) => ({
  selector: { matchLabels: { app: name } },
  template: { metadata: { labels: { app: name } }, spec: pod(args) },
});

const objects = [
  {
    apiVersion: "v1",
    kind: "ResourceQuota",
    metadata: { name: "quota" },
    spec: { hard: { pods: "20", secrets: "5" } },
  },
  {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "web" },
    spec: { replicas: 2, ...set("web", idle) },
  },
  {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name: "job" },
    spec: {
      completions: 2,
      parallelism: 2,
      template: { spec: pod(["-e", "console.log(1)"], { restartPolicy: "Never" }) },
    },
  },
  {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "db" },
    spec: { serviceName: "db", replicas: 2, ...set("db", idle) },
  },
  // Go writes these characters in another way than JavaScript, and controllers compare what is
  // stored.
  {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name: "every" },
    spec: set("every", [...idle, "a && b < c > d"]),
  },
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "db" },
    spec: { clusterIP: "None", selector: { app: "db" }, ports: [{ port: 80 }] },
  },
  {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: { name: "db" },
    spec: { minAvailable: 1, selector: { matchLabels: { app: "db" } } },
  },
  {
    apiVersion: "v1",
    kind: "Secret",
    type: "kubernetes.io/service-account-token",
    metadata: { name: "token", annotations: { "kubernetes.io/service-account.name": "default" } },
  },
];

/** Runs all of it in a namespace of its own, and throws where something does not come. */
export async function runMix(cluster: ComponentCluster, namespace: string): Promise<void> {
  const kubectl = (...args: string[]) => cluster.kubectl(["-n", namespace, ...args]);
  const value = async (what: string, path: string) =>
    (await kubectl("get", what, "-o", `jsonpath={${path}}`)).trim();
  const comes = (what: string, path: string, wanted: string) =>
    until(`${path} of ${what} to be ${wanted}`, async () => (await value(what, path)) === wanted);
  const request = {
    apiVersion: "certificates.k8s.io/v1",
    kind: "CertificateSigningRequest",
    metadata: { name: namespace },
    spec: {
      request: await certificateRequest("CN=joe, O=people"),
      signerName: "kubernetes.io/kube-apiserver-client",
      usages: ["client auth"],
    },
  };
  await cluster.kubectl(["create", "namespace", namespace]);
  await until("the account of pods", () => kubectl("get", "serviceaccount", "default"));
  const file = join(cluster.dir, `${namespace}.json`);
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: "v1", kind: "List", items: [...objects, request] }),
  );
  await kubectl("apply", "-f", file);
  await kubectl("certificate", "approve", namespace);

  await Promise.all([
    comes("deployment/web", ".status.availableReplicas", "2"),
    comes("job/job", ".status.succeeded", "2"),
    comes("statefulset/db", ".status.readyReplicas", "2"),
    comes("daemonset/every", ".status.numberReady", "1"),
    comes("poddisruptionbudget/db", ".status.disruptionsAllowed", "1"),
  ]);
  // The Job's pods have ended, and count no more.
  await comes("resourcequota/quota", ".status.used.pods", "5");
  const slices = () =>
    kubectl(
      "get",
      "endpointslices",
      "-l",
      "kubernetes.io/service-name=db",
      "-o",
      "jsonpath={.items[*].endpoints[*].addresses[0]}",
    );
  await until(
    "both addresses of the headless Service",
    async () => (await slices()).trim().split(" ").length === 2,
  );
  await until("the token", () => value("secret/token", ".data.token"));
  const certificate = await until("the certificate", () =>
    value(`csr/${namespace}`, ".status.certificate"),
  );
  expect(new X509Certificate(Buffer.from(certificate, "base64")).subject).toContain("CN=joe");
  // A controller that takes its own template for another one replaces the pods for ever.
  expect(await value("daemonset/every", ".status.collisionCount")).toBe("");
  expect(
    (await kubectl("get", "controllerrevisions", "-l", "app=every", "-o", "name"))
      .trim()
      .split("\n"),
  ).toHaveLength(1);

  await kubectl("delete", "statefulset", "db", "--cascade=foreground", "--timeout=100s");
  expect(await kubectl("get", "pods", "-l", "app=db", "-o", "name")).toBe("");
  await cluster.kubectl(["delete", "csr", namespace]);
  await cluster.kubectl(["delete", "namespace", namespace, "--timeout=100s"]);
}
