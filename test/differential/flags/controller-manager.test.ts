// The effects of kube-controller-manager's flags, on both sides.
//
// @long
// @peers upstream
// @reads src/components/controller-manager/ src/controllers/framework/settings.ts
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import { commandOf, needsOf, type Side, sides, Workspace } from "./programs.ts";

setDefaultTimeout(3 * DEADLINE);

const CORE = "/api/v1/namespaces/default";
const SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const MERGE = "application/merge-patch+json";

async function startManager(
  side: Side,
  stack: AsyncDisposableStack,
  flags: string[],
  prepare?: (api: TestApiServer) => Promise<void>,
): Promise<TestApiServer> {
  const api = stack.use(
    await startApiServer({ kubernetesVersion: "1.34", disabledAdmission: ["ServiceAccount"] }),
  );
  await prepare?.(api);
  const port = freePort();
  await stack
    .use(new Workspace())
    .start(
      [
        ...commandOf(side, "kube-controller-manager"),
        ...[`--kubeconfig=${api.kubeconfig}`, "--leader-elect=false"],
        ...(side === "kubun" ? ["--kubernetes-version=1.34"] : []),
        ...["--bind-address=127.0.0.1", `--secure-port=${port}`, ...flags],
      ],
      `https://127.0.0.1:${port}/healthz`,
    );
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
      await addPod(api, "web", 4);
      // A new Service is synced at once, which shows that the controllers have seen the pod.
      await eventually(async () => {
        const name = `probe-${Date.now()}`;
        await addService(api, name, "web");
        await eventually(async () => expect(await addressCount(api, name)).toBeGreaterThan(0));
        await eventually(async () => expect(await sliceSizes(api, name)).toHaveLength(2));
        expect([await addressCount(api, name), await sliceSizes(api, name)]).toEqual([4, [2, 2]]);
      });
      expect([await addressCount(api, "web"), await sliceSizes(api, "web")]).toEqual([3, [1, 2]]);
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
