// A whole kubelet on a runtime without processes: what it decides when containers and calls fail.
//
// @needs linux
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { toMilli } from "../api/quantity.ts";
import { coreEvents, nodes, pods } from "../client/resources.ts";
import { eventually, until } from "../testing/until.ts";
import { type MemoryNode, startMemoryNode } from "./testing/memory-runtime.ts";
import { container, IMAGE } from "./testing/node.ts";

const target = (name: string) => ({ ...pods, namespace: "default", name });
const conditionOf = (pod: core.Pod, type: string) =>
  pod.status?.conditions?.find((c) => c.type === type);
const named = (name: string, more: Partial<core.Container> = {}): core.Container => ({
  name,
  image: IMAGE,
  imagePullPolicy: "IfNotPresent",
  ...more,
});
const GRACE = { terminationGracePeriodSeconds: 30 };

describe("pods on one node", () => {
  let fixture: MemoryNode;
  let node: MemoryNode["node"];
  let runtime: MemoryNode["runtime"];
  beforeAll(async () => {
    fixture = await startMemoryNode();
    ({ node, runtime } = fixture);
  });
  afterAll(() => fixture[Symbol.asyncDispose]());

  const callsOf = (name: string) => runtime.calls.filter((call) => call.split(/[ /]/)[1] === name);
  const called = (call: string) =>
    until(call, () => runtime.calls.includes(call), { details: () => runtime.calls });
  const hasEvent = (name: string, text: string) =>
    eventually(async () => expect((await node.events(name)).join("\n")).toContain(text));
  const waiting = (name: string, reason: string) =>
    node.until(name, reason, (pod) => container(pod)?.state?.waiting?.reason === reason);
  const restarted = (name: string) =>
    node.until(
      name,
      "has restarted",
      (pod) => container(pod).restartCount === 1 && container(pod).state?.running,
    );
  async function ready(name: string, ...rest: [Partial<core.Container>?, Partial<core.PodSpec>?]) {
    await node.run(name, "", ...rest);
    return await node.waitForReady(name);
  }

  test.concurrent("only a failed pull reports a missing Secret (kubernetes#138432)", async () => {
    const spec = { imagePullSecrets: [{ name: "absent" }] };
    await ready("public", { image: "example.com/public" }, spec);
    await node.run("private", "", { image: "example.com/denied" }, spec);
    await hasEvent("private", "Unable to retrieve some image pull secrets (absent)");
    expect((await node.events("public")).join()).not.toContain("pull secrets");
  });

  test.concurrent("init containers run in order, and a deleted pod leaves nothing behind", async () => {
    const initContainers = [named("side", { restartPolicy: "Always" }), named("init")];
    const { metadata } = await node.run("order", "", {}, { initContainers });
    await called("start order/init");
    expect(await node.logs("order")).toContain("is waiting to start: PodInitializing");
    runtime.exit("order/init", 0);
    await node.waitForReady("order");
    await node.delete("order");
    await node.waitForDeletion("order");
    expect(callsOf("order").join()).toMatch(
      /^run order,start order.side,start order.init,start order.c,stop order.c \d,stop order.side \d$/,
    );
    await eventually(() =>
      expect([...runtime.names, ...readdirSync(join(node.rootDir, "pods"))]).not.toContainAnyValues(
        ["order", metadata.uid!],
      ),
    );
  });

  test.concurrent.each([
    ["Never", 0, "Succeeded"],
    ["Never", 3, "Failed"],
    ["OnFailure", 0, "Succeeded"],
  ] as const)(
    "with the restartPolicy %s, the exit code %d makes a pod %s",
    async (restartPolicy, exitCode, phase) => {
      const name = `${restartPolicy.toLowerCase()}-${exitCode}`;
      await ready(name, {}, { restartPolicy });
      runtime.exit(`${name}/c`, exitCode);
      expect((await node.waitForCompletion(name)).status).toMatchObject({
        phase,
        containerStatuses: [{ restartCount: 0, ready: false, state: { terminated: { exitCode } } }],
      });
      expect(await node.logs(name)).toBe("attempt 0\n");
      expect(node.kubelet.activePods.map(({ metadata }) => metadata.name)).not.toContain(name);
    },
  );

  test.concurrent.each(["Failed", "Succeeded"] as const)(
    "a pod that another client marks as %s keeps that phase, and is stopped",
    async (phase) => {
      const name = `marked-${phase.toLowerCase()}`;
      await ready(name);
      const { metadata } = await node.api.patch<core.Pod>(
        { ...target(name), subresource: "status" },
        "merge",
        { status: { phase } },
      );
      const options = { resourceVersion: metadata.resourceVersion };
      for await (const event of node.api.watch(
        { ...pods, namespace: "default" },
        options,
        new AbortController().signal,
      )) {
        const pod = event.object as core.Pod;
        if (pod.metadata.name !== name) continue;
        expect(pod.status?.phase).toBe(phase);
        if (container(pod).state?.terminated) break;
      }
    },
  );

  test.concurrent("a container restarts at once, then backs off, and keeps its previous log", async () => {
    await ready("crash");
    expect(await node.logs("crash", "?previous=true")).toContain("not found");
    runtime.exit("crash/c", 7);
    expect(container(await restarted("crash")).lastState?.terminated?.exitCode).toBe(7);
    expect(await node.logs("crash")).toBe("attempt 1\n");
    expect(await node.logs("crash", "?previous=true")).toBe("attempt 0\n");
    runtime.exit("crash/c", 7);
    await hasEvent("crash", "BackOff: Back-off restarting failed container");
    await node.until("crash", "runs again", (pod) => container(pod).restartCount === 2);
  });

  test.concurrent("a pod gets a new sandbox and IP when its sandbox dies", async () => {
    const before = await ready("sandbox", {}, GRACE);
    runtime.breakSandbox("sandbox");
    expect((await restarted("sandbox")).status?.podIP).not.toBe(before.status!.podIP);
    await hasEvent("sandbox", "SandboxChanged");
    expect(callsOf("sandbox").slice(2)).toEqual([
      "stop sandbox/c 30",
      "run sandbox",
      "start sandbox/c",
    ]);
  });

  test.concurrent("a pod that never restarts fails with its sandbox", async () => {
    const { status } = await ready("host", {}, { restartPolicy: "Never", hostNetwork: true });
    expect(status?.podIP).toBe("127.0.0.1");
    runtime.breakSandbox("host");
    expect((await node.waitForCompletion("host")).status?.phase).toBe("Failed");
    expect((await node.events("host")).join()).not.toContain("SandboxChanged");
  });

  test.concurrent.each(["livenessProbe", "startupProbe"])(
    "a failed %s stops the container with the probe's grace period",
    async (field) => {
      const name = field.toLowerCase();
      const probe = {
        exec: { command: ["false"] },
        periodSeconds: 1,
        failureThreshold: 1,
        terminationGracePeriodSeconds: 9,
      };
      await node.run(name, "", { [field]: probe }, GRACE);
      await eventually(() =>
        expect(callsOf(name).slice(2, 4)).toEqual([`stop ${name}/c 9`, `start ${name}/c`]),
      );
    },
  );

  test.concurrent("a new image replaces only its container", async () => {
    await ready("image", {}, { ...GRACE, containers: [named("other")] });
    await node.api.patch(target("image"), "strategic", {
      spec: { containers: [{ name: "c", image: "kubun.test/app:2" }] },
    });
    await restarted("image");
    expect(callsOf("image").slice(3)).toEqual(["stop image/c 30", "start image/c"]);
  });

  test.concurrent.each(["create", "start"])(
    "a container that fails to %s holds back no other, and is retried",
    async (verb) => {
      const call = `${verb} ${verb}/c`;
      runtime.failing.add(call);
      await node.run(verb, "", {}, { containers: [named("other")] });
      await called(`start ${verb}/other`);
      await hasEvent(verb, `cannot ${call}`);
      runtime.failing.delete(call);
      await node.waitForReady(verb);
    },
  );

  test.concurrent("a pod is ready to start containers before its image is pulled (kubernetes#134660, #135300)", async () => {
    runtime.failing.add("run pull").add("pull kubun.test/absent:1");
    await node.run("pull", "", { image: "kubun.test/absent:1" });
    await hasEvent("pull", "FailedCreatePodSandBox");
    expect(conditionOf(await node.pod("pull"), "PodReadyToStartContainers")).toMatchObject({
      status: "False",
      message: expect.stringContaining("sandbox"),
    });
    runtime.failing.delete("run pull");
    await node.until(
      "pull",
      "has a sandbox",
      (pod) => conditionOf(pod, "PodReadyToStartContainers")?.status === "True",
    );
    await hasEvent("pull", "Error: ErrImagePull");
    await eventually(async () =>
      expect(await node.logs("pull")).toMatch(/can't be pulled|failing to pull/),
    );
  });

  test.concurrent("a container starts when its missing ConfigMap appears", async () => {
    await node.run("config", "", { envFrom: [{ configMapRef: { name: "late" } }] });
    await waiting("config", "CreateContainerConfigError");
    await node.configMap("late", { a: "b" });
    await node.waitForReady("config");
  });

  test.concurrent("activeDeadlineSeconds fails a pod", async () => {
    await node.run("deadline", "", {}, { activeDeadlineSeconds: 3 });
    expect((await node.waitForCompletion("deadline")).status).toMatchObject({
      phase: "Failed",
      reason: "DeadlineExceeded",
    });
    await hasEvent("deadline", "DeadlineExceeded");
  });

  test.concurrent("a pod stays until its container can be stopped", async () => {
    await ready("stuck", {}, GRACE);
    runtime.failing.add("stop stuck/c 30");
    await node.delete("stuck");
    await hasEvent("stuck", "FailedKillPod");
    expect((await node.pod("stuck")).status?.phase).toBe("Running");
    runtime.failing.delete("stop stuck/c 30");
    await node.waitForDeletion("stuck");
  });

  test.concurrent("a sleep hook ends with the grace period (kubernetes#136598)", async () => {
    await ready("hook", { lifecycle: { preStop: { sleep: { seconds: 86_400 } } } });
    await node.delete("hook");
    await node.waitForDeletion("hook");
  });

  test.concurrent("a sidecar's liveness probe ends with the pod's deletion (kubernetes#141766)", async () => {
    const exec = (word: string) => ({ exec: { command: ["sidecar", word] } });
    const side = named("side", {
      restartPolicy: "Always",
      livenessProbe: { ...exec("live"), periodSeconds: 1 },
      readinessProbe: { ...exec("ready"), periodSeconds: 1 },
    });
    const lifecycle = { preStop: { sleep: { seconds: 8 } } };
    await ready("probed", { lifecycle }, { ...GRACE, initContainers: [side] });
    await until("a liveness probe", () => runtime.commands.includes("sidecar live"));
    await node.delete("probed");
    await node.waitForDeletion("probed");
    const commands = runtime.commands.filter((command) => command.startsWith("sidecar "));
    expect(commands.slice(-3)).toEqual(Array(3).fill("sidecar ready"));
  });

  test.concurrent("a readiness gate follows another client's condition", async () => {
    await node.run("gate", "", {}, { readinessGates: [{ conditionType: "open" }] });
    await node.until(
      "gate",
      "waits for its gate",
      (pod) => conditionOf(pod, "Ready")?.reason === "ReadinessGatesNotReady",
    );
    await node.api.patch({ ...target("gate"), subresource: "status" }, "strategic", {
      status: { conditions: [{ type: "open", status: "True" }] },
    });
    await node.waitForReady("gate");
  });

  test.concurrent("admission sees a label that the node has just been given (kubernetes#134445)", async () => {
    await node.api.patch({ ...nodes, name: "n1" }, "merge", {
      metadata: { labels: { disk: "ssd" } },
    });
    await ready("ssd", {}, { nodeSelector: { disk: "ssd" } });
    await node.run("hdd", "", {}, { nodeSelector: { disk: "hdd" } });
    expect((await node.waitForCompletion("hdd")).status?.reason).toBe("NodeAffinity");
    expect(callsOf("hdd")).toEqual([]);
  });

  test.concurrent("a restart of all containers shows in their last state (kubernetes#136964)", async () => {
    const restartPolicyRules = [
      { action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } },
    ];
    await ready(
      "all",
      {},
      {
        containers: [
          named("trigger", { restartPolicy: "Never", restartPolicyRules } as core.Container),
        ],
      },
    );
    runtime.exit("all/trigger", 42);
    expect(container(await restarted("all")).lastState?.terminated?.reason).toBe(
      "RestartingAllContainers",
    );
  });

  test.concurrent("a static pod follows its restart rules, and its mirror's status is restored (kubernetes#135031)", async () => {
    const restartPolicyRules = [{ action: "Restart", exitCodes: { operator: "In", values: [42] } }];
    const spec = {
      restartPolicy: "Never",
      containers: [{ ...named("c"), restartPolicy: "Never", restartPolicyRules }],
    };
    const file = join(node.manifests, "static.json");
    writeFileSync(
      file,
      JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "static" }, spec }),
    );
    await node.waitForReady("static-n1");
    runtime.exit("static-n1/c", 42);
    await restarted("static-n1");
    await node.api.patch({ ...target("static-n1"), subresource: "status" }, "strategic", {
      status: { conditions: [{ type: "Ready", status: "False" }] },
    });
    await node.waitForReady("static-n1");
    rmSync(file);
    await node.waitForDeletion("static-n1");
  });

  test.concurrent("a new pod with pod-level resources is not being resized (kubernetes#138049)", async () => {
    await ready(
      "level",
      {},
      { resources: { requests: { cpu: "10m" }, limits: { memory: "64Mi" } } },
    );
    expect(
      JSON.stringify(node.api.writes.filter((write) => write.target.name === "level")),
    ).not.toContain("PodResize");
  });

  test.concurrent("a memory limit is lowered although the runtime has no statistics (kubernetes#141100)", async () => {
    const sized = (memory: string) => ({
      name: "c",
      resources: { limits: { memory }, requests: { memory } },
    });
    await ready("lower", sized("64Mi"));
    await node.api.patch(target("lower"), "strategic", { spec: { containers: [sized("32Mi")] } });
    await hasEvent("lower", "ResizeCompleted");
    expect(callsOf("lower").slice(2)).toEqual(["resize lower/c"]);
  });

  test.concurrent("a volume of an unsupported type stops only its pod (kubernetes#144312)", async () => {
    await node.run(
      "vsphere",
      "",
      { volumeMounts: [{ name: "v", mountPath: "/v" }] },
      { volumes: [{ name: "v", vsphereVolume: { volumePath: "a" } }] },
    );
    await hasEvent("vsphere", "vsphereVolume");
  });

  test.concurrent("a pod with the longest name runs and logs", async () => {
    const name = "n".repeat(253);
    await ready(name);
    expect(await node.logs(name)).toBe("attempt 0\n");
  });

  test.concurrent("an image volume is pulled only once (kubernetes#138655)", async () => {
    const volumes = [
      { name: "v", image: { reference: "kubun.test/data:1", pullPolicy: "Always" as const } },
    ];
    await node.run(
      "volume",
      "",
      { volumeMounts: [{ name: "v", mountPath: "/v" }] },
      { volumes, activeDeadlineSeconds: 15 },
    );
    await node.waitForCompletion("volume");
    expect(runtime.calls.filter((call) => call === "pull kubun.test/data:1")).toHaveLength(1);
  });

  test("events name the API version and the UID of their object (kubernetes#134545, #139921)", async () => {
    const { metadata } = await node.node();
    await eventually(() => {
      const event = node.api
        .all<core.Event>(coreEvents)
        .find(({ reason }) => reason === "NodeAllocatableEnforced");
      expect(event?.involvedObject).toMatchObject({ apiVersion: "v1", uid: metadata.uid });
    });
  });

  test("/configz has the runtime's cgroup driver (kubernetes#134743)", async () => {
    expect(await (await node.get("/configz")).json()).toMatchObject({
      kubeletconfig: { cgroupDriver: "systemd" },
    });
  });

  describe("the kubelet API", () => {
    beforeAll(() => ready("web"));
    const LOGS = "/containerLogs/default/web/c";
    test.each<[string, number, RegExp]>([
      [`${LOGS}?tailLines=0`, 200, /^$/],
      [`${LOGS}?tail=all&limitBytes=`, 200, /^attempt 0\n$/],
      [`${LOGS}?limitBytes=1`, 200, /^a$/],
      [`${LOGS}?stream=Stderr`, 200, /^$/],
      [`${LOGS}?sinceTime=2026-01-02T00:00:00Z`, 200, /^$/],
      [`${LOGS}?sinceTime=2026-01-02T00:00:00Z&sinceSeconds=1`, 422, /at most one/],
      [`${LOGS}?tailLines=1.5`, 400, /invalid tailLines/],
      ["/containerLogs/default/web/x", 404, /container "x" not found/],
      ["/containerLogs/other/web/c", 404, /does not exist/],
      ["/runningpods", 200, /"name":"web"[^[]*\[\{"name":"c"/],
      ["/run/default/web/c?cmd=echo++a", 200, /^echo,a$/],
      ["/run/default/web/other-uid/c?cmd=true", 404, /pod not found/],
      ["/metrics", 200, /kubelet_running_pods/],
      ["/metrics/resource", 200, /node_cpu_usage_seconds_total/],
      ["/metrics/probes", 200, /^(?!.*kubelet_running_pods)/s],
      ["/metrics/cadvisor", 200, /machine_cpu_cores/],
      ["/metrics/slis", 200, /kubernetes_healthcheck\{name="syncloop".*\} 1/],
      ["/stats/summary", 200, /"fs":/],
      ["/stats/summary?only_cpu_and_memory=true", 200, /^(?!.*"fs":)/s],
    ])("%s answers %d", async (path, status, body) => {
      const method = path.startsWith("/run/") ? "POST" : "GET";
      const response = await fetch(node.url(path), { method, tls: await node.clientTls() });
      expect(await response.text()).toMatch(body);
      expect(response.status).toBe(status);
    });

    test.each(["/metrics/x", "/metrics/resource/x", "/stats/x", "/images/x", "/probe/x", "/flows"])(
      "GET %s is not found",
      async (path) => {
        expect((await node.get(path)).status).toBe(404);
      },
    );
  });
});

test("a rejected pod takes no room, and a deferred resize gets that of a finished pod (kubernetes#139522, #140646)", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime } = fixture;
  const all = toMilli((await node.node()).status!.allocatable!.cpu!);
  const share = (fraction: number) => ({
    name: "c",
    resources: { requests: { cpu: `${all * fraction}m` } },
  });
  await node.run("huge", "", share(2));
  await node.run("job", "", share(0.5), { restartPolicy: "Never" });
  await node.run("grows", "", share(0.5));
  expect((await node.waitForCompletion("huge")).status?.reason).toBe("OutOfcpu");
  for (const name of ["job", "grows"]) await node.waitForReady(name);
  for (const [fraction, reason] of [
    [2, "Infeasible"],
    [1, "Deferred"],
  ] as const) {
    await node.api.patch(target("grows"), "strategic", { spec: { containers: [share(fraction)] } });
    await node.until(
      "grows",
      reason,
      (pod) => conditionOf(pod, "PodResizePending")?.reason === reason,
    );
  }
  expect(runtime.calls).not.toContain("resize grows/c");
  runtime.exit("job/c", 0);
  await eventually(async () =>
    expect((await node.events("grows")).join().match(/Resize\w+(?=:)/g)).toEqual([
      "ResizeInfeasible",
      "ResizeDeferred",
      "ResizeStarted",
      "ResizeCompleted",
    ]),
  );
});

test("a critical pod starts once the pod that it preempts has stopped", async () => {
  await using fixture = await startMemoryNode({ maxPods: 1 });
  const { node, runtime } = fixture;
  await node.run("plain", "", {}, GRACE);
  await node.waitForReady("plain");
  await node.run("critical", "", {}, { priority: 2_000_001_000 });
  await node.waitForReady("critical");
  expect((await node.waitForCompletion("plain")).status?.reason).toBe("Preempting");
  expect(runtime.calls.slice(2)).toEqual(["stop plain/c 30", "run critical", "start critical/c"]);
});

test("a restarted kubelet keeps its pods before it admits new ones, and removes deleted ones", async () => {
  await using fixture = await startMemoryNode({ maxPods: 2 });
  const { node, runtime } = fixture;
  for (const name of ["kept", "deleted"]) {
    await node.run(name, "");
    await node.waitForReady(name);
  }
  await node.kubelet.stop();
  await node.api.delete(target("deleted"), { gracePeriodSeconds: 0 });
  for (const name of ["first", "second"]) await node.run(name, "");
  await node.restart();
  expect((await node.waitForCompletion("second")).status?.reason).toBe("OutOfpods");
  await eventually(() => expect(runtime.names).toEqual(["kept", "first", "kept/c", "first/c"]));
  expect(runtime.calls.filter((call) => call.includes("kept"))).toEqual([
    "run kept",
    "start kept/c",
  ]);
});

test("a node is unready while its runtime lists nothing, but not for one unreadable container", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime } = fixture;
  await node.run("bad", "", {}, { restartPolicy: "Never" });
  await node.waitForReady("bad");
  runtime.failing.add("list").add("status bad/c");
  runtime.exit("bad/c", 0);
  await until("the node is unready", () => node.kubelet.notReady()?.includes("cannot list"));
  runtime.failing.delete("list");
  await until("the node is ready", () => node.kubelet.notReady() === undefined);
  runtime.failing.clear();
  expect((await node.waitForCompletion("bad")).status?.phase).toBe("Succeeded");
});
