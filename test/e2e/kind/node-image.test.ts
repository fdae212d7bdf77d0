// The node image, built from this checkout, under the real kind and a real Docker.
//
// @needs network
// @peers docker debian-root
// @slow-peers nodejs upstream
// @not-on-deno the image has the executable
// @long
// @reads Dockerfile release/node/ src/kind/ src/cmd/processes/kubelet-service.ts
// @reads src/cmd/tools/kubeadm.ts src/cmd/tools/kubeadm/
import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { exhaustive, isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { run } from "../support/cluster.ts";
import { buildNodeImage, DockerHost, NODE_IMAGE } from "../support/docker-host.ts";
import { kubeadmSettings, testKubeadmNode } from "../support/kubeadm-node.ts";
import { checkCrictl, checkKubeadm } from "../support/node-programs.ts";
import { root } from "../support/tools.ts";
import { tuningAssignments } from "../support/tuning.ts";

const BUILD_TIMEOUT = 1_200_000;
const CREATE = `kind create cluster --image ${NODE_IMAGE} --config -`;
const GREETING = /^Hello from hello-/;
const START_REGISTRY = `echo "{ version: 0.1, storage: { inmemory: {} }, http: { addr: ':5000' } }" >~/registry.yaml
  docker-registry serve ~/registry.yaml >/dev/null 2>&1 &`;
/**
 * Sends a node's pulls from localhost:5000 to that registry, on the address of the test's machine.
 */
const REGISTRY_MIRROR =
  '[plugins."io.containerd.grpc.v1.cri".registry.mirrors."localhost:5000"]\nendpoint = ["http://198.51.100.2:5000"]';

const IMPORT_BOX = `mkdir -p ~/box/bin; cp "$(command -v busybox)" ~/box/bin; chroot ~/box /bin/busybox --list | grep -vx busybox | xargs -I@ ln -sf busybox ~/box/bin/@
  tar -C ~/box -c . | docker import - box:1`;

/** Prints the path of a file with which systemd passes the runner's tuning to a node's services. */
const WRITE_TUNING = `printf '[Manager]\\nDefaultEnvironment=${tuningAssignments.join(" ")}\\n' >~/tuning.conf
  echo ~/tuning.conf`;

/**
 * For IPv6, kind writes a ";" after a port, which its own HAProxy accepts and Debian's rejects.
 * kind reloads with SIGHUP.
 */
const RUN_HAPROXY = `copy() { tr -d ';' </usr/local/etc/haproxy/haproxy.cfg >/run/haproxy.cfg; }
  copy; haproxy -W -db -n 1000 -f /run/haproxy.cfg &
  trap 'copy; kill -USR2 $!' HUP
  while kill -0 $!; do wait; done`;

/** Stands in for the load balancer's image, under the name that kind 0.27 looks for. */
const BUILD_HAPROXY = `docker build --network host -t kindest/haproxy:v20230606-42a2262b - <<'END'
FROM localhost/debian
RUN apt-get update && apt-get install -y --no-install-recommends haproxy procps
RUN mkdir -p /usr/local/etc/haproxy && printf 'frontend none\\n bind :6443\\n' >/usr/local/etc/haproxy/haproxy.cfg
ENTRYPOINT ${JSON.stringify(["sh", "-c", RUN_HAPROXY])}
END`;

const config = (fields: object): string =>
  JSON.stringify({ kind: "Cluster", apiVersion: "kind.x-k8s.io/v1alpha4", ...fields });
const roles = (...names: string[]): object[] => names.map((role) => ({ role }));

// Podman builds with Buildah, which once took the name of the last stage for that of an image.
test.skipIf(lacks("root", "buildah"))(
  "Buildah starts at the Dockerfile's first stage",
  async () => {
    using undo = new DisposableStack();
    const dir = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-buildah-")), (path) =>
      rmSync(path, { recursive: true, force: true }),
    );
    const storage = [`--root=${dir}/root`, `--runroot=${dir}/run`, "--storage-driver=vfs"];
    const bases = [
      "--build-arg=BUILD_BASE=localhost/build-base",
      "--build-arg=BASE=localhost/base",
    ];
    const { stderr } = await run(["buildah", ...storage, "build", "--pull-never", ...bases, root]);
    expect(stderr).toContain("localhost/build-base: image not known");
  },
);

describe.skipIf(lacks("root", "containerd", "runc", "mmdebstrap", "busybox", "docker-registry"))(
  "the node image",
  () => {
    const undo = new AsyncDisposableStack();
    let host: DockerHost;

    beforeAll(async () => {
      const dir = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-docker-")), (path) =>
        rmSync(path, { recursive: true, force: true }),
      );
      await buildNodeImage(dir, isExhaustive ? { compiles: true, script: BUILD_HAPROXY } : {});
      host = undo.use(await DockerHost.boot(dir));
      await host.sh(IMPORT_BOX);
    }, BUILD_TIMEOUT);
    afterAll(() => undo.disposeAsync());

    const get = (object: string, path: string): Promise<string> =>
      host.sh(`kubectl get ${object} -o jsonpath='${path}'`);
    const addressOf = (node: string, field = "IPAddress"): Promise<string> =>
      host.sh(`docker inspect -f '{{.NetworkSettings.Networks.kind.${field}}}' ${node}`);
    const details = async (): Promise<string> =>
      (
        await host.run(
          "kubectl get nodes,pods,events -o wide || true; for n in $(kind get nodes); do docker exec $n journalctl -u kubun -n 20 || true; done",
        )
      ).stdout;
    const expectOutput = (script: string, pattern: RegExp | string): Promise<void> =>
      eventually(async () => expect(await host.sh(script)).toMatch(pattern), { details });

    async function expectGreetingAt(address: string): Promise<void> {
      const url = `http://${address}:$(kubectl get service hello -o jsonpath='{..nodePort}')`;
      await expectOutput(`curl -sS --max-time 5 "${url}"`, GREETING);
    }

    async function runBox(name: string, spec: object = {}, container: object = {}): Promise<void> {
      const containers = [
        { name: "box", image: "box:1", command: ["sleep", "9999"], ...container },
      ];
      const pod = {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name, labels: { name } },
        spec: { terminationGracePeriodSeconds: 0, containers, ...spec },
      };
      await host.sh("kubectl create -f -", JSON.stringify(pod));
      await expectOutput(`kubectl get pod ${name}`, /1\/1 +Running/);
    }

    describe("with three nodes", () => {
      beforeAll(async () => {
        const tuning = {
          hostPath: await host.sh(WRITE_TUNING),
          containerPath: "/etc/systemd/system.conf.d/tuning.conf",
        };
        const worker = { role: "worker", extraMounts: [tuning] };
        const edgeWorker = {
          ...worker,
          labels: { tier: "edge" },
          extraPortMappings: [{ containerPort: 80, hostPort: 8080 }],
        };
        const kubeadmConfigPatches = [
          "kind: KubeletConfiguration\nmaxPods: 42",
          ...kubeadmSettings.patches,
        ];
        const hostPath = await host.sh(`${kubeadmSettings.script("~/settings")}; echo ~/settings`);
        const extraMounts = [{ hostPath, containerPath: "/settings" }, tuning];
        const containerdConfigPatches = [REGISTRY_MIRROR];
        await host.sh(
          `${CREATE} --wait 100s`,
          config({
            nodes: [{ role: "control-plane", extraMounts }, edgeWorker, worker],
            kubeadmConfigPatches,
            containerdConfigPatches,
          }),
        );
      });

      test("the README's example answers at each node's Docker IP", async () => {
        await host.sh(
          "kubectl apply -f examples/hello; kubectl rollout status deployment/hello --timeout=200s",
        );
        for (const node of ["kind-control-plane", "kind-worker", "kind-worker2"])
          await expectGreetingAt(await addressOf(node));
      });

      test("nodes and objects have kind's addresses, labels, taints and providerID", async () => {
        expect(await get("endpointslice kubernetes", "{..addresses[*]}:{..port}")).toBe(
          `${await addressOf("kind-control-plane")}:6443`,
        );
        await eventually(async () =>
          expect(await get("node kind-control-plane", "{.spec.taints[*].key}")).toBe(
            "node-role.kubernetes.io/control-plane",
          ),
        );
        expect(await get("nodes -l tier=edge", "{..providerID} {..capacity.pods}")).toBe(
          "kind://docker/kind/kind-worker 42",
        );
        expect(
          await get("-n kube-system configmap kubeadm-config", "{.data.ClusterConfiguration}"),
        ).toContain("podSubnet: 10.244.0.0/16");
        expect(await host.sh("kubectl cluster-info dump")).toContain(
          "--service-cluster-ip-range=10.96.0.0/16",
        );
      });

      test("nodes are Ready although containerd deprecates the mirror of containerdConfigPatches", async () => {
        await expectOutput("docker exec kind-worker ctr deprecations list", "cri-registry-mirrors");
        await expectOutput(
          "kubectl get nodes -o jsonpath='{..conditions[-1:].status}'",
          "True True True",
        );
      });

      test("a worker node pulls localhost:5000/IMAGE through that mirror", async () => {
        await host.sh(
          `${START_REGISTRY} tar -C ~/box -c . | docker import - localhost:5000/mirrored`,
        );
        await expectOutput("docker push localhost:5000/mirrored", "digest: sha256:");
        await runBox(
          "mirrored",
          { nodeName: "kind-worker2" },
          { image: "localhost:5000/mirrored" },
        );
      });

      test("kind load docker-image imports an image once, and its pod resolves Services and nodes", async () => {
        await host.sh("kind load docker-image box:1");
        expect(await host.sh("kind load docker-image box:1 2>&1")).toContain(
          "already present on all nodes",
        );
        await runBox("client");
        await expectOutput("kubectl exec client -- wget -qO- http://hello", GREETING);
        await expectOutput(
          `kubectl exec client -- wget -qO- http://kind-worker2:${await get("service hello", "{..nodePort}")}`,
          GREETING,
        );
      });

      test("a pod mounts an image as a volume", async () => {
        const volumes = [{ name: "tools", image: { reference: "box:1" } }];
        await runBox(
          "mounter",
          { volumes },
          { volumeMounts: [{ name: "tools", mountPath: "/tools" }] },
        );
        expect(await host.sh("kubectl exec mounter -- ls /tools/bin/busybox")).toBe(
          "/tools/bin/busybox",
        );
      });

      test("extraPortMappings reach a hostPort, until a NetworkPolicy closes the pod to other pods", async () => {
        const server = {
          command: ["httpd", "-f", "-h", "/etc"],
          ports: [{ containerPort: 80, hostPort: 80 }],
        };
        await runBox("web", { nodeName: "kind-worker" }, server);
        await expectOutput("curl -sS --max-time 5 http://127.0.0.1:8080/hostname", "web");
        const call = `kubectl exec client -- timeout 2 wget -qO- http://${await get("pod web", "{.status.podIP}")}/hostname || echo blocked`;
        await expectOutput(call, "web");
        const spec = { podSelector: { matchLabels: { name: "web" } } };
        await host.sh(
          "kubectl create -f -",
          JSON.stringify({
            apiVersion: "networking.k8s.io/v1",
            kind: "NetworkPolicy",
            metadata: { name: "closed" },
            spec,
          }),
        );
        await expectOutput(call, "blocked");
      });

      test("a built-in image is not pulled from the network, even with imagePullPolicy Always", async () => {
        const container = {
          image: "kubun.dev/bun",
          imagePullPolicy: "Always",
          command: ["bun", "-e", "await Bun.sleep(1e7)"],
        };
        await runBox("always", { nodeName: "kind-worker" }, container);
      });

      test("a PVC gets a hostPath of rancher.io/local-path, which fsGroup does not change", async () => {
        const spec = {
          accessModes: ["ReadWriteOnce"],
          resources: { requests: { storage: "1Mi" } },
        };
        await host.sh(
          "kubectl create -f -",
          JSON.stringify({
            apiVersion: "v1",
            kind: "PersistentVolumeClaim",
            metadata: { name: "data" },
            spec,
          }),
        );
        const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
        await runBox(
          "db",
          { nodeSelector: { tier: "edge" }, securityContext: { fsGroup: 999 }, volumes },
          { volumeMounts: [{ name: "v", mountPath: "/v" }] },
        );
        expect(await host.sh("kubectl exec db -- stat -c '%a %g' /v")).toBe("777 0");
        const list = "docker exec kind-worker ls /var/local-path-provisioner";
        expect(await host.sh(list)).toMatch(/^pvc-[\w-]+_default_data$/);
        await host.sh("kubectl delete pod/db pvc/data");
        await expectOutput(list, /^$/);
      });

      test("kind's public token reads no Secrets and no Nodes", async () => {
        for (const resource of ["namespaces/kube-system/secrets", "nodes"]) {
          const url = `https://${await addressOf("kind-control-plane")}:6443/api/v1/${resource}`;
          const status = JSON.parse(
            await host.sh(`curl -sk -H 'Authorization: Bearer abcdef.0123456789abcdef' ${url}`),
          );
          expect(status).toMatchObject({
            code: 403,
            message: expect.stringContaining("system:bootstrap:abcdef"),
          });
        }
      });

      test("the console opens through kubectl proxy, with no kubun on the host", async () => {
        await host.sh("kubectl proxy >/dev/null 2>&1 &");
        await expectOutput(
          "curl -sSf --compressed http://127.0.0.1:8001/console/",
          /<!doctype html>/i,
        );
      });

      const onControlPlane = (script: string): Promise<string> =>
        host.sh(`docker exec kind-control-plane sh -ec ${shellQuote(script)}`);

      test("crictl and kubeadm work on a running node", async () => {
        await checkCrictl(onControlPlane, "box:1", "/bin/busybox");
        await checkKubeadm(onControlPlane);
      });

      test("crictl rmi --prune removes an image that no container has", async () => {
        await host.sh("tar -C ~/box -c bin/busybox | docker import - unused:1");
        await host.sh("kind load docker-image --nodes kind-worker unused:1");
        const removed = await host.sh("docker exec kind-worker crictl rmi --prune");
        expect(removed).toContain("Deleted: docker.io/library/unused:1");
        expect(removed).not.toMatch(/box:1|pause/);
      });

      test("a node has containerd 2, a kubectl within the skew, and kind's other programs", async () => {
        expect(await get("node kind-worker", "{..containerRuntimeVersion}")).toMatch(/:\/\/2\./);
        const version = "kubectl --kubeconfig /etc/kubernetes/admin.conf version 2>&1";
        expect(await onControlPlane(version)).not.toMatch(/warning/i);
        await onControlPlane(
          "for p in mount.nfs mkfs.ext4 iscsiadm etcdctl; do command -v $p; done",
        );
      });

      test.each([
        ["kubeadm", "version"],
        ["crictl", "--version"],
      ])("%s says that it is a stand-in, and rejects what it lacks", async (program, version) => {
        expect(await host.sh(`docker exec kind-worker ${program} ${version}`)).toContain(
          `stands in for ${program}`,
        );
        expect(await host.run(`docker exec kind-worker ${program} reset`)).toMatchObject({
          code: 2,
          stderr: expect.stringContaining("has only"),
        });
      });

      test("kind export logs has the journals, the images and the pods' logs", async () => {
        await host.sh("kind export logs ~/logs");
        expect(await host.sh("cat ~/logs/kind-worker/kubelet.log")).toContain(
          "is the node kind-worker",
        );
        expect(await host.sh("cat ~/logs/kind-worker/images.log")).toContain(
          "docker.io/library/box",
        );
        expect(await host.sh("cat ~/logs/*/containers/hello-*")).toContain(
          "listening on port 8080",
        );
      });

      describe("kubeadm's files and objects:", () =>
        testKubeadmNode({
          sh: (script) => host.sh(script),
          exec: (node) => `docker exec ${node}`,
          load: (image, dir) =>
            host.sh(`tar -C ${dir} -c . | docker import - ${image}
            kind load docker-image ${image} --nodes kind-control-plane`),
          name: "kind",
          busybox: "/bin/busybox",
        }));

      test("the cluster comes back after a restart in which its nodes swap their IPs", async () => {
        const nodes = (await host.sh("kind get nodes")).split("\n");
        const addresses = await Promise.all(nodes.map((node) => addressOf(node)));
        // Docker gives each container that starts the lowest free address.
        const [first, ...others] = addresses
          .toSorted()
          .map((address) => nodes[addresses.indexOf(address)]);
        await host.sh(`docker stop ${nodes.join(" ")}; docker start ${others.join(" ")} ${first}`);
        for (const [index, node] of nodes.entries()) {
          const address = await addressOf(node);
          expect(address).not.toBe(addresses[index]!);
          await expectGreetingAt(address);
        }
        await expectOutput("kubectl exec client -- wget -qO- http://hello", GREETING);
      });

      test("kind delete cluster leaves no container and no volume", async () => {
        expect(await host.sh("kind delete cluster; docker ps -aq; docker volume ls -q")).toBe("");
      });
    });

    test("kind's output names a field that kubun rejects", async () => {
      const { code, stderr } = await host.run(
        CREATE,
        config({ kubeadmConfigPatches: ["kind: KubeletConfiguration\nmaxPods: many"] }),
      );
      expect([code, stderr]).toEqual([1, expect.stringContaining("KubeletConfiguration: maxPods")]);
    });

    describe.skipIf(lacks(exhaustive))("in test:all,", () => {
      afterEach(() => host.sh("kind delete cluster"));

      test.each(["ipv6", "dual"])(
        "the ipFamily %s connects the pods of two nodes over IPv6",
        async (ipFamily) => {
          await host.sh(
            CREATE,
            config({ networking: { ipFamily }, nodes: roles("control-plane", "worker") }),
          );
          await host.sh("kind load docker-image box:1");
          await runBox(
            "web",
            { nodeName: "kind-worker" },
            { command: ["httpd", "-f", "-h", "/etc"] },
          );
          await runBox("client", { nodeName: "kind-control-plane" });
          await host.sh(
            `kubectl expose pod web --port 80 --overrides '{"spec":{"ipFamilies":["IPv6"]}}'`,
          );
          await expectOutput("kubectl exec client -- wget -qO- http://web/hostname", "web");
          expect(await get("node kind-worker", "{..addresses}")).toContain(
            await addressOf("kind-worker", "GlobalIPv6Address"),
          );
        },
      );

      test("disableDefaultCNI and kubeProxyMode none leave both to the user", async () => {
        await host.sh(
          CREATE,
          config({
            networking: { disableDefaultCNI: true, kubeProxyMode: "none" },
            nodes: roles("control-plane", "worker"),
          }),
        );
        expect(await get("nodes", "{..conditions[-1:].status}")).toBe("False False");
        expect(
          await host.sh("docker exec kind-worker sh -c 'ls /etc/cni/net.d; nft list tables'"),
        ).not.toMatch(/kindnet|proxy/);
        const plugins = [{ type: "ptp", ipam: { type: "host-local", subnet: "10.244.1.0/24" } }];
        await host.sh(
          "docker exec -i kind-worker cp /dev/stdin /etc/cni/net.d/own.conflist",
          JSON.stringify({ cniVersion: "0.4.0", name: "own", plugins }),
        );
        await host.sh("kind load docker-image box:1");
        await runBox("client");
      });

      test.each(["ipv4", "ipv6"])(
        "three control planes of the ipFamily %s survive the loss of the first",
        async (ipFamily) => {
          const nodes = roles("control-plane", "control-plane", "control-plane", "worker");
          await host.sh(CREATE, config({ networking: { ipFamily }, nodes }));
          await host.sh("docker kill kind-control-plane");
          await expectOutput(
            "kubectl apply --request-timeout=10s -f examples/hello",
            "service/hello",
          );
          await expectGreetingAt(
            ipFamily === "ipv4"
              ? await addressOf("kind-worker")
              : `[${await addressOf("kind-worker", "GlobalIPv6Address")}]`,
          );
        },
      );
    });
  },
);
