// One cluster with isolated nodes, from an unusual start to its deletion. The tests are steps of one story.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../src/testing/needs.ts";
import { eventually } from "../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "./support/hosts.ts";

const NETWORK = { cniVersion: "1.0.0", name: "own", plugins: [{ type: "bridge", ipam: { type: "host-local", subnet: "192.0.2.0/24" } }] };

describe.skipIf(lacks(...containers, "slirp4netns", "kubectl"))("a cluster with isolated nodes", () => {
  let network: TestNetwork;
  let host: TestHost;

  const sh = (script: string): Promise<string> => host.sh(`cd disk; export KUBECONFIG=/run/job/config; ${script}`, { timeout: 300_000 });

  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("laptop");
    await host.sh("mkdir disk /run/job; mount -t tmpfs -o size=4G tmpfs disk");
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  test("starts on port 443, with a kubeconfig and manifests in the machine's /run", async () => {
    await sh(`mkdir /run/manifests; echo '{ apiVersion: v1, kind: Namespace, metadata: { name: given } }' >/run/manifests/given.yaml
      kubun up --detach --isolate-nodes --nodes 2 --port 443 --kubeconfig $KUBECONFIG --manifests /run/manifests`);
    await eventually(() => sh("kubectl get namespace given"));
    expect(JSON.parse(await sh("cat .kubun/cluster.json"))).toMatchObject({ port: 443 });
    await sh("kubun up --detach --port 443");
  });

  test("reports that the holder of its namespaces was killed, and `up` repairs it", async () => {
    await sh(`kill -9 ${JSON.parse(await sh("cat .kubun/cluster.json")).namespaces.holder.pid}`);
    await eventually(async () => expect(await sh("! kubun status -o json")).toContain("NamespacesLost"));
    expect(await sh("! kubun hosts exec laptop -- true 2>&1")).toContain("restarts all pods");
    expect(await sh("kubun up --detach >/dev/null; kubun status")).toContain("https://127.0.0.1:443");
  });

  test("is deleted on a full disk, and leaves the machine's files at the node's paths", async () => {
    const onNode = "cat >/etc/cni/net.d/00-own.conflist; rm -rf /var/lib/kubelet/pods; ln -s /var/lib/cni /var/lib/kubelet/pods";
    await sh(`mkdir -p /var/lib/cni/networks/own; touch /var/lib/cni/networks/own/lock
      echo '${JSON.stringify(NETWORK)}' | kubun hosts exec laptop -- sh -ec '${onNode}'`);
    // Hard links keep the disk full while the cluster deletes its files.
    await sh(`cp -al .kubun links; mount -o remount,size=$(($(df --output=used . | tail -1) + 8192))k $PWD
      cat /dev/zero >filler || true`);
    await sh("kubun down --purge; test ! -e .kubun");
    expect(await sh("ls /var/lib/cni/networks/own")).toBe("lock\n");
  });
});
