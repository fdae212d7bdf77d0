// Control plane machines that share only a network, joined by the lines that `kubun token create`
// prints.
//
// @needs cpu
// @peers releases
// @slow-variants containerd
// @long
// @reads src/cluster/control-plane/ src/cluster/join/ src/kind/control-plane/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fakeClocks } from "../../../scripts/tests/debian.ts";
import type * as discovery from "../../../src/api/gen/discovery/v1.ts";
import { expiryOf, Pki } from "../../../src/cluster/credentials/pki.ts";
import { containers, exhaustive, hosts, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { Clock } from "../../soak/clock.ts";
import { program, until } from "../support/cluster.ts";
import {
  cutOff,
  FAILOVER,
  killKubun,
  kubectl,
  Load,
  problemsOf,
  reconnect,
  SETTLE,
  statusOf,
  untilHealthy,
} from "../support/control-plane-hosts.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { checkOutRelease, releaseInHistory } from "../support/release.ts";

const TIMEOUT = 900_000;
const DAY = 86_400;
const history = await releaseInHistory("b3dfc06");
const needs = [...containers, ...hosts, "kubectl", "nft"];

const joinedDir = (host: TestHost): string => join(host.dir, "lib/kubun/join");
const tokenLine = async (host: TestHost, flags = "--control-plane"): Promise<string> =>
  (await host.sh(`kubun token create ${flags}`)).trim();
const failure = async (host: TestHost, script: string): Promise<string> => {
  const { code, stderr } = await host.run(["sh", "-c", script], { timeout: SETTLE });
  expect(code).not.toBe(0);
  return stderr;
};

async function roles(host: TestHost): Promise<string[]> {
  const rows = JSON.parse(await host.sh("kubun machines list -o json")) as Record<string, string>[];
  return rows.map(({ name, role, status }) => `${name} ${role} ${status}`);
}

/** The ready addresses of a Service. */
async function endpointsOf(host: TestHost, service: string): Promise<string[]> {
  const listed = await kubectl(
    host,
    `get endpointslices -A -l kubernetes.io/service-name=${service} -o json`,
  );
  const endpoints = (JSON.parse(listed) as { items: discovery.EndpointSlice[] }).items.flatMap(
    (slice) => slice.endpoints ?? [],
  );
  return endpoints
    .filter(({ conditions }) => conditions?.ready)
    .flatMap(({ addresses }) => addresses);
}

/** On how many machines the controller manager, and the scheduler, are active. */
async function leadersAmong(planes: readonly TestHost[]): Promise<number[]> {
  const rows = (await Promise.all(planes.map(statusOf))).flatMap(({ components }) => components);
  return ["kube-controller-manager", "kube-scheduler"].map(
    (name) => rows.filter((row) => row.name === name && row.address === "leader").length,
  );
}

const poll = <T>(what: string, probe: () => Promise<T | false>): Promise<T> =>
  until(what, probe, FAILOVER);

/** The survivors take over: endpoints, DNS, leaders, and the heartbeats of their nodes. */
async function expectTakeover(
  planes: readonly TestHost[],
  workers: readonly TestHost[],
): Promise<void> {
  const [host] = planes as [TestHost];
  const heartbeats = () =>
    kubectl(
      host,
      `get leases -n kube-node-lease ${[...planes, ...workers].map(({ name }) => name).join(" ")} -o 'jsonpath={..spec.renewTime}'`,
    );
  const before = (await poll("the API", heartbeats)).split(" ");
  for (const service of ["kubernetes", "kube-dns"])
    await poll(
      `the endpoints of ${service}`,
      async () => (await endpointsOf(host, service)).length === planes.length,
    );
  await poll("one of each leader", async () => Bun.deepEquals(await leadersAmong(planes), [1, 1]));
  await poll("a heartbeat of every node", async () =>
    (await heartbeats()).split(" ").every((time, i) => time !== before[i]),
  );
  const clusterIp = (service: string) =>
    kubectl(host, `get service ${service} -o jsonpath={.spec.clusterIP}`);
  const [dns, api] = await Promise.all([
    clusterIp("kube-dns -n kube-system"),
    clusterIp("kubernetes"),
  ]);
  // Each query picks an endpoint at random.
  const lookups = `for i in $(seq 12); do busybox timeout 2 busybox nslookup -type=a kubernetes.default.svc.cluster.local ${dns}; done`;
  for (const node of [...planes, ...workers])
    await poll(`cluster DNS on ${node.name}`, async () => (await node.sh(lookups)).includes(api));
}

describe.skipIf(lacks(...needs))("three control plane machines and a worker", () => {
  let network: TestNetwork;
  let one: TestHost, two: TestHost, three: TestHost, worker: TestHost;
  let kubeconfig: string;

  beforeAll(async () => {
    network = await TestNetwork.create();
    [one, two, three, worker] = [
      await network.host("one"),
      await network.host("two"),
      await network.host("three"),
      await network.host("worker"),
    ];
    writeFileSync(
      join(one.home, "audit.yaml"),
      "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, resources: [{resources: [secrets]}]}]}",
    );
    await one.sh(
      "kubun up --name ha --detach --secrets-encryption --apiserver-arg audit-policy-file=audit.yaml --apiserver-arg audit-log-path=/var/log/audit.log",
    );
    kubeconfig = await one.sh("kubun kubeconfig");
  }, TIMEOUT);
  afterAll(() => network?.[Symbol.asyncDispose](), TIMEOUT);

  test(
    "a running cluster grows without a restart, and only a control plane's token brings its keys and settings",
    async () => {
      const pid = async () =>
        (await statusOf(one)).components.find(({ name }) => name === "kube-apiserver")!.pid;
      const before = await pid();
      await kubectl(one, "create secret generic before --from-literal=key=value");
      const [workerLine, line] = [await tokenLine(one, ""), await tokenLine(one)];
      const key = line.split(".").at(-1)!;
      expect(await failure(two, `${workerLine}.${key} --control-plane`)).toContain(
        "this token is for workers only",
      );
      expect(await failure(two, line.replace(key, "0".repeat(key.length)))).toContain(
        "does not decrypt",
      );
      expect(existsSync(joinedDir(two))).toBe(false);
      await Promise.all([worker.sh(`${workerLine} --detach`), two.sh(`${line} --detach`)]);
      await eventually(async () => expect(await problemsOf(one)).toContain("TwoEtcdMembers"));
      await three.sh(`${line} --detach`);

      await eventually(async () =>
        expect(await roles(three)).toEqual([
          "one control-plane Ready",
          "three control-plane Ready",
          "two control-plane Ready",
          "worker worker Ready",
        ]),
      );
      expect(await pid()).toBe(before);
      await eventually(async () => expect(await leadersAmong([one, two, three])).toEqual([1, 1]));
      expect(await kubectl(three, "get secret before -o jsonpath={.data.key}")).toBe(btoa("value"));
      await until("the audit log", () =>
        readFileSync(join(three.dir, "log/audit.log"), "utf8").includes("/secrets/before"),
      );
      expect(
        (await worker.run(["sh", "-c", "find /var/lib/kubun -name ca.key -o -name sa.key"])).stdout,
      ).toBe("");
      await eventually(async () => expect(await endpointsOf(one, "kube-dns")).toHaveLength(3));
    },
    TIMEOUT,
  );

  test(
    "the first machine loses power under load: no acknowledged write is lost, the other nodes stay Ready, and Ingresses answer",
    async () => {
      await worker.sh(
        "mkdir www; echo served >www/index.html; busybox httpd -h www -p 8000 >/dev/null 2>&1",
      );
      await kubectl(one, `create service externalname web --external-name ${worker.address}`);
      // With the Lease, the first machine's gateway is sure to be the one that is lost.
      const spec = { holderIdentity: "one", leaseDurationSeconds: 600 };
      const held = JSON.stringify({
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: { name: "kubun-gateway" },
        spec,
      });
      await one.sh(`echo '${held}' >lease.json`);
      await kubectl(one, "create -n kube-system -f lease.json");
      await kubectl(one, "create ingress web '--rule=/*=web:8000'");
      const ingress = await poll("the Ingress's address", () =>
        kubectl(one, "get ingress web -o 'jsonpath={..loadBalancer.ingress[0].ip}'"),
      );
      const served = (from: TestHost, address: string) =>
        poll(`${address} from ${from.name}`, async () =>
          (await from.sh(`busybox timeout 2 busybox wget -qO- ${address} || true`)).includes(
            "served",
          ),
        );
      await served(worker, ingress);
      await using load = new Load(worker, kubeconfig, [one, two, three]);
      await load.progress(50);
      await cutOff(network, one);
      await killKubun(one);
      await load.progress(50);
      await expectTakeover([two, three], [worker]);
      await Promise.all([
        served(worker, ingress),
        served(two, "127.0.0.1"),
        served(three, "127.0.0.1"),
      ]);
      await kubectl(two, "delete ingress web");
      await load.check(two);
      expect([...load.notReady].filter((name) => name !== "one")).toEqual([]);
      expect(await problemsOf(two)).toContain("ControlPlaneDown");
    },
    TIMEOUT,
  );

  describe.skipIf(lacks(exhaustive))("failing in every way", () => {
    const start = (host: TestHost) =>
      host.sh(host === one ? "kubun up --name ha --detach" : "kubun join --detach");
    const others = (host: TestHost) => [one, two, three].filter((other) => other !== host);

    test(
      "a worker starts while the machine that it joined through is down, which then comes back",
      async () => {
        await worker.sh("kubun down; kubun join --detach");
        await poll("the worker", async () => (await statusOf(worker)).ready);
        await reconnect(network, one);
        await start(one);
        await untilHealthy([one, two, three]);
      },
      TIMEOUT,
    );

    test.each(["one", "two", "three"])(
      "%s is cut off until its node is NotReady, and no other node ever is",
      async (name) => {
        const host = [one, two, three].find((each) => each.name === name)!;
        await using load = new Load(worker, kubeconfig, [host, ...others(host)]);
        await load.progress(50);
        await cutOff(network, host);
        await expectTakeover(others(host), [worker]);
        expect(await leadersAmong([host])).toEqual([0, 0]);
        expect(await problemsOf(host)).toContain("QuorumLost");
        await until("its node to be NotReady", () => load.notReady.has(name), FAILOVER);
        await reconnect(network, host);
        await untilHealthy([one, two, three]);
        await load.check(host);
        expect([...load.notReady]).toEqual([name]);
      },
      TIMEOUT,
    );

    test(
      "the machines are upgraded one at a time under load, with the same containers",
      async () => {
        await two.sh(
          `mkdir -p box/bin; cp $(command -v busybox) box/bin; kubun image build box -t kubun.dev/box:local`,
        );
        await kubectl(
          two,
          `run box --image kubun.dev/box:local --overrides '{"spec":{"nodeName":"two","terminationGracePeriodSeconds":0}}' -- /bin/busybox sleep 9999`,
        );
        const container = () =>
          kubectl(
            one,
            "get pod box -o jsonpath={.status.containerStatuses[?\\(@.ready==true\\)].containerID}",
          );
        const before = await poll("the pod", container);
        await using load = new Load(worker, kubeconfig, [one, two, three]);
        for (const host of [one, two, three]) {
          const { pid } = (await statusOf(host)).components.find(
            ({ name }) => name === "kube-apiserver",
          )!;
          await host.sh(`kill ${pid}; while [ -e /proc/${pid}/fd/0 ]; do sleep 0.1; done`);
          await load.progress(20);
          await start(host);
          await untilHealthy([one, two, three]);
        }
        await load.check(three);
        expect([...load.notReady]).toEqual([]);
        expect(await container()).toBe(before);
      },
      TIMEOUT,
    );

    test(
      "all machines are killed, and start one after the other",
      async () => {
        await Promise.all([one, two, three].map(killKubun));
        expect(await start(three)).toContain("etcd has no quorum");
        await start(one);
        await start(two);
        await untilHealthy([one, two, three]);
      },
      TIMEOUT,
    );

    test(
      "a dead worker is removed, and cannot come back without a token",
      async () => {
        await killKubun(worker);
        await two.sh("kubun machines remove worker");
        await worker.run(["kubun", "join", "--detach"], { timeout: SETTLE });
        expect(await kubectl(two, "get nodes -o name")).not.toContain("worker");
        await worker.sh("kubun leave --force");
      },
      TIMEOUT,
    );

    test(
      "a join that is blocked or killed leaves the quorum as it was, and the same line completes it",
      async () => {
        const line = await tokenLine(three);
        await worker.sh(
          "nft add table inet block; nft 'add chain inet block in { type filter hook input priority 0; }'; nft add rule inet block in tcp dport 2380 drop",
        );
        expect(await failure(worker, `${line} --detach`)).toContain("open TCP port 2380");
        expect(existsSync(joinedDir(worker))).toBe(false);
        await untilHealthy([one, two, three]);

        await worker.sh(`${line} --detach --data-dir=/var/lib/kubun/join >join.log 2>&1 &`);
        await poll("a learner", async () => (await problemsOf(one)).includes("JoinIncomplete"));
        await killKubun(worker);
        await worker.sh("nft delete table inet block");
        await worker.sh(`${line} --detach`);
        await untilHealthy([one, two, three, worker]);
      },
      TIMEOUT,
    );

    test(
      "the first machine leaves, and a dead one is removed",
      async () => {
        expect(await failure(two, "kubun machines remove three")).toContain("is running");
        await one.sh("kubun leave --data-dir /var/lib/kubun/clusters/ha");
        await killKubun(worker);
        await poll("the removal", () => two.sh("kubun machines remove worker"));
        expect(await roles(two)).toEqual(["three control-plane Ready", "two control-plane Ready"]);
        expect(await failure(worker, "kubun join --detach")).toContain(
          "was removed from the cluster",
        );
        await worker.sh("kubun leave");
        await worker.sh(`${await tokenLine(two, "")} --detach`);
        await expectTakeover([two, three], [worker]);
      },
      TIMEOUT,
    );

    test(
      "a lost quorum is recovered on the last machine, with its pods and workers, and the cluster grows again",
      async () => {
        const container = () =>
          kubectl(two, "get pod box -o jsonpath={.status.containerStatuses[0].containerID}");
        const before = await container();
        expect(await failure(two, "kubun machines recover --force")).toContain("etcd has a quorum");
        await three[Symbol.asyncDispose]();
        await poll("the loss", async () => (await problemsOf(two)).includes("QuorumLost"));
        expect(await failure(two, "kubun machines remove three")).toContain(
          "kubun machines recover",
        );
        await two.sh(
          "kubun machines recover --force; kubun join --detach; kubun machines remove three",
        );
        await one.sh(`rm admin.conf; ${await tokenLine(two)} --detach`);
        await expectTakeover([two, one], [worker]);
        expect(await container()).toBe(before);
      },
      TIMEOUT,
    );
  });
});

describe.skipIf(lacks(...needs, exhaustive))(
  "control plane machines, failing in every way,",
  () => {
    test(
      "on an external etcd: two tolerate the loss of one, and get its client certificate",
      async () => {
        await using network = await TestNetwork.create();
        const [store, one, two] = [
          await network.host("store"),
          await network.host("one"),
          await network.host("two"),
        ];
        const pki = Pki.open(join(one.home, "etcd-pki"));
        pki.leaf({ name: "server", commonName: "etcd", hosts: [store.address], peer: true });
        pki.leaf({ name: "client", commonName: "client" });
        const [url, dir] = [`https://${store.address}:2379`, join(one.home, "etcd-pki")];
        await store.sh(`kubun etcd --data-dir=etcd --listen-client-urls=${url} --advertise-client-urls=${url} --client-cert-auth \
        --trusted-ca-file=${dir}/ca.crt --cert-file=${dir}/server.crt --key-file=${dir}/server.key >etcd.log 2>&1 &`);
        await poll("the cluster", () =>
          one.sh(
            `kubun up --detach --etcd-servers=${url} --etcd-cafile=${dir}/ca.crt --etcd-certfile=${dir}/client.crt --etcd-keyfile=${dir}/client.key`,
          ),
        );
        await two.sh(`${await tokenLine(one)} --detach`);
        expect(readFileSync(join(joinedDir(two), "cluster.json"), "utf8")).not.toContain(dir);
        expect(await problemsOf(two)).not.toContain("TwoEtcdMembers");
        expect(await leadersAmong([one, two])).toEqual([1, 1]);
        await using load = new Load(store, await one.sh("kubun kubeconfig"), [one, two]);
        await load.progress(50);
        await killKubun(one);
        await expectTakeover([two], []);
        await load.check(two);
        await two.sh("kubun machines remove one");
        expect(await roles(two)).toEqual(["two control-plane Ready"]);
      },
      TIMEOUT,
    );

    test.skipIf(lacks(history, ["libfaketime", fakeClocks.some(existsSync)]))(
      "a cluster of the first release grows to five, renews its certificates on day 800, and outlives two",
      async () => {
        await using release = await checkOutRelease("b3dfc06");
        using clock = new Clock();
        await using network = await TestNetwork.create();
        const planes: TestHost[] = [];
        for (const name of ["one", "two", "three", "four", "five"])
          planes.push(await network.host(name));
        const [one, two, three] = planes as [TestHost, TestHost, TestHost];
        one.install(release.program);
        await one.sh(
          "kubun up --detach; kubectl --kubeconfig .kubun/admin.kubeconfig create configmap old; kubun down",
        );
        one.install(program);
        await one.sh("kubun up --detach");
        const line = await tokenLine(one);
        await Promise.all(planes.slice(1).map((host) => host.sh(`${line} --detach`)));

        clock.jump(800 * DAY);
        const isRenewed = (host: TestHost, name: string): boolean => {
          const file = join(host === one ? join(one.home, ".kubun") : joinedDir(host), "pki", name);
          return expiryOf(readFileSync(file, "utf8")) > Date.now() + 800 * DAY * 1000;
        };
        await poll("renewals", async () =>
          planes.every((host) =>
            ["etcd/member.crt", "apiserver.crt", "admin.crt"].every((name) =>
              isRenewed(host, name),
            ),
          ),
        );
        // Its new connections need the renewed certificates on both ends.
        await killKubun(three);
        await three.sh("kubun join --detach");
        await untilHealthy(planes);
        await Promise.all([one, two].map(killKubun));
        expect(
          await poll("a write", () =>
            kubectl(three, "annotate configmap old --overwrite survived=true"),
          ),
        ).toContain("annotated");
      },
      TIMEOUT,
    );
  },
);
