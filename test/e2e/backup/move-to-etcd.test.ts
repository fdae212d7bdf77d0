// A used cluster moves to three members of a real etcd and back, as
// docs/reference/nodes.md#migrate-a-cluster-to-etcd says.
//
// @long
// @needs cpu
// @reads src/cluster/store-move/ src/client/etcd/shifted.ts src/cluster/control-plane/
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, hosts, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import {
  FAILOVER,
  killKubun,
  kubectl,
  statusOf,
  untilHealthy,
} from "../support/control-plane-hosts.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { BOX } from "../support/images.ts";

const TIMEOUT = 900_000;
const UP = "kubun up --name used --detach";
const BACK = `${UP} --etcd-servers=`;

const podWithVolume = (name: string, node: string): string => `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ${name} }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: ${name} }
spec:
  nodeSelector: { kubernetes.io/hostname: ${node} }
  terminationGracePeriodSeconds: 0
  volumes: [{ name: data, persistentVolumeClaim: { claimName: ${name} } }]
  containers:
    - name: box
      image: ${BOX}
      command: [/busybox, sh, -c, "echo $KEY >>/data/starts; exec /busybox sleep 9999"]
      env: [{ name: KEY, valueFrom: { secretKeyRef: { name: kept, key: key } } }]
      volumeMounts: [{ name: data, mountPath: /data }]
`;

describe.skipIf(lacks(...containers, ...hosts, "kubectl", "nft", "etcd", "etcdctl"))(
  "up --etcd-servers",
  () => {
    let network: TestNetwork;
    let one: TestHost;
    let store: TestHost;
    let servers: string;
    const away = (): string => `${UP} --etcd-servers=${servers}`;
    const etcdctl = (args: string) =>
      store.sh(`ETCDCTL_API=3 etcdctl --endpoints=${servers} ${args}`);
    const joinLine = async (flags = "") =>
      `${(await one.sh(`kubun token create ${flags}`)).trim()} --detach`;
    const objects = () =>
      kubectl(
        one,
        "get secrets,configmaps,pods,pvc,pv,nodes -o custom-columns=:metadata.name,:metadata.uid,:data.key",
      );
    const version = async () =>
      Number(await kubectl(one, "get secrets -o jsonpath={.items[0].metadata.resourceVersion}"));

    /** Runs a move, and checks the objects and a write after it. */
    async function expectWhole(move: () => Promise<unknown>): Promise<void> {
      const before = await objects();
      const versionBefore = await version();
      await move();
      expect(await objects()).toBe(before);
      await kubectl(one, `label secret kept at-${versionBefore}=x`);
      expect(await version()).toBeGreaterThan(versionBefore);
      await kubectl(one, `create configmap after-${versionBefore}`);
      await until("a ready cluster", async () => (await statusOf(one)).ready, FAILOVER);
    }

    async function create(flags: string): Promise<void> {
      await one.sh(`${UP} --secrets-encryption ${flags}`);
      await kubectl(one, "create secret generic kept --from-literal=key=plaintext");
      await until("the default objects", () => kubectl(one, "get cm/kube-root-ca.crt sa/default"));
    }

    async function runPod(name: string, node: TestHost): Promise<void> {
      await node.sh(
        `mkdir -p box; cp ${Bun.which("busybox")} box; kubun image build box -t ${BOX}`,
      );
      writeFileSync(join(one.home, "pod.yaml"), podWithVolume(name, node.name));
      await kubectl(one, "apply -f pod.yaml");
      await startsOf(name);
    }

    /** The volume has a line for each start of the pod's container. */
    const startsOf = (pod: string): Promise<string> =>
      until(
        `the pod ${pod}`,
        () => kubectl(one, `exec ${pod} -- /busybox grep . /data/starts`),
        FAILOVER,
      );

    beforeEach(async () => {
      network = await TestNetwork.create();
      one = await network.host("one");
      store = await network.host("store");
      const indexes = [1, 2, 3];
      const client = (i: number) => `http://${store.address}:237${i}`;
      const peer = (i: number) => `http://127.0.0.1:238${i}`;
      servers = indexes.map(client).join();
      for (const i of indexes)
        await store.sh(`etcd --name=m${i} --listen-client-urls=${client(i)} --advertise-client-urls=${client(i)} \
        --listen-peer-urls=${peer(i)} --initial-advertise-peer-urls=${peer(i)} \
        --initial-cluster=${indexes.map((n) => `m${n}=${peer(n)}`).join()} >m${i}.log 2>&1 &`);
      await until("etcd", () => etcdctl("put other value"));
    }, TIMEOUT);
    afterEach(() => network[Symbol.asyncDispose](), TIMEOUT);

    test(
      "keeps encrypted Secrets, volumes, a joined worker and running pods, there and back",
      async () => {
        const worker = await network.host("worker");
        await create("");
        await worker.sh(await joinLine());
        await runPod("first", one);
        await runPod("second", worker);

        await etcdctl("put /registry/namespaces/default theirs");
        await expect(one.sh(away())).rejects.toThrow("holds another cluster");
        expect(await etcdctl("del --prefix /registry/")).toBe("1\n");

        await expectWhole(() => one.sh(away()));
        const stored = await etcdctl("get /registry/secrets/default/kept");
        expect(stored).toContain("k8s:enc:");
        expect(stored).not.toContain("plaintext");
        await runPod("on-etcd", worker);

        await expectWhole(() => one.sh(BACK));
        expect(await etcdctl("get other")).toBe("other\nvalue\n");
        await store[Symbol.asyncDispose]();
        await runPod("back", worker);
        for (const pod of ["first", "second", "on-etcd"])
          expect(await startsOf(pod)).toBe("plaintext\n");
        expect(await one.sh("kubun history pod/back")).toContain("created by");
      },
      TIMEOUT,
    );

    test(
      "moves three replicas, running or stopped",
      async () => {
        await create("--control-planes 3 --control-plane-only");
        await expectWhole(() => one.sh(away()));
        await expectWhole(() => one.sh(BACK));
        await expectWhole(() => one.sh(`kubun down; ${away()}`));
        await expectWhole(() => one.sh(`kubun down; ${BACK}`));
        expect(await one.sh("kubun down; nft list tables")).not.toContain("kubun-replicas");
      },
      TIMEOUT,
    );

    test(
      "moves three control plane machines, of which two join again",
      async () => {
        const peers = [await network.host("two"), await network.host("three")];
        const joinPeers = async (): Promise<string> => {
          const line = await joinLine("--control-plane");
          for (const peer of peers) await peer.sh(line);
          await untilHealthy([one, ...peers]);
          return line;
        };
        await create("");
        const oldLine = await joinPeers();
        await runPod("first", peers[0]!);
        await expectWhole(async () => {
          expect(await one.sh(away())).toContain("token create --control-plane");
          await expect(peers[0]!.sh(oldLine)).rejects.toThrow("token");
          await joinPeers();
        });
        await expect(one.sh(BACK)).rejects.toThrow("still write to the external etcd");
        await expectWhole(async () => {
          for (const peer of peers) await peer.sh("kubun down");
          await one.sh(BACK);
          await store[Symbol.asyncDispose]();
          await joinPeers();
        });
        expect(await startsOf("first")).toStartWith("plaintext\nplaintext\n");
      },
      TIMEOUT,
    );

    test(
      "loses nothing if it is killed, whether the user then repeats it or not",
      async () => {
        await create("--control-plane-only");
        await one.sh("head -c 600000 /dev/urandom >large");
        for (let i = 0; i < 8; i++)
          await kubectl(one, `create configmap large-${i} --from-file=large`);
        const dir = "/var/lib/kubun/clusters/used";
        const isExternal = `grep -q '"servers"' ${dir}/cluster.json`;
        const isCopying = `ETCDCTL_API=3 etcdctl --endpoints=${servers} get /registry/kubun-move | grep -q .`;
        const moments = [
          [away(), isCopying],
          [BACK, `ls -d ${dir}/etcd.restoring-* || ls ${dir}/etcd`],
          [away(), isExternal],
          [BACK, `! ${isExternal}`],
        ] as const;
        for (const [command, moment] of moments) {
          await expectWhole(async () => {
            await one.sh(`${command} >move.log 2>&1 & until ${moment}; do :; done >/dev/null 2>&1
          kill -KILL $! $(grep -ls -e '--detached-chil[d]' /proc/[0-9]*/cmdline | cut -d/ -f3) || true`);
            await killKubun(one);
            await one.sh(UP);
          });
          await expectWhole(() => one.sh(command));
        }
      },
      TIMEOUT,
    );
  },
);
