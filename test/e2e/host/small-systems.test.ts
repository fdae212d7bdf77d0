// Machines with few tools, little space or a broken link, and what the commands say about them.
//
// @long
// @reads src/cluster/health/ src/cluster/doctor/ src/cluster/change/
import { afterEach, beforeEach, describe, expect, setDefaultTimeout, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { nft } from "../support/machine-faults.ts";
import { apply, denyIngress, webServer } from "../support/working-cluster.ts";

setDefaultTimeout(600_000);

const START_WEB = `mkdir box; cp $(command -v busybox) box; kubun image build box -t box:local
  ${apply(...webServer("web"))}; kubectl rollout status deploy/web --timeout=100s`;

describe.skipIf(lacks(...containers, "kubectl"))("on a small system", () => {
  let network: TestNetwork;
  let host: TestHost;
  const sh = (script: string): Promise<string> =>
    host.sh(`export KUBECONFIG=$HOME/.kubun/admin.kubeconfig\n${script}`);
  const statusShows = (pattern: RegExp): Promise<void> =>
    eventually(async () => expect(await sh("kubun status || true")).toMatch(pattern));

  beforeEach(async () => {
    network = await TestNetwork.create();
    host = await network.host("board");
  });
  afterEach(() => network[Symbol.asyncDispose]());

  test("up installs packages in place of BusyBox's tools, and a read-only tcp_tw_reuse does no harm", async () => {
    await sh(`mkdir tools links; ln -s $(command -v busybox) tools/cp
      for tool in ip unshare nsenter; do ln -s $(command -v busybox) links/$tool; done
      printf '#!/bin/sh\numount -l /usr/bin\n' >tools/apt-get; chmod +x tools/apt-get
      mount --bind -o ro /proc/sys/net/ipv4/tcp_tw_reuse /proc/sys/net/ipv4/tcp_tw_reuse`);
    const output = await sh(`PATH=$PWD/tools:$PATH
      mount -t overlay -o lowerdir=links:/usr/bin overlay /usr/bin
      kubun up --detach --proxy-arg proxy-mode=userspace 2>&1; ${START_WEB}; kubun down --purge`);
    expect(output).toContain("installing iproute2, util-linux");
  });

  test("a failed change deletes nothing, and status names a lost volume and a full /run", async () => {
    await sh(`kubun up --detach --nodes 2; ${START_WEB}`);
    const state =
      "kubectl get pods -o jsonpath='{..containerID} {..phase}'; ls .kubun/history | head -1";
    const before = await sh(state);
    const change = (amount: string, flags = ""): Promise<string> =>
      sh(
        `! kubun up --detach ${flags} --kubelet-arg 'eviction-hard=memory.available<${amount}' 2>&1`,
      );
    expect(await change("500Ti")).toContain("Expected capacity >= reservation");
    expect(await change("99.9%", "--history-size 0")).toMatch(
      /below its eviction threshold.*was undone/s,
    );
    expect(await sh(state)).toBe(before);
    await sh("kubun down");
    expect(await change("99.9%", "--nodes 1")).toContain("keeps its earlier settings.");
    await sh(
      "test -d .kubun/node2; kubun up --detach --nodes 1 --history-size 0; test ! -e .kubun/node2 -a ! -e .kubun/history",
    );

    const claim = {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name: "data" },
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
    };
    const spec = {
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
      containers: [{ name: "box", volumeMounts: [{ name: "data", mountPath: "/data" }] }],
    };
    await sh(`${apply(claim)}; kubectl patch deploy/web -p '${JSON.stringify({ spec: { template: { spec } } })}'
      kubectl rollout status deploy/web --timeout=100s; rm -r .kubun/node/volumes/pvc-*; kubectl delete pods --all`);
    await statusShows(/volumes\/pvc-\S+ which has the data of its PersistentVolume, is missing/);

    await sh(
      "mkdir tmp; mkfifo pipe; TMPDIR=$PWD/tmp kubun image import - <>pipe >/dev/null 2>&1 & echo $! >pid",
    );
    await eventually(() => sh("ls tmp/kubun-image-*/archive"));
    await sh("kill $(cat pid)");
    await eventually(() => sh("! ls -d tmp/kubun-image-*"));

    await sh("mount -o remount,size=16m /run; ! cat /dev/zero >/run/filler");
    await statusShows(/error DiskFull: the file system of \/run/);
    await sh("rm /run/filler; kubun down --purge");
  });

  test("status tests Calico's overlay despite policies, and a cut-off worker says that no pod runs", async () => {
    const worker = await network.host("worker");
    await sh(`kubun up --detach --network calico; ${apply(denyIngress("default"))}
      kubectl patch ippools.crd.projectcalico.org default-ipv4-ippool --type merge -p '{"spec":{"vxlanMode":"Always"}}'`);
    await worker.sh(
      `${(await sh("kubun token create")).trim().replace(/^.*? join/, "kubun join")} --detach`,
    );
    await eventually(async () => expect(await sh("kubun status")).not.toContain("PodTraffic"));
    await statusShows(/^not tested: the traffic of pods on node worker/m);
    await worker.sh(nft("input", "udp dport 4789 drop").apply);
    await statusShows(/PodTrafficFailing.*through Calico's overlay.*udp dport 4789 drop/s);

    await sh("kubun down");
    expect(await worker.sh("kubun down; kubun join --detach 2>&1")).toContain(
      "pods are not running",
    );
  });

  test("apiserver says why it does not use a store with another data directory", async () => {
    await host.sh("kubun store --data-dir etcd >store.log 2>&1 & kubun apiserver >api.log 2>&1 &");
    await eventually(() => sh('grep "is not this local cluster\'s" api.log'));
  });

  test("dns logs its address", async () => {
    await sh(
      "kubun up --detach --control-plane-only; kubun dns --listen 127.0.0.1:0 >dns.log 2>&1 &",
    );
    await eventually(() => sh("grep 'Serving DNS.*127.0.0.1:[1-9]' dns.log"));
  });
});
