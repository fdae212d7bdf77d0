// A cluster of three nodes: the machine, and two hosts of network namespaces.
//
// @slow-variants containerd
// @long
// @reads src/cluster/node/ src/cluster/steps/ src/cluster/machine/hosts/
// @reads src/kind/control-plane/wait-for-api.ts src/kind/node/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { identifyProcess } from "../../../src/platform/process.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { kubun, ok, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { machineState, settledMachine } from "../support/machine.ts";
import { kubectlOnPath, root } from "../support/tools.ts";

let cluster: TestCluster;
const before = await settledMachine();
beforeAll(async () => {
  cluster = await TestCluster.up(["--nodes=3"]);
  await buildBox(cluster);
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

interface Node {
  metadata: { name: string };
  spec: { podCIDR: string; unschedulable?: boolean };
  status: {
    addresses: { type: string; address: string }[];
    conditions: { type: string; status: string }[];
  };
}
interface Pod {
  metadata: { name: string; uid: string };
  spec: { nodeName: string };
  status: {
    podIP: string;
    containerStatuses: {
      containerID: string;
      restartCount: number;
      state: { running: { startedAt: string } };
    }[];
  };
}
interface Status {
  ready: boolean;
  components: {
    name: string;
    node: string;
    healthy: boolean;
    message: string;
    pid: number;
    memory: number;
  }[];
  nodes: { name: string; ready: boolean; pods: number }[];
}

const nodes = async () => {
  const { items } = await cluster.json<{ items: Node[] }>(["get", "nodes"]);
  return items.map((n) => ({
    name: n.metadata.name,
    podCidr: n.spec.podCIDR,
    ip: n.status.addresses.find((a) => a.type === "InternalIP")!.address,
    ready: n.status.conditions.some((c) => c.type === "Ready" && c.status === "True"),
  }));
};
const pods = async (label = "app=hello") => {
  const { items } = await cluster.json<{ items: Pod[] }>(["get", "pods", "-l", label]);
  return items.map((p) => ({ name: p.metadata.name, node: p.spec.nodeName, ip: p.status.podIP }));
};
/** What would be different if a container had been restarted. */
const containers = async () => {
  const { items } = await cluster.json<{ items: Pod[] }>([
    "get",
    "pods",
    "-l",
    "app in (hello, client)",
  ]);
  return items
    .map(({ metadata, spec, status }) => {
      const c = status.containerStatuses[0]!;
      return [
        metadata.name,
        metadata.uid,
        spec.nodeName,
        status.podIP,
        c.containerID,
        c.restartCount,
        c.state.running?.startedAt,
      ].join(" ");
    })
    .sort();
};
const status = async () =>
  JSON.parse(
    (await kubun(["status", "-o", "json", `--data-dir=${cluster.dataDir}`])).stdout.replace(
      /^$/,
      "{}",
    ),
  ) as Status;
const processOf = async (node: string) =>
  (await status()).components.find((c) => c.node === node)!.pid;
const ready = (count: number) =>
  until(
    `${count} ready pods`,
    async () =>
      (await cluster.kubectl([
        "get",
        "deployment",
        "hello",
        "-o",
        "jsonpath={.status.readyReplicas}",
      ])) === String(count),
  );
const nodesReady = () =>
  until("every node to be ready", async () => (await nodes()).every((n) => n.ready));
const portOf = async (service: string) =>
  (
    await cluster.kubectl(["get", "service", service, "-o", "jsonpath={.spec.ports[0].nodePort}"])
  ).trim();
const page = (url: string) => ok(["curl", "-sS", "--max-time", "5", url]);
/** Asks for pages one after the other inside a pod; returns their lines. */
const wget = async (pod: string, ...urls: string[]) =>
  (
    await cluster.kubectl(
      ["exec", pod, "--", "sh", "-c", urls.map((u) => `wget -qO- ${u}`).join(" && ")],
      { timeout: 20_000 },
    )
  )
    .trimEnd()
    .split("\n");
const times = <T>(count: number, value: T): T[] => Array<T>(count).fill(value);
const fromHello = (lines: string[]) => lines.every((l) => /^Hello from hello-/.test(l));

test("every node is ready, with an address and a pod network of its own", async () => {
  const all = await nodes();
  expect(all.map((n) => n.ready)).toEqual([true, true, true]);
  expect(new Set(all.map((n) => n.ip)).size).toBe(3);
  expect(new Set(all.map((n) => n.podCidr)).size).toBe(3);
});

test("six pods spread over all nodes, and have addresses of their node's network", async () => {
  await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
  await cluster.kubectl(["scale", "deployment/hello", "--replicas=6"]);
  await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
  const networks = new Map((await nodes()).map((n) => [n.name, n.podCidr.replace(/0\/24$/, "")]));
  const running = await pods();
  expect(running).toHaveLength(6);
  expect(new Set(running.map((p) => p.node))).toEqual(new Set(networks.keys()));
  for (const p of running) expect(p.ip).toStartWith(networks.get(p.node)!);
});

test("an image that was built is on every node", async () => {
  const clients = (await nodes()).map(({ name }, i) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `client${i}`, labels: { app: "client" } },
    spec: {
      nodeName: name,
      terminationGracePeriodSeconds: 0,
      containers: [
        { name: "c", image: BOX, command: ["sh", "-c", "echo here; while :; do sleep 3600; done"] },
      ],
    },
  }));
  await cluster.kubectl(["create", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items: clients }),
  });
  await cluster.kubectl([
    "wait",
    "--for=condition=Ready",
    "pod",
    "-l",
    "app=client",
    "--timeout=100s",
  ]);
  const listed = JSON.parse(
    (await kubun(["image", "list", "-o", "json", `--data-dir=${cluster.dataDir}`])).stdout,
  ) as {
    names: string[];
    nodes: string[];
  }[];
  expect(listed.find((i) => i.names.includes(BOX))!.nodes).toHaveLength(3);
});

describe("network", () => {
  test("every pod reaches every pod by its address", async () => {
    const servers = await pods();
    const expected = servers.map((s) => `Hello from ${s.name}`);
    for (const client of await pods("app=client"))
      expect(await wget(client.name, ...servers.map((s) => `http://${s.ip}:8080/`))).toEqual(
        expected,
      );
  });

  test("a service is reached from every node by address and by name", async () => {
    const ip = (
      await cluster.kubectl(["get", "service", "hello", "-o", "jsonpath={.spec.clusterIP}"])
    ).trim();
    for (const client of await pods("app=client")) {
      const lines = await wget(
        client.name,
        ...times(12, `http://${ip}/`),
        "http://hello/",
        "http://hello.default.svc.cluster.local/",
      );
      expect(lines).toSatisfy(fromHello);
      expect(
        new Set(lines).size,
        `backends that ${client.name} on ${client.node} reached`,
      ).toBeGreaterThan(1);
    }
    expect(await page(`http://${ip}/`)).toMatch(/^Hello from hello-/);
    // From the node itself, not from a pod of it.
    const inside = ["ip", "netns", "exec", `kubun-${cluster.state.id}-node2`];
    expect(await ok([...inside, "curl", "-sS", "--max-time", "5", `http://${ip}/`])).toMatch(
      /^Hello from hello-/,
    );
  });

  test("with externalTrafficPolicy Local, another node is answered only where an endpoint is", async () => {
    const [first, , third] = await nodes();
    const pod = (await pods()).find((p) => p.node === third!.name)!.name;
    await cluster.kubectl(["label", "pod", pod, "only=here"]);
    const spec = {
      type: "NodePort",
      externalTrafficPolicy: "Local",
      selector: { only: "here" },
      ports: [{ port: 8080 }],
    };
    const service = { apiVersion: "v1", kind: "Service", metadata: { name: "local" }, spec };
    await cluster.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(service) });
    const port = await portOf("local");
    const fromSecond = (ip: string) =>
      ok([
        "ip",
        "netns",
        "exec",
        `kubun-${cluster.state.id}-node2`,
        "curl",
        "-sS",
        "--max-time",
        "1",
        `http://${ip}:${port}/`,
      ]);
    expect(await until("the page", () => fromSecond(third!.ip))).toContain(pod);
    await until("the first node to answer itself", () => page(`http://${first!.ip}:${port}/`));
    await expect(fromSecond(first!.ip)).rejects.toThrow();
    await cluster.kubectl(["delete", "service", "local"]);
  });

  test("a node port answers at every node's address, from the machine and from pods", async () => {
    const port = await portOf("hello");
    const addresses = (await nodes()).map((n) => n.ip);
    for (const host of [...addresses, "127.0.0.1"])
      for (let i = 0; i < 4; i++)
        expect(await page(`http://${host}:${port}/`)).toMatch(/^Hello from hello-/);
    // Often enough that backends on the pod's own node, on the asked one and elsewhere all had
    // their turn.
    for (const client of await pods("app=client"))
      for (const host of addresses)
        expect(await wget(client.name, ...times(8, `http://${host}:${port}/`))).toSatisfy(
          fromHello,
        );
  });

  test("externalTrafficPolicy Local leads to pods of the receiving node, which see the client's address", async () => {
    const service = {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "local" },
      spec: {
        type: "NodePort",
        externalTrafficPolicy: "Local",
        selector: { app: "hello" },
        ports: [{ port: 80, targetPort: 8080 }],
      },
    };
    await cluster.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(service) });
    const port = await portOf("local");
    const running = await pods();
    // The machine's own address counts as the cluster's inside, so only the other two are asked
    // from outside.
    for (const node of (await nodes()).slice(1)) {
      const own = running.filter((p) => p.node === node.name).map((p) => `Hello from ${p.name}\n`);
      await until(`${node.name} to serve the port`, () => page(`http://${node.ip}:${port}/`));
      for (let i = 0; i < 8; i++) expect(own).toContain(await page(`http://${node.ip}:${port}/`));
    }
  });
});

test("logs, exec, cp and port-forward reach pods on every node", async () => {
  const scratch = mkdtempSync(join(cluster.dir, "cp-"));
  for (const [i, client] of (await pods("app=client")).entries()) {
    expect(await cluster.kubectl(["logs", client.name])).toBe("here\n");
    expect(
      await cluster.kubectl(["exec", "-i", client.name, "--", "cat"], {
        stdin: `to ${client.node}`,
      }),
    ).toBe(`to ${client.node}`);
    writeFileSync(join(scratch, "up"), client.name);
    await cluster.kubectl(["cp", join(scratch, "up"), `${client.name}:/tmp/file`]);
    await cluster.kubectl(["cp", `${client.name}:/tmp/file`, join(scratch, `down${i}`)]);
    expect(readFileSync(join(scratch, `down${i}`), "utf8")).toBe(client.name);
  }
  for (const { name: node } of await nodes()) {
    const server = (await pods()).find((p) => p.node === node)!;
    const forward = Bun.spawn([kubectlOnPath(), "port-forward", server.name, ":8080"], {
      env: { ...process.env, ...cluster.env() },
      stdout: "pipe",
      stderr: "inherit",
    });
    try {
      const { value } = await forward.stdout.getReader().read();
      const port = /127\.0\.0\.1:(\d+)/.exec(new TextDecoder().decode(value))![1];
      expect(await page(`http://127.0.0.1:${port}/`)).toBe(`Hello from ${server.name}\n`);
    } finally {
      forward.kill();
      await forward.exited;
    }
  }
});

test("status shows the components of every node, with the process and memory of each", async () => {
  const s = await eventually(async () => {
    const now = await status();
    expect(now.ready).toBe(true);
    return now;
  });
  const names = (await nodes()).map((n) => n.name);
  expect(s.nodes.map((n) => n.name).sort()).toEqual([...names].sort());
  const pids = names.map((name) => {
    const own = s.components.filter((c) => c.node === name);
    expect(own.map((c) => c.name)).toEqual(expect.arrayContaining(["kubelet", "kube-proxy"]));
    expect(own.every((c) => c.healthy && c.memory > 10_000_000)).toBe(true);
    return own[0]!.pid;
  });
  expect(new Set(pids).size).toBe(3);
  expect(pids).not.toContain(cluster.state.pid);
});

describe("maintenance", () => {
  test("a drained node has no pods left of a deployment, and an uncordoned one gets pods again", async () => {
    const [, node] = await nodes();
    const drained = await cluster.kubectl([
      "drain",
      node!.name,
      "--ignore-daemonsets",
      "--force",
      "--timeout=100s",
    ]);
    expect(drained).toContain(`node/${node!.name} drained`);
    await ready(6);
    expect((await pods()).filter((p) => p.node === node!.name)).toEqual([]);
    expect(await cluster.kubectl(["get", "node", node!.name])).toContain(
      "Ready,SchedulingDisabled",
    );
    await cluster.kubectl(["uncordon", node!.name]);
    await cluster.kubectl(["scale", "deployment/hello", "--replicas=9"]);
    await ready(9);
    expect((await pods()).some((p) => p.node === node!.name)).toBe(true);
  });

  test("a cordoned node keeps its pods and gets no new ones", async () => {
    const [, , node] = await nodes();
    await cluster.kubectl(["cordon", node!.name]);
    const had = (await pods()).filter((p) => p.node === node!.name).length;
    await cluster.kubectl(["scale", "deployment/hello", "--replicas=12"]);
    await ready(12);
    expect((await pods()).filter((p) => p.node === node!.name)).toHaveLength(had);
    await cluster.kubectl(["uncordon", node!.name]);
    await cluster.kubectl(["scale", "deployment/hello", "--replicas=6"]);
    await until("the surplus to be gone", async () => (await pods()).length === 6);
  });

  test("a deleted node comes back, as its kubelet still runs", async () => {
    const [, , node] = await nodes();
    const uid = () =>
      cluster.kubectl(["get", "node", node!.name, "-o", "jsonpath={.metadata.uid}"]);
    const old = await uid();
    await cluster.kubectl(["delete", "node", node!.name]);
    await until("the node", async () => (await uid()) !== old);
    await nodesReady();
    await ready(6);
  });
});

describe("crashes", () => {
  test("a node's process that is killed is started again and adopts its containers", async () => {
    const [, node] = await nodes();
    const running = await containers();
    const pid = await processOf(node!.name);
    process.kill(pid, "SIGKILL");
    await until("another process", async () => {
      const s = await status();
      const own = s.components.filter((c) => c.node === node!.name);
      return own.length > 0 && own.every((c) => c.healthy && c.pid !== pid && c.pid > 0);
    });
    expect(await containers()).toEqual(running);
    const [pod] = (await pods()).filter((p) => p.node === node!.name);
    if (pod)
      expect(
        await cluster.kubectl(["exec", pod.name, "--", "bun", "-e", "console.log(6 * 7)"]),
      ).toBe("42\n");
    await nodesReady();
  });

  test("kill -9 of kubun and up again: all nodes are there, no container was restarted", async () => {
    const running = await containers();
    const { pid } = cluster.state;
    process.kill(pid, "SIGKILL");
    await until("the process to end", () => !identifyProcess(pid));
    // Without --nodes it has as many as before.
    cluster.flags.splice(cluster.flags.indexOf("--nodes=3"), 1);
    await cluster.start();
    await nodesReady();
    expect((await status()).nodes).toHaveLength(3);
    expect(await containers()).toEqual(running);
    const port = await portOf("hello");
    for (const { ip } of await nodes())
      expect(await page(`http://${ip}:${port}/`)).toMatch(/^Hello from hello-/);
    for (const client of await pods("app=client"))
      expect(await wget(client.name, "http://hello/")).toSatisfy(fromHello);
  });

  test("status reports a node that hangs", async () => {
    const [, node] = await nodes();
    const pid = await processOf(node!.name);
    process.kill(pid, "SIGSTOP");
    try {
      const s = await status();
      expect(s.ready).toBe(false);
      expect(s.components.find((c) => c.node === node!.name)!.message).toStartWith(
        "does not answer",
      );
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await until("the node to be well", async () => (await status()).ready);
  });

  test.skipIf(lacks(exhaustive))(
    "a node that is silent for the grace period is NotReady until it is back",
    async () => {
      const [, node] = await nodes();
      const pid = await processOf(node!.name);
      process.kill(pid, "SIGSTOP");
      try {
        await until(
          "the node to be lost",
          async () => !(await nodes()).find((n) => n.name === node!.name)!.ready,
        );
        await eventually(async () =>
          expect(
            await cluster.kubectl([
              "get",
              "node",
              node!.name,
              "-o",
              "jsonpath={.spec.taints[*].key}",
            ]),
          ).toContain("node.kubernetes.io/unreachable"),
        );
      } finally {
        process.kill(pid, "SIGCONT");
      }
      await nodesReady();
    },
  );
});

describe("another number of nodes", () => {
  test("a running cluster says that it has to be stopped first", async () => {
    const r = await kubun(["up", "--detach", ...cluster.flags, "--nodes=2"]);
    expect(r.stderr).toContain("--nodes 2: the cluster in");
    expect(r.code).toBe(2);
  });

  test("fewer: the last node is removed with its data, and the others' containers stay", async () => {
    const all = await nodes();
    const last = all.at(-1)!;
    const kept = (await containers()).filter((c) => !c.includes(` ${last.name} `));
    process.kill(cluster.state.pid, "SIGTERM");
    await until("the process to end", () => !identifyProcess(cluster.state.pid));
    const r = await kubun(["up", "--detach", ...cluster.flags, "--nodes=2"]);
    expect(r, r.stderr).toMatchObject({ code: 0 });
    expect((await nodes()).map((n) => n.name)).toEqual(all.slice(0, 2).map((n) => n.name));
    await ready(6);
    expect(await containers()).toEqual(expect.arrayContaining(kept));
    expect((await pods("app in (hello, client)")).filter((p) => p.node === last.name)).toEqual([]);
    const machine = machineState();
    const { id } = cluster.state;
    expect(machine.namespaces.filter((n) => n.includes(`kubun-${id}-node`))).toHaveLength(1);
    expect(machine.cgroups.filter((c) => c.includes(`/kubun-${id}/node3`))).toEqual([]);
    expect(existsSync(join(cluster.dataDir, "node3"))).toBe(false);
  });

  test("more: another node joins", async () => {
    const running = await containers();
    process.kill(cluster.state.pid, "SIGKILL");
    await until("the process to end", () => !identifyProcess(cluster.state.pid));
    cluster.flags.push("--nodes=4");
    await cluster.start();
    expect((await nodes()).map((n) => n.ready)).toEqual([true, true, true, true]);
    expect(await containers()).toEqual(running);
    await cluster.kubectl(["scale", "deployment/hello", "--replicas=12"]);
    await ready(12);
    const placed = await pods();
    expect(new Set(placed.map((p) => p.node)).size).toBe(4);
    const [client] = await pods("app=client");
    const lines = await wget(client!.name, ...placed.map((p) => `http://${p.ip}:8080/`));
    expect(lines).toEqual(placed.map((p) => `Hello from ${p.name}`));
  });
});

describe("down", () => {
  test("after kill -9 it leaves the machine as it was, and running it twice is fine", async () => {
    process.kill(cluster.state.pid, "SIGKILL");
    const first = await kubun(["down", `--data-dir=${cluster.dataDir}`]);
    expect(first, first.stderr).toMatchObject({ code: 0, stderr: "" });
    expect(machineState()).toEqual(before);
    const second = await kubun(["down", `--data-dir=${cluster.dataDir}`]);
    expect(second, second.stderr).toMatchObject({ code: 0 });
    expect(machineState()).toEqual(before);
  });

  test("up after down starts the pods of all nodes again, and down of a running cluster leaves nothing either", async () => {
    await cluster.start();
    await ready(12);
    const node = (await nodes()).find((n) => n.name.endsWith("-2"))!;
    // A process that was stopped must not keep down from ending it.
    process.kill(await processOf(node.name), "SIGSTOP");
    const r = await kubun(["down", "--purge", `--data-dir=${cluster.dataDir}`]);
    expect(r, r.stderr).toMatchObject({ code: 0 });
    expect(machineState()).toEqual(before);
    expect(existsSync(cluster.dataDir)).toBe(false);
  });
});
