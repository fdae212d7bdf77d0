// The pod features of Kubernetes 1.36 and 1.37 with real containers.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as certificatesV1 from "../api/gen/certificates/v1.ts";
import { timestamp } from "../api/rules/time.ts";
import {
  clusterTrustBundles,
  podCertificateRequests,
  pods,
  serviceAccounts,
} from "../client/resources.ts";
import { container, IMAGE, TestNode, type TestRuntime } from "../kubelet/testing/node.ts";
import { issueCertificate } from "../platform/crypto/certificate.ts";
import { cgroups } from "../platform/linux/cgroup.ts";
import { startEmbedded } from "./embedded-runtime.ts";
import { containers, lacks } from "./needs.ts";
import { eventually, until } from "./until.ts";

const NAMESPACE = "default";
const DAY = 86_400_000;
const certificate = (commonName: string) =>
  issueCertificate({
    commonName,
    isCa: true,
    notBefore: new Date(),
    notAfter: new Date(Date.now() + DAY),
  }).cert;

describe.skipIf(lacks(...containers))("as Kubernetes 1.37", () => {
  let runtime: TestRuntime;
  let node: TestNode;
  beforeAll(async () => {
    runtime = await startEmbedded();
    node = await TestNode.start(runtime, { kubernetesVersion: "1.37", cpuCFSQuotaPeriod: 50 });
  });
  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
    await runtime?.[Symbol.asyncDispose]();
  });

  const logged = (name: string, text: string) =>
    until(`${name} logs ${text}`, async () => (await node.logs(name)).includes(text), {
      details: () => node.logs(name),
    });

  test("a pod starts when its certificate is issued, and sees changes of its trust bundle", async () => {
    const [leaf, first, second] = ["leaf", "first", "second"].map(certificate) as [
      string,
      string,
      string,
    ];
    await node.api.create(
      { ...serviceAccounts, namespace: NAMESPACE },
      { metadata: { name: "default" } },
    );
    await node.api.create(clusterTrustBundles, {
      metadata: { name: "roots" },
      spec: { trustBundle: first },
    });
    const sources = [
      {
        podCertificate: {
          signerName: "example.com/signer",
          keyType: "ED25519",
          credentialBundlePath: "bundle.pem",
        },
      },
      { clusterTrustBundle: { name: "roots", path: "roots.pem" } },
    ];
    await node.run(
      "identified",
      "while cat /tls/bundle.pem /tls/roots.pem; do sleep 1; done",
      { volumeMounts: [{ name: "tls", mountPath: "/tls" }], securityContext: { runAsUser: 1000 } },
      { volumes: [{ name: "tls", projected: { sources } }] },
    );
    const request = await until("the request", async () =>
      (await node.api.list<certificatesV1.PodCertificateRequest>(podCertificateRequests)).items.at(
        0,
      ),
    );
    await eventually(async () =>
      expect((await node.pod("identified")).status?.phase).toBe("Pending"),
    );
    const later = timestamp(Date.now() + DAY);
    const status = {
      conditions: [{ type: "Issued", status: "True" }],
      certificateChain: leaf,
      beginRefreshAt: later,
      notAfter: later,
    };
    await node.api.update(
      {
        ...podCertificateRequests,
        namespace: NAMESPACE,
        name: request.metadata.name!,
        subresource: "status",
      },
      { ...request, status },
    );
    await node.waitForReady("identified");
    await logged("identified", `-----END PRIVATE KEY-----\n${leaf}${first}`);
    await node.api.patch({ ...clusterTrustBundles, name: "roots" }, "merge", {
      spec: { trustBundle: second },
    });
    await logged("identified", leaf + second);
    expect((await node.api.list(podCertificateRequests)).items).toHaveLength(1);
  });

  test("a restart rule runs the init container again, with the same volumes", async () => {
    const volumeMounts = [{ name: "work", mountPath: "/work" }];
    await node.run(
      "restarting",
      '[ "$(wc -l </work/runs)" = 2 ] || exit 42',
      {
        volumeMounts,
        restartPolicy: "Never",
        restartPolicyRules: [
          { action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } },
        ],
      },
      {
        restartPolicy: "Never",
        volumes: [{ name: "work", emptyDir: {} }],
        initContainers: [
          {
            name: "init",
            image: IMAGE,
            imagePullPolicy: "IfNotPresent",
            command: ["sh", "-c", "echo >>/work/runs"],
            volumeMounts,
          },
        ],
      },
    );
    const pod = await node.waitForCompletion("restarting");
    expect([
      pod.status?.phase,
      container(pod).restartCount,
      container(pod, "init").restartCount,
    ]).toEqual(["Succeeded", 1, 1]);
  });

  test("a container without a limit follows the pod's resize, within the node's quota period", async () => {
    const quota =
      cgroups().version === 2
        ? "cut -d' ' -f1 /sys/fs/cgroup/cpu.max"
        : "cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us";
    const resources = (cpu: string) => ({ requests: { cpu: "100m" }, limits: { cpu } });
    await node.run(
      "resized",
      `while ${quota}; do sleep 1; done`,
      {},
      { resources: resources("500m") },
    );
    await node.waitForReady("resized");
    await logged("resized", "25000");
    await node.api.patch({ ...pods, namespace: NAMESPACE, name: "resized" }, "merge", {
      spec: { resources: resources("800m") },
    });
    await logged("resized", "40000");
    const pod = await node.until(
      "resized",
      "reports its new limit",
      ({ status }) => status?.resources?.limits?.cpu === "800m",
    );
    expect(container(pod).restartCount).toBe(0);
  });
});
