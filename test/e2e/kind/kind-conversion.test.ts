// A kind cluster from before there were system pods, with everything that could keep them out.
//
// @long
// @peers releases
// @reads src/kind/contents/ src/kind/kubeadm/

import { expect, test } from "bun:test";
import { join } from "node:path";
import { FORMAT } from "../../../src/migrations/format.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { peerCache } from "../support/peer-cache.ts";
import { checkOutRelease, releaseInHistory } from "../support/release.ts";
import { root } from "../support/tools.ts";
import {
  admissionPolicy,
  apply,
  denyIngress,
  reachesOnly,
  startWitnesses,
  webServer,
} from "../support/working-cluster.ts";

const WITHOUT_PODS = "e3175e433";
const FIRST_WITH_PODS = "9f1a91162";

const history = await Promise.all([WITHOUT_PODS, FIRST_WITH_PODS].map(releaseInHistory));

// A release's packages are links to these directories.
const extraMounts = [join(root, "node_modules"), peerCache].map((path) => ({
  hostPath: path,
  containerPath: path,
  readOnly: true,
}));
const configWith = (maxPods: number): object => ({
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  nodes: [{ role: "control-plane", extraMounts }],
  kubeadmConfigPatches: [JSON.stringify({ kind: "KubeletConfiguration", maxPods })],
});

for (const isHalfConverted of [false, true])
  test.skipIf(lacks(...containers, "slirp4netns", "kubectl", ...history))(
    isHalfConverted
      ? `a cluster that ${FIRST_WITH_PODS} left half converted recovers`
      : "a conversion keeps Services, DNS, policies, metrics ports and a full node's pods",
    async () => {
      await using oldest = await checkOutRelease(WITHOUT_PODS);
      await using network = await TestNetwork.create();
      const host = await network.host("laptop");
      const sh = (script: string): Promise<string> =>
        host.sh(`export KUBECONFIG=$HOME/config; ${script}`);
      const format = async (): Promise<number> =>
        JSON.parse(await sh("cat /var/lib/kubun/clusters/kind/cluster.json")).format;
      const podNames = (): Promise<string> => sh("kubectl get pods -o name");

      // Ten are the three pods of this test, and seven of the system.
      const config = configWith(isHalfConverted ? 110 : 10);
      host.install(oldest.program);
      await sh(
        `echo '${JSON.stringify(config)}' | kubun kind create cluster --config -; ${startWitnesses("kind")}`,
      );
      const cpus = await sh("kubectl get nodes -o jsonpath={..allocatable.cpu}");
      const guarded = isHalfConverted
        ? ["pods"]
        : ["pods", "daemonsets", "deployments", "replicasets", "serviceaccounts"];
      await sh(`${apply(...webServer("large", cpus), denyIngress("kube-system"))}
        kubectl rollout status deploy/large --timeout=100s
        kubectl taint nodes --all team=a:NoSchedule
        kubectl -n kube-system create quota none --hard pods=0
        kubectl label namespace kube-system pod-security.kubernetes.io/enforce=baseline
        ${apply(...admissionPolicy(guarded, "request.namespace == 'default'"))}`);
      await eventually(() => sh(reachesOnly("large")));
      const before = await podNames();

      if (isHalfConverted) {
        await using next = await checkOutRelease(FIRST_WITH_PODS);
        host.install(next.program);
        await sh("kubun down --name kind; kubun up --name kind --detach");
        await eventually(() =>
          sh("kubectl -n kube-system get events | grep FailedCreate.*kube-proxy"),
        );
        await sh("kubun down --name kind");
      }
      host.install(program);
      await sh("kubun down --name kind");
      expect(await format()).toBe(isHalfConverted ? 8 : 7);
      await sh("kubun up --name kind --detach");
      const status = await sh(`${isHalfConverted ? "" : "! "}kubun status --name kind`);
      expect(status.match(/^error \w+/gm)).toEqual(isHalfConverted ? null : ["error AllNodesFull"]);
      expect(await format()).toBe(FORMAT);

      await eventually(() => sh(reachesOnly("large")));
      expect(await podNames()).toBe(before);
      // 0.4.0 has deleted the Services and moved the ports to loopback, where they stay.
      const metricsAddresses = isHalfConverted
        ? ["kubun-kube-controller-manager 10357", "kubun-kube-scheduler 10359"]
        : ["kube-controller-manager 10257", "kube-scheduler 10259", "kube-scheduler 10249"];
      for (const address of metricsAddresses) {
        const target = address.replace(" ", ".kube-system.svc.cluster.local ");
        await eventually(() =>
          sh(`kubectl exec deploy/client -- /busybox nc -w 2 ${target} -e /busybox true`),
        );
      }
      // The exemption is only for the components themselves.
      expect(await sh("! kubectl -n kube-system run own --image box:local 2>&1")).toContain(
        "guard",
      );
      if (isHalfConverted) {
        await sh("kubectl -n kube-system set image deploy/coredns coredns=box:local");
        await eventually(() =>
          sh(
            "kubectl -n kube-system get rs --sort-by .metadata.creationTimestamp -o jsonpath='{.items[-1].status}' | grep guard",
          ),
        );
      }
      const claim = {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: {
          name: "data",
          annotations: { "volume.kubernetes.io/selected-node": "kind-control-plane" },
        },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
      };
      await sh(
        `${apply(claim)}; kubectl wait pvc/data --for=jsonpath={.status.phase}=Bound --timeout=100s`,
      );
      await sh("kubun kind delete cluster");
    },
    900_000,
  );
