// The time from a policy's write to the kernel, on the etcd datastore and on the Kubernetes one.
// Both use kubun's store without fsync, and are reached over a socket.

import type { CalicoDatastore } from "../../src/calico/datastore/model/datastore.ts";
import { datastoreKinds } from "../../src/calico/datastore/model/kinds.ts";
import {
  startEtcdDatastore,
  startKubernetesDatastore,
} from "../../src/calico/datastore/testing.ts";
import { namespaceProfile, podEndpoint } from "../../src/calico/kubernetes/workloads.ts";
import { API_VERSION, profiles, workloadEndpoints } from "../../src/calico/resources/workloads.ts";
import { pods, serviceAccounts } from "../../src/client/resources.ts";
import { TestNode } from "../../src/proxy/testing.ts";
import { unmet } from "../../src/testing/needs.ts";
import { type BenchOptions, type Row, spread } from "../report.ts";
import { startFelix, untilApplied } from "./policies.ts";

const ENDPOINTS = 1000;
/** The kubelet's default maxPods. */
const LOCAL = 110;
const namespace = "default";
const policies = datastoreKinds.get("globalnetworkpolicies")!;

async function addEndpoints({ api, storesEndpoints }: CalicoDatastore): Promise<void> {
  if (storesEndpoints)
    await api.create(profiles, namespaceProfile({ metadata: { name: namespace } }));
  else await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
  for (let i = 0; i < ENDPOINTS; i++) {
    const name = `p${i}`;
    const node = i < LOCAL ? "n1" : "n2";
    const podIP = `10.100.${i >> 8}.${i & 255}`;
    const pod = {
      metadata: { name, namespace, labels: { app: `a${i % 10}` } },
      spec: { nodeName: node, containers: [{ name: "c", image: "i" }] },
    };
    if (storesEndpoints) {
      await api.create(
        { ...workloadEndpoints, namespace },
        podEndpoint(pod, {
          node,
          endpoint: "eth0",
          interfaceName: `cali${i}`,
          ipNetworks: [podIP],
        }),
      );
      continue;
    }
    await api.create({ ...pods, namespace }, pod);
    await api.patch({ ...pods, namespace, name, subresource: "status" }, "merge", {
      status: { podIP },
    });
  }
}

/** Each round allows another tenth of the endpoints. */
const specOf = (round: number): object => ({
  selector: "all()",
  ingress: [{ action: "Allow", source: { selector: `app == 'a${round % 10}'` } }],
});

/** Returns a function that measures one change, in milliseconds. */
async function prepare(
  stack: AsyncDisposableStack,
  datastore: CalicoDatastore,
): Promise<(round: number) => Promise<number>> {
  const { api } = datastore;
  const node = stack.use(await TestNode.make(0));
  await addEndpoints(datastore);
  let policy = await api.create(policies, {
    apiVersion: API_VERSION,
    kind: policies.kind,
    metadata: { name: "p" },
    spec: specOf(0),
  });
  const felix = stack.adopt(await startFelix(node, api), (running) => running.stop());
  return (round) =>
    untilApplied(node, felix, async () => {
      policy = await api.update({ ...policies, name: "p" }, { ...policy, spec: specOf(round) });
    });
}

export async function datastores({ quick }: BenchOptions): Promise<Row[]> {
  const reason = unmet("root", "ip", "nft", "conntrack");
  if (reason) throw new Error(`the benchmark of datastores ${reason}`);
  await using stack = new AsyncDisposableStack();
  const onEtcd = await prepare(stack, await startEtcdDatastore(stack));
  const onKubernetes = await prepare(stack, await startKubernetesDatastore(stack));
  const etcd: number[] = [];
  const kubernetes: number[] = [];
  for (let round = 1; round <= (quick ? 10 : 60); round++) {
    etcd.push(await onEtcd(round));
    kubernetes.push(await onKubernetes(round));
  }
  const ours = spread(etcd);
  const peerValue = spread(kubernetes).median;
  return [
    {
      name: "calico",
      metric: `policy write to kernel on etcd, ${ENDPOINTS} endpoints`,
      unit: "ms",
      ours,
      peer: "Kubernetes datastore",
      peerValue,
      ratio: ours.median / peerValue,
      aim: "no slower",
    },
  ];
}
