// Two clusters with isolated nodes on one machine: one of root, and one of an ordinary user. The
// tests are steps of one story.
//
// @long
// @reads src/cluster/node/ src/cluster/providers/ src/cluster/machine/namespaces/ src/kind/node/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, userCommand } from "../support/ordinary-user.ts";

const names = ["first", "second", "third"];

/**
 * If isolation fails, pods write to these mounts of the test's host, and not to the real machine.
 */
const GUARD = `
  mkdir /run/etc /run/etc.work
  mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc.work overlay /etc
  mount -t tmpfs -o mode=777 tmpfs /mnt`;

const FILES_AND_NETWORK = `
  find /run/etc /mnt /var/log; ip -o link; ip -4 route show table all; nft list ruleset; hostname
  cat /proc/sys/net/ipv4/ip_forward /proc/self/mountinfo`;

/** ps runs alone: in a pipeline it can list the next command, which is `sh` until its exec. */
const LEFTOVERS = `
  processes=$(ps -eo stat=,comm=)
  echo "$processes" | awk '$1 !~ /Z/ && $2 != "ps" { print $2 }'
  ss -Hltun; find /sys/fs/cgroup /run /var/lib -name 'kubun*'`;

const MOUNT_IN_TMP = "/tmp/kubun-isolated-mount";

/** A PV whose PVC has been deleted. */
const releasedVolume = (name: string, path: string): object => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name },
  spec: {
    accessModes: ["ReadWriteOnce"],
    capacity: { storage: "1Gi" },
    claimRef: { namespace: "default", name, uid: "gone" },
    hostPath: { path },
    persistentVolumeReclaimPolicy: "Delete",
  },
});

/** @param port the first of the machine's ports that the cluster takes */
const clusterSpec = (port: number) => ({
  apiVersion: "kubun.dev/v1alpha1",
  kind: "ClusterSpec",
  networking: { podCIDR: "10.244.0.0/16", serviceCIDR: "10.96.0.0/16" },
  nodes: {
    count: 3,
    isolated: true,
    perNode: [
      { name: "first" },
      {
        name: "second",
        labels: { "node-role.kubernetes.io/edge": "yes" },
        kubeletArgs: ["max-pods=7"],
      },
      { name: "third", taints: ["special:NoSchedule"] },
    ],
    mounts: [
      { hostPath: "shared", nodePath: "/var/run/shared" },
      { node: "first", hostPath: "shared", nodePath: MOUNT_IN_TMP },
      { node: "third", hostPath: "shared", nodePath: "/var/lib/kubelet/seccomp" },
      { node: "second", hostPath: "shared/mine", nodePath: "/etc/mine", readOnly: true },
    ],
    files: [{ nodePath: "/etc/given/file", content: "given\n" }],
    dnsSearch: ["corp.test"],
    portMappings: [
      ...names.map((node, index) => ({ node, nodePort: 80, hostPort: port + index })),
      { node: "second", nodePort: 80, hostPort: port, protocol: "UDP" },
      { node: "third", nodePort: 30080, listenAddress: "0.0.0.0" },
    ],
  },
});

const WRITER = `
  const { appendFileSync } = require("fs"), name = process.env.NODE;
  for (const dir of ["/node-etc", "/data", "/shared"]) appendFileSync(dir + "/written", name + "\\n");
  process.on("SIGTERM", () => process.exit(appendFileSync("/shared/stopped", name + "\\n")));
  Bun.serve({ port: 8080, idleTimeout: 0, fetch: () => new Response(name) });
  await Bun.udpSocket({ port: 8080, socket: { data: (socket, _, port, address) => socket.send(name, port, address) } });`;

/**
 * Prints how many of 2,000 clients get the second node's answer. All connect before the first one
 * asks.
 */
const MANY_CLIENTS = `
  const { once } = require("events");
  const clients = Array.from({ length: 2000 }, () => require("net").connect(8001, "127.0.0.1"));
  await Promise.all(clients.map((client) => once(client, "connect")));
  const ask = (client) => (client.write("GET / HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n"), Promise.race([once(client, "data"), once(client, "close")]));
  console.log((await Promise.all(clients.map(ask))).filter((answer) => String(answer).endsWith("second")).length);
  process.exit();`;

const hostPaths = Object.entries({ "node-etc": "/etc", data: "/mnt/data", shared: "/run/shared" });
const labels = { app: "writer" };
const podSpec = {
  tolerations: [{ operator: "Exists" }],
  volumes: hostPaths.map(([name, path]) => ({
    name,
    hostPath: { path, type: "DirectoryOrCreate" },
  })),
  containers: [
    {
      name: "writer",
      image: "kubun.dev/bun",
      args: ["-e", WRITER],
      env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
      ports: ["TCP", "UDP"].map((protocol) => ({ containerPort: 8080, hostPort: 80, protocol })),
      volumeMounts: hostPaths.map(([name]) => ({ name, mountPath: `/${name}` })),
    },
  ],
};
const metadata = { name: "writer" };
const workload = [
  {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata,
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: podSpec } },
  },
  {
    apiVersion: "v1",
    kind: "Service",
    metadata,
    spec: { type: "NodePort", selector: labels, ports: [{ port: 8080, nodePort: 30080 }] },
  },
];
const ANY_NODE = /^(first|second|third)$/m;

describe.skipIf(lacks(...containers, "setpriv", "newuidmap", "slirp4netns", "curl", "/etc/subuid"))(
  "isolated nodes",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    let home: string;
    let before: string[];

    const root = (script: string, stdin?: string) =>
      host.sh(`export KUBECONFIG=$PWD/.kubun/admin.kubeconfig; ${script}`, {
        stdin,
        timeout: 300_000,
      });
    const user = (script: string, stdin?: string) =>
      host.ok(userCommand(home, script), { stdin, timeout: 300_000 });
    const clusters = [
      ["root", root, 8000],
      ["a user", user, 9000],
    ] as const;
    const answer = (script: string) =>
      until(script, () => host.sh(script), { productDelay: 80_000 });
    const ask = (port: number | string, address = "127.0.0.1") =>
      answer(`curl -fsS -m 5 http://${address}:${port}/`);
    const askNodes = (port: number) => Promise.all(names.map((_, index) => ask(port + index)));

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("laptop");
      await host.sh(GUARD);
      home = await addUser(host);
      before = [await host.sh(FILES_AND_NETWORK), await host.sh(LEFTOVERS)];
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    test.each(clusters)(
      "pods of %s write to /etc and /mnt/data and take port 80 on their nodes only",
      async (_, sh, port) => {
        await sh(
          "mkdir shared; echo mine >shared/mine; cat >spec.json; kubun up --detach --config spec.json",
          JSON.stringify(clusterSpec(port)),
        );
        await sh(
          "kubectl create -f -",
          JSON.stringify({ apiVersion: "v1", kind: "List", items: workload }),
        );
        expect(await askNodes(port)).toEqual(names);
        for (const name of names)
          expect(
            await sh(
              `kubun hosts exec ${name} -- sh -c 'hostname; cat /etc/written /mnt/data/written'`,
            ),
          ).toBe(`${name}\n`.repeat(3));

        expect(await host.sh(FILES_AND_NETWORK)).toBe(before[0]!);
        expect(await host.sh("ss -Hltun")).not.toMatch(/:(80|443|30080)\s/);
      },
    );

    test.each(clusters)("mounts and port mappings of %s reach the machine", async (_, sh, port) => {
      expect(await sh("sort shared/written")).toBe("first\nsecond\nthird\n");
      const read =
        "exec 2>&1; cat /etc/mine /etc/given/file; grep search /etc/resolv.conf; touch /etc/mine; exit 7";
      expect(await sh(`kubun hosts exec second -- sh -c '${read}' || echo $?`)).toMatch(
        /^mine\ngiven\nsearch corp.test\n.*Read-only file system\n7\n$/,
      );
      expect(
        await answer(
          `timeout 5 bash -c 'exec 3<>/dev/udp/127.0.0.1/${port}; echo >&3; head -c 6 <&3'`,
        ),
      ).toBe("second");
      const [, chosen] = /0\.0\.0\.0:(\d+)->30080\/TCP/.exec(await sh("kubun hosts list"))!;
      expect(await ask(chosen!, host.address)).toMatch(ANY_NODE);
    });

    test.each(clusters)("the nodes of %s get images from the machine's files", async (_, sh) => {
      await sh("mkdir scratch; ln -s $PWD/scratch link");
      expect(await sh("TMPDIR=$PWD/link kubun image build shared -t box:built")).toContain(
        "box:built",
      );
    });

    test.each(clusters)(
      "the nodes of %s get images from the machine's /run",
      async (_, sh, port) => {
        const dir = `/run/archives-${port}`;
        await host.sh(`mkdir -m 777 ${dir}`);
        await sh(
          `mkdir box; printf 'FROM scratch\\nCOPY Dockerfile /' >box/Dockerfile; kubun image build box -t box:run --output ${dir}/box.tar`,
        );
        expect(await sh(`kubun image import ${dir}/box.tar`)).toContain("box:run");
        expect(
          await sh(
            `data=$PWD/.kubun; cd ${dir}; kubun hosts exec --data-dir $data first -- hostname`,
          ),
        ).toBe("first\n");
      },
    );

    test.each(clusters)(
      "a node of %s has a mount below /var/lib/kubelet at that path",
      async (_, sh) => {
        expect(await sh("kubun hosts exec third -- cat /var/lib/kubelet/seccomp/mine")).toBe(
          "mine\n",
        );
      },
    );

    test.each(clusters)(
      "a released hostPath PV of %s deletes the node's directory, and none of the machine",
      async (_, sh) => {
        const path = (await sh("mktemp -d /tmp/kubun-volume-XXXXXX")).trim();
        await using _directory = {
          [Symbol.asyncDispose]: async () => void (await sh(`rm -rf ${path}`)),
        };
        await sh(`kubun hosts exec first -- mkdir -p ${path}/data`);
        const items = [
          releasedVolume("own", path),
          releasedVolume("mount", MOUNT_IN_TMP),
          releasedVolume("in-mount", `${MOUNT_IN_TMP}/mine`),
        ];
        await sh("kubectl create -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
        await eventually(async () =>
          expect(
            await sh("kubectl get pv -o jsonpath='{.items[*].metadata.name}: {..message}'"),
          ).toStartWith(`mount: can't delete ${MOUNT_IN_TMP}: it contains a mount point`),
        );
        await sh(
          `test -d ${path}; kubun hosts exec first -- test ! -e ${path} -a -e ${MOUNT_IN_TMP}/mine`,
        );
      },
    );

    test("a mapping holds 2,000 connections at once, while the control plane and the main process stand still", async () => {
      const { components } = JSON.parse(await root("kubun status -o json")) as {
        components: { node: string; pid: number }[];
      };
      const pids = [
        ...new Set(components.filter(({ node }) => node === "").map(({ pid }) => pid)),
      ].join(" ");
      await root(`kill -STOP ${pids}`);
      await using _ = {
        [Symbol.asyncDispose]: async () => void (await root(`kill -CONT ${pids}`)),
      };
      expect(await host.ok([process.execPath, "-e", MANY_CLIENTS], { timeout: 100_000 })).toBe(
        "2000\n",
      );
    });

    test("each node has its own settings", async () => {
      const columns =
        ":metadata.labels.node-role\\.kubernetes\\.io/edge,:status.capacity.pods,:spec.taints[*].key";
      expect(
        await root(`kubectl get nodes --no-headers -o 'custom-columns=${columns}' | tr -s ' '`),
      ).toBe("<none> 110 <none>\nyes 7 <none>\n<none> 110 special\n");
    });

    test("the API server and pods reach Services", async () => {
      expect(
        await root("kubectl get --raw /api/v1/namespaces/default/services/writer:8080/proxy/"),
      ).toMatch(ANY_NODE);
      expect(
        await root(
          `kubectl exec ds/writer -- bun -p 'await (await fetch("http://writer:8080")).text()'`,
        ),
      ).toMatch(ANY_NODE);
    });

    describe.skipIf(lacks(exhaustive))("in test:all", () => {
      test.each(clusters)(
        "the containers of %s outlive kubun's processes, and the nodes' files outlive the containers",
        async (_, sh, port) => {
          const starts = () => sh("kubun hosts exec second -- cat /etc/written");
          await sh(
            `kill -9 $(kubun status -o json | sed -n 's/.*"pid": \\([1-9][0-9]*\\).*/\\1/p' | sort -u)`,
          );
          await until(
            "the restart",
            () => sh("kubun status; kubectl exec ds/writer -- bun --version"),
            { productDelay: 80_000 },
          );
          expect(await askNodes(port)).toEqual(names);
          expect(await starts()).toBe("second\n");

          const { rootless, namespaces = rootless } = JSON.parse(
            await sh("cat .kubun/cluster.json"),
          );
          // The next start writes below this path, and must not follow the link out of the node.
          await sh("kubun hosts exec second -- sh -c 'rm -r /etc/given; ln -s /mnt /etc/given'");
          await sh(`kill -9 ${namespaces.holder.pid}; kubun up --detach`);
          expect(await askNodes(port)).toEqual(names);
          expect(await starts()).toBe("second\nsecond\n");
        },
      );

      test("a clone runs with the same CIDRs, and without the source's mounts and ports", async () => {
        const written = await root("cat shared/written");
        expect(await root("kubun clone .kubun ./copy")).toContain(
          "none of the source's nodes.mounts",
        );
        await until(
          "the clone's pod",
          () => root("kubun hosts exec --data-dir copy third -- cat /run/shared/written"),
          {
            productDelay: 80_000,
          },
        );
        expect(
          await root("kubun config --data-dir copy; kubun down --data-dir copy --purge"),
        ).toContain("podCIDR: 10.244.0.0/16");
        expect(await root("cat shared/written")).toBe(written);
      });

      test("a port in use and a join are refused", async () => {
        expect(
          await root(
            "! kubun up --detach --data-dir busy --config spec.json 2>&1; kubun down --data-dir busy --purge",
          ),
        ).toContain("nodes.portMappings: port 8000 is not open on the machine: it is in use");
        expect(await root("! kubun token create 2>&1")).toContain(
          "cannot join a cluster with isolated nodes",
        );
      });
    });

    test("a purge stops the pods gracefully, and leaves only the mounted files", async () => {
      for (const [, sh] of clusters) {
        await sh("kubun down --purge; test ! -e .kubun");
        expect(await sh("cat shared/mine; sort shared/stopped")).toBe(
          "mine\nfirst\nsecond\nthird\n",
        );
      }
      expect([await host.sh(FILES_AND_NETWORK), await host.sh(LEFTOVERS)]).toEqual(before);
    });
  },
);
