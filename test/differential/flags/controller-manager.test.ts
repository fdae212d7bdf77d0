// The effects of kube-controller-manager's flags, on both sides.
//
// @long
// @peers upstream
// @reads src/components/controller-manager/ src/controllers/framework/settings.ts

import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { unusedManagerFlags } from "../../../src/components/controller-manager/upstream.ts";
import { issueCertificate } from "../../../src/platform/crypto/certificate.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { certificateRequest, testPki } from "../../../src/testing/certificates.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import { comparedVersion } from "../setup.ts";
import {
  codeOf,
  commandOf,
  IGNORED_FLAG,
  needsOf,
  type Side,
  sides,
  silentFlagsOf,
  Workspace,
} from "./programs.ts";

setDefaultTimeout(3 * DEADLINE);

const CORE = "/api/v1/namespaces/default";
const SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const CSRS = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const MERGE = "application/merge-patch+json";

const managerOf = (side: Side, api: TestApiServer, port: number): string[] => [
  ...commandOf(side, "kube-controller-manager"),
  ...[`--kubeconfig=${api.kubeconfig}`, "--leader-elect=false"],
  ...(side === "kubun" ? [`--kubernetes-version=${comparedVersion}`] : []),
  ...["--bind-address=127.0.0.1", `--secure-port=${port}`],
];

async function startManager(
  side: Side,
  stack: AsyncDisposableStack,
  flags: string[],
  prepare?: (api: TestApiServer) => Promise<void>,
): Promise<TestApiServer> {
  const api = stack.use(
    await startApiServer({
      kubernetesVersion: comparedVersion,
      disabledAdmission: ["ServiceAccount"],
    }),
  );
  await prepare?.(api);
  const port = freePort();
  await stack
    .use(new Workspace())
    .start([...managerOf(side, api, port), ...flags], `https://127.0.0.1:${port}/healthz`);
  return api;
}

const addNode = (api: TestApiServer, name: string, ready: string) =>
  api.call("POST", "/api/v1/nodes", {
    metadata: { name },
    status: { conditions: [{ type: "Ready", status: ready, lastHeartbeatTime: new Date() }] },
  });

async function addPod(api: TestApiServer, app: string, n: number): Promise<void> {
  const spec = { nodeName: "n", containers: [{ name: "a", image: "a" }] };
  await api.call("POST", `${CORE}/pods`, {
    metadata: { name: `${app}-${n}`, labels: { app } },
    spec,
  });
  const status = {
    podIP: `10.9.0.${n}`,
    podIPs: [{ ip: `10.9.0.${n}` }],
    conditions: [{ type: "Ready", status: "True" }],
  };
  await api.call("PATCH", `${CORE}/pods/${app}-${n}/status`, { status }, MERGE);
}

const addService = (api: TestApiServer, name: string, app?: string) =>
  api.call("POST", `${CORE}/services`, {
    metadata: { name },
    spec: { selector: app && { app }, ports: [{ port: 80 }] },
  });

async function sliceSizes(api: TestApiServer, service: string): Promise<number[]> {
  const { body } = await api.call(
    "GET",
    `${SLICES}?labelSelector=kubernetes.io/service-name=${service}`,
  );
  return body.items.map((slice: { endpoints?: unknown[] }) => slice.endpoints?.length ?? 0).sort();
}

async function addressCount(api: TestApiServer, service: string): Promise<number> {
  const { body } = await api.call("GET", `${CORE}/endpoints/${service}`);
  return body.subsets[0].addresses.length;
}

async function addApprovedRequest(api: TestApiServer, name: string): Promise<void> {
  const spec = {
    request: await certificateRequest(`CN=${name}`),
    signerName: "kubernetes.io/kube-apiserver-client",
    usages: ["client auth"],
  };
  await api.call("POST", CSRS, { metadata: { name }, spec });
  const status = { conditions: [{ type: "Approved", status: "True" }] };
  await api.call("PATCH", `${CSRS}/${name}/approval`, { status }, MERGE);
}

/** Makes each write of a signed certificate wait for the webhook at `url`. */
async function holdSignatures(api: TestApiServer, url: string, ca: string): Promise<void> {
  const rule = {
    apiGroups: ["certificates.k8s.io"],
    apiVersions: ["v1"],
    operations: ["UPDATE"],
    resources: ["certificatesigningrequests/status"],
  };
  const webhook = {
    name: "hold.a.test",
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    timeoutSeconds: 30,
    clientConfig: { url, caBundle: btoa(ca) },
    rules: [rule],
  };
  await api.call("POST", "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", {
    metadata: { name: "hold" },
    webhooks: [webhook],
  });
}

for (const side of sides)
  describe.skipIf(lacks(...needsOf(side, "kube-controller-manager")))(side, () => {
    const stack = new AsyncDisposableStack();
    let api: TestApiServer;
    beforeAll(async () => {
      api = await startManager(
        side,
        stack,
        [
          "--controllers=nodeipam,endpointslice,endpoint,endpointslicemirroring,garbagecollector,persistentvolume-binder",
          ...["--allocate-node-cidrs", "--cluster-cidr=172.16.0.0/12,fc00:2222::/112"],
          ...["--node-cidr-mask-size-ipv4=26", "--node-cidr-mask-size-ipv6=120"],
          "--max-endpoints-per-slice=2",
          ...["endpoint", "endpointslice", "mirroring-endpointslice"].map(
            (kind) => `--${kind}-updates-batch-period=1h`,
          ),
          ...["--enable-garbage-collector=false", "--enable-dynamic-provisioning=false"],
          ...["--cloud-provider=external", "--external-cloud-volume-plugin=openstack"],
        ],
        async (early) => {
          await addNode(early, "n", "True");
          for (const n of [1, 2, 3]) await addPod(early, "web", n);
          await addService(early, "web", "web");
          const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: "gone", uid: "1" }];
          await early.call("POST", `${CORE}/configmaps`, {
            metadata: { name: "orphan", ownerReferences },
          });
        },
      );
    });
    afterAll(() => stack.disposeAsync());

    test("--node-cidr-mask-size-ipv4 and -ipv6 give each node its share", async () => {
      await addNode(api, "second", "True");
      await eventually(async () => {
        const { body } = await api.call("GET", "/api/v1/nodes");
        expect(
          body.items.flatMap((node: { spec: { podCIDRs: string[] } }) => node.spec.podCIDRs).sort(),
        ).toEqual(["172.16.0.0/26", "172.16.0.64/26", "fc00:2222::/120", "fc00:2222::100/120"]);
      });
    });

    test("--max-endpoints-per-slice splits slices, and the batch periods hold changes of pods back", async () => {
      await eventually(async () => expect(await sliceSizes(api, "web")).toEqual([1, 2]));
      await eventually(async () => expect(await addressCount(api, "web")).toBe(3));
      const countsOf = async (service: string): Promise<number[]> => [
        await addressCount(api, service),
        (await sliceSizes(api, service)).reduce((sum, size) => sum + size, 0),
      ];
      // The controller's own slices cause one more sync, which may still take in a new pod.
      for (let pods = 4; pods < 8; pods++) {
        await addPod(api, "web", pods);
        // A new Service is synced at once, which shows that the controllers have seen the pod.
        await eventually(async () => {
          const name = `probe-${Date.now()}`;
          await addService(api, name, "web");
          await eventually(async () => expect(await countsOf(name)).not.toContain(0));
          expect(await countsOf(name)).toEqual([pods, pods]);
        });
        const [addresses, endpoints] = await countsOf("web");
        expect(addresses).toBe(3);
        if (endpoints! < pods) return;
      }
      throw new Error("each pod reached the EndpointSlices at once");
    });

    test("--mirroring-endpointslice-updates-batch-period delays the repair of a mirrored slice", async () => {
      const subsetsOf = (...ips: string[]) => [
        { addresses: ips.map((ip) => ({ ip })), ports: [{ port: 80 }] },
      ];
      const mirror = async (name: string): Promise<void> => {
        await api.call("POST", `${CORE}/endpoints`, {
          metadata: { name },
          subsets: subsetsOf("10.8.0.1"),
        });
        await addService(api, name);
        await eventually(async () => expect(await sliceSizes(api, name)).toEqual([1]));
      };
      await mirror("manual");
      // The Endpoints and the Service each cause a sync, which must be over.
      await mirror("settled");
      await api.call("DELETE", `${SLICES}?labelSelector=kubernetes.io/service-name=manual`);
      await mirror("later");
      expect(await sliceSizes(api, "manual")).toEqual([]);
    });

    test("--enable-dynamic-provisioning=false binds existing volumes only", async () => {
      await api.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
        metadata: { name: "c" },
        provisioner: "a.test/b",
      });
      const common = { storageClassName: "c", accessModes: ["ReadWriteOnce"] };
      await api.call("POST", "/api/v1/persistentvolumes", {
        metadata: { name: "v" },
        spec: { ...common, capacity: { storage: "1Gi" }, hostPath: { path: "/v" } },
      });
      const claims = `${CORE}/persistentvolumeclaims`;
      for (const [name, storage] of [
        ["large", "9Gi"],
        ["small", "1Gi"],
      ])
        await api.call("POST", claims, {
          metadata: { name },
          spec: { ...common, resources: { requests: { storage } } },
        });
      await eventually(async () =>
        expect((await api.call("GET", `${claims}/small`)).body.status.phase).toBe("Bound"),
      );
      expect((await api.call("GET", `${claims}/large`)).body.metadata.annotations).toBeUndefined();
    });

    test("--enable-garbage-collector=false has left the dependent of a missing owner", async () => {
      expect((await api.call("GET", `${CORE}/configmaps/orphan`)).code).toBe(200);
    });

    test("with the silent values, nodes get equal pod CIDRs, and there are no profiles", async () => {
      await using own = new AsyncDisposableStack();
      const cluster = own.use(await startApiServer({ kubernetesVersion: comparedVersion }));
      for (const name of ["a", "b"]) await addNode(cluster, name, "True");
      const port = freePort();
      const manager = await own
        .use(new Workspace())
        .start(
          [
            ...managerOf(side, cluster, port),
            ...(await silentFlagsOf(side, "kube-controller-manager", unusedManagerFlags)),
            ...["--controllers=nodeipam", "--allocate-node-cidrs", "--cluster-cidr=10.8.0.0/16"],
            "--authorization-always-allow-paths=/*",
          ],
          `https://127.0.0.1:${port}/healthz`,
        );
      await eventually(async () => {
        const { items } = (await cluster.call("GET", "/api/v1/nodes")).body;
        const cidrs = items.map((node: { spec: { podCIDR: string } }) => node.spec.podCIDR);
        expect(cidrs.sort()).toEqual(["10.8.0.0/24", "10.8.1.0/24"]);
      });
      expect(await codeOf(`https://127.0.0.1:${port}/debug/pprof/`)).toBe(404);
      expect(manager.log()).not.toMatch(IGNORED_FLAG);
    });

    test("--resource-quota-sync-period releases the quota of a pod that is stuck terminating", async () => {
      await using own = new AsyncDisposableStack();
      const flags = ["--controllers=resourcequota", "--resource-quota-sync-period=500ms"];
      const cluster = await startManager(side, own, flags, (early) => addPod(early, "stuck", 1));
      await cluster.call("POST", `${CORE}/resourcequotas`, {
        metadata: { name: "q" },
        spec: { hard: { pods: "5" } },
      });
      const used = async (): Promise<string> =>
        (await cluster.call("GET", `${CORE}/resourcequotas/q`)).body.status.used.pods;
      await eventually(async () => expect(await used()).toBe("1"));
      // The end of a grace period causes no event, and the default period exceeds the deadline.
      await cluster.call("DELETE", `${CORE}/pods/stuck-1?gracePeriodSeconds=3`);
      await eventually(async () => expect(await used()).toBe("0"));
    });

    test("--horizontal-pod-autoscaler-sync-period sets how often a scale is corrected", async () => {
      await using own = new AsyncDisposableStack();
      const cluster = await startManager(side, own, [
        "--controllers=horizontalpodautoscaling",
        "--horizontal-pod-autoscaler-sync-period=200ms",
      ]);
      const deployments = "/apis/apps/v1/namespaces/default/deployments";
      const labels = { app: "web" };
      const template = { metadata: { labels }, spec: { containers: [{ name: "a", image: "a" }] } };
      await cluster.call("POST", deployments, {
        metadata: { name: "web" },
        spec: { replicas: 5, selector: { matchLabels: labels }, template },
      });
      const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "web" };
      await cluster.call(
        "POST",
        "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers",
        {
          metadata: { name: "web" },
          spec: { scaleTargetRef, maxReplicas: 2 },
        },
      );
      // At the default of 15s, ten corrections exceed the deadline.
      let corrections = 0;
      await eventually(async () => {
        if ((await cluster.call("GET", `${deployments}/web`)).body.spec.replicas === 2) {
          corrections++;
          await cluster.call("PATCH", `${deployments}/web`, { spec: { replicas: 5 } }, MERGE);
        }
        expect(corrections).toBe(10);
      });
    });

    // Three of four nodes have failed. By default that stops all evictions in a small cluster.
    test.each([
      "--unhealthy-zone-threshold=0.8 --node-eviction-rate=100",
      "--large-cluster-size-threshold=3 --secondary-node-eviction-rate=100 --node-eviction-rate=0",
    ])("with %s, a mostly failed zone still evicts", async (flags) => {
      await using own = new AsyncDisposableStack();
      const zone = await startManager(
        side,
        own,
        [
          "--controllers=nodelifecycle",
          "--node-monitor-period=200ms",
          "--node-monitor-grace-period=1h",
          ...flags.split(" "),
        ],
        async (early) => {
          for (const name of ["a", "b", "c", "d"])
            await addNode(early, name, name === "a" ? "True" : "False");
        },
      );
      await eventually(async () => {
        const { body } = await zone.call("GET", "/api/v1/nodes");
        expect(
          JSON.stringify(body.items.map((node: { spec: object }) => node.spec)).match(/NoExecute/g),
        ).toHaveLength(3);
      });
    });
  });

// The default is 5.
test.each([2, 7])(
  "--concurrent-certificate-syncs=%d, which 1.34 lacks, signs that many requests at a time",
  async (workers) => {
    await using stack = new AsyncDisposableStack();
    const pki = testPki();
    const release = Promise.withResolvers<void>();
    let inFlight = 0;
    let peak = 0;
    const webhook = stack.use(
      Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        idleTimeout: 0,
        tls: pki.issue("webhook"),
        async fetch(request) {
          const review = (await request.json()) as { request: { uid: string } };
          peak = Math.max(peak, ++inFlight);
          await release.promise;
          inFlight--;
          return Response.json({ ...review, response: { uid: review.request.uid, allowed: true } });
        },
      }),
    );
    stack.defer(release.resolve);
    const now = Date.now();
    const validity = { notBefore: new Date(now - 60_000), notAfter: new Date(now + 7.2e6) };
    const ca = issueCertificate({ commonName: "ca", isCa: true, ...validity });
    const [cert, key] = stack.use(new Workspace()).pair("ca", ca);
    const flags = [
      ...["--controllers=csrsigning", `--concurrent-certificate-syncs=${workers}`],
      ...[`--cluster-signing-cert-file=${cert}`, `--cluster-signing-key-file=${key}`],
    ];
    const api = await startManager("kubun", stack, flags, async (early) => {
      await holdSignatures(early, webhook.url.href, pki.ca);
      for (let n = 0; n < 9; n++) await addApprovedRequest(early, `r${n}`);
    });
    const signed = async (): Promise<number> =>
      JSON.stringify((await api.call("GET", CSRS)).body).split('"certificate":').length - 1;
    await eventually(() => expect(peak).toBeGreaterThanOrEqual(workers));
    expect(await signed()).toBe(0);
    release.resolve();
    await eventually(async () => expect(await signed()).toBe(9));
    expect(peak).toBe(workers);
  },
);
