// A control plane replica whose etcd directory is a copy of another's.
//
// @long
// @reads src/cluster/control-plane/replica.ts src/backup/repair.ts
import { expect, test } from "bun:test";
import { hosts, lacks } from "../../../src/testing/needs.ts";
import { TestNetwork } from "../support/hosts.ts";

const UP = "kubun up --name dev --detach";

test.skipIf(lacks(...hosts, "kubectl")).each(["2", "2 3"])(
  "up names a copy of the first member in the replicas %s, and etcd repair replaces it",
  async (replicas) => {
    await using network = await TestNetwork.create();
    const host = await network.host("one");
    await host.sh(`${UP} --control-plane-only --control-planes 3
      kubectl create configmap kept; kubun down --name dev; cd /var/lib/kubun/clusters/dev
      for n in ${replicas}; do rm -r control-plane$n/etcd; cp -a control-plane1/etcd control-plane$n; done`);
    expect(await host.sh(`${UP} 2>&1 || true`)).toMatch(
      /control-plane[23]\/etcd has the etcd data of control-plane-1: run .*etcd repair/,
    );
    await host.sh(`kubun down --name dev; kubun etcd repair --name dev | grep Repaired
      ${UP}; kubectl get configmap kept`);
  },
  400_000,
);
