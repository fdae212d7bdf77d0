// The usual paths of a node, on two nodes of a machine that has files of its own at some of them.
//
// @slow-variants containerd
// @long
// @reads src/cluster/node/ src/runtime/cni/ src/kind/node/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { OwnMachine } from "../support/own-machine.ts";

const DIRECTORIES = "/var/log/pods /var/log/containers /var/lib/kubelet /etc/cni /opt/cni";
const SETUP = `set -e
# Also the mounts that /run hides: containerd may look at any of them.
mount --make-rshared /
for dir in /etc /opt /var/lib /var/log; do
  mkdir -p /run/layers$dir/upper /run/layers$dir/work
  mount -t overlay -o lowerdir=$dir,upperdir=/run/layers$dir/upper,workdir=/run/layers$dir/work overlay $dir
done
rm -rf ${DIRECTORIES}
mkdir /var/log/pods /var/lib/kubelet
echo machine | tee /var/log/pods/theirs /var/lib/kubelet/theirs /var/log/syslog`;

let machine: OwnMachine;
let cluster: TestCluster;
let nodes: string[];

beforeAll(async () => {
  machine = await OwnMachine.boot();
  await machine.ok(["sh", "-c", SETUP]);
  cluster = await TestCluster.up(["--nodes=2"], { machine });
  await buildBox(cluster);
  nodes = (
    await cluster.kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"])
  ).split(" ");
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  await machine?.[Symbol.asyncDispose]();
});

interface Mount {
  path: string;
  mountPath: string;
  subPath?: string;
  readOnly?: boolean;
  mountPropagation?: string;
}

async function start(name: string, nodeName: string, mounts: Mount[] = []): Promise<void> {
  const container = {
    name: "c",
    image: BOX,
    command: ["sh", "-c", `echo from ${name}; sleep 1000`],
    securityContext: { privileged: true },
    volumeMounts: mounts.map(({ path: _, ...mount }, i) => ({ name: `v${i}`, ...mount })),
  };
  const volumes = mounts.map(({ path }, i) => ({
    name: `v${i}`,
    hostPath: { path, type: "Directory" },
  }));
  const spec = { nodeName, terminationGracePeriodSeconds: 0, containers: [container], volumes };
  await cluster.kubectl(["create", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec }),
  });
  await cluster.kubectl(["wait", `pod/${name}`, "--for=condition=Ready", "--timeout=100s"]);
}

const inPod = async (pod: string, script: string) =>
  (await cluster.kubectl(["exec", pod, "--", "sh", "-c", script])).trim();
const onMachine = async () =>
  (await machine.run(["sh", "-c", `find ${DIRECTORIES} | sort`])).stdout.trim().split("\n");

test("a hostPath of /var/log has the machine's logs and those of the node's containers, by upstream's names", async () => {
  await Promise.all(
    nodes.map((node, i) =>
      start(`logs${i}`, node, [{ path: "/var/log", mountPath: "/var/log", readOnly: true }]),
    ),
  );
  for (const pod of ["logs0", "logs1"]) {
    const [uid, id] = (
      await cluster.kubectl([
        "get",
        "pod",
        pod,
        "-o",
        "jsonpath={.metadata.uid} {.status.containerStatuses[0].containerID}",
      ])
    ).split(/ .*\/\//);
    const link = `${pod}_default_c-${id}.log`;
    expect(await inPod(pod, "ls /var/log/containers")).toBe(link);
    expect(await inPod(pod, `busybox readlink /var/log/containers/${link}`)).toBe(
      `/var/log/pods/default_${pod}_${uid}/c/0.log`,
    );
    expect(await inPod(pod, "cat /var/log/containers/*.log")).toEndWith(`stdout F from ${pod}`);
    expect(await inPod(pod, "cat /var/log/syslog")).toBe("machine");
  }
});

test("a link is removed with its container", async () => {
  await start("brief", nodes[1]!);
  expect(await inPod("logs1", "ls /var/log/containers")).toContain("brief_default_c-");
  await cluster.kubectl(["delete", "pod", "brief"]);
  await until(
    "the link to go",
    async () => !(await inPod("logs1", "ls /var/log/containers")).includes("brief"),
  );
});

test("the node's directories are the same by their own path, by a sub-path and below /", async () => {
  await start("agent", nodes[1]!, [
    { path: "/", mountPath: "/host", mountPropagation: "HostToContainer" },
    { path: "/var/lib", mountPath: "/sub", subPath: "kubelet/pods" },
    { path: "/var/lib/kubelet/pods", mountPath: "/pods", mountPropagation: "Bidirectional" },
    { path: "/var/lib", mountPath: "/shared", mountPropagation: "Bidirectional" },
    { path: "/var/run/netns", mountPath: "/netns", mountPropagation: "HostToContainer" },
    { path: "/etc/cni", mountPath: "/cni" },
    { path: "/opt/cni/bin", mountPath: "/plugins" },
  ]);
  const uid = await cluster.kubectl(["get", "pod", "agent", "-o", "jsonpath={.metadata.uid}"]);
  for (const dir of ["/pods", "/sub", "/host/var/lib/kubelet/pods"])
    expect(await inPod("agent", `ls ${dir}`)).toContain(uid);
  expect(await inPod("agent", "ls /host/run/netns")).toBe(await inPod("agent", "ls /netns"));
  await inPod(
    "agent",
    `cd /pods/${uid} && busybox mkdir m && busybox mount -t tmpfs tmpfs m && echo mounted >m/file`,
  );
  expect(await machine.ok(["cat", `${cluster.dataDir}/node2/kubelet/pods/${uid}/m/file`])).toBe(
    "mounted\n",
  );
  expect(await machine.ok(["ls", "/var/lib/kubelet"])).toBe("theirs\n");
});

test("a pod that writes where another node's pods do gets an Event that names --isolate-nodes", async () => {
  const events = ["get", "events", "--field-selector=reason=SharedHostPath", "-o"];
  await eventually(async () =>
    expect(
      await cluster.kubectl([...events, "jsonpath={..involvedObject.name} {..message}"]),
    ).toMatch(/^agent .* hostPath \/var\/lib, \/etc\/cni, .*--isolate-nodes/),
  );
});

// As the daemon of Multus does.
test("a pod finds the plugin of the node's network in /opt/cni/bin, and runs it on the node", async () => {
  const { plugins } = JSON.parse(await inPod("agent", "cat /cni/net.d/*.conflist"));
  const script = `test -f /plugins/${plugins[0].type} &&
    echo {} | CNI_COMMAND=VERSION busybox chroot /host /opt/cni/bin/${plugins[0].type}`;
  expect(JSON.parse(await inPod("agent", script)).supportedVersions).toContain("0.4.0");
});

test("a CNI plugin that a pod installs runs with the node's /etc/cni/net.d and a namespace in /var/run/netns", async () => {
  const plugin = `#!/bin/sh
[ "$CNI_COMMAND" = ADD ] || exit 0
nsenter --net="$CNI_NETNS" true && echo "$(cat /etc/cni/net.d/token) $CNI_NETNS" >/etc/cni/net.d/seen
${process.execPath} -e 'console.log(JSON.stringify((await Bun.stdin.json()).prevResult))'`;
  await cluster.kubectl(
    [
      "exec",
      "-i",
      "agent",
      "--",
      "sh",
      "-c",
      "cat >/plugins/chained && busybox chmod +x /plugins/chained",
    ],
    {
      stdin: plugin,
    },
  );
  const config = JSON.parse(await inPod("agent", "cat /cni/net.d/*.conflist")) as {
    plugins: object[];
  };
  config.plugins.push({ type: "chained" });
  await cluster.kubectl(
    [
      "exec",
      "-i",
      "agent",
      "--",
      "sh",
      "-c",
      "cd /cni/net.d && echo secret >token && cat >$(ls *.conflist)",
    ],
    {
      stdin: JSON.stringify(config),
    },
  );
  await start("chained", nodes[1]!);
  const [token, netns] = (await inPod("agent", "cat /cni/net.d/seen")).split(" ") as [
    string,
    string,
  ];
  expect([token, netns.slice(0, 19)]).toEqual(["secret", "/var/run/netns/cni-"]);
  const ip = await cluster.kubectl(["get", "pod", "chained", "-o", "jsonpath={.status.podIP}"]);
  expect(
    await inPod(
      "agent",
      `busybox nsenter -n${netns.replace("/var/run", "")} busybox ip -4 addr show eth0`,
    ),
  ).toContain(`${ip}/`);
});

test("the machine gets only empty mount points, and down removes them", async () => {
  const theirs = [
    "/var/lib/kubelet",
    "/var/lib/kubelet/theirs",
    "/var/log/pods",
    "/var/log/pods/theirs",
  ];
  const points = ["/etc/cni", "/etc/cni/net.d", "/opt/cni", "/opt/cni/bin", "/var/log/containers"];
  expect((await onMachine()).sort()).toEqual([...theirs, ...points].sort());
  expect((await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`])).code).toBe(0);
  expect((await onMachine()).sort()).toEqual(theirs);
});
