// Tests of the kubelet API.
import { expect, test } from "bun:test";
import { dialExec, exitCode, type UpgradeRefused } from "../../../rpc/remotecommand/mod.ts";
import { eventually, until } from "../../../testing/until.ts";
import { FOREVER, type KubeletFixture } from "./subject.ts";

export function serverTests(subject: () => KubeletFixture): void {
  test("passes exec through to the runtime, with its exit code", async () => {
    const { node } = subject();
    await node.run("shell", FOREVER);
    await node.waitForReady("shell");
    const query = new URLSearchParams([
      ["command", "sh"],
      ["command", "-c"],
      ["command", "cat; echo err >&2; exit 7"],
      ["input", "1"],
      ["output", "1"],
      ["error", "1"],
    ]);
    const streams = { stdin: true, stdout: true, stderr: true, tty: false };
    const command = await dialExec(
      {
        url: node.url(`/exec/default/shell/c?${query}`),
        tls: await node.clientTls(),
        method: "POST",
      },
      streams,
    );
    const read = async (stream: AsyncIterable<Uint8Array>) => {
      let text = "";
      for await (const chunk of stream) text += Buffer.from(chunk).toString();
      return text;
    };
    command.stdin!.write(Buffer.from("typed"));
    command.stdin!.end();
    expect(await Promise.all([read(command.stdout!), read(command.stderr!)])).toEqual([
      "typed",
      "err\n",
    ]);
    expect(exitCode(await command.status)).toBe(7);
    command.close();
  });

  test("serves whole lines of each stream, also for tailLines and in the termination message", async () => {
    const { node } = subject();
    const burst = 'for i in `seq 2000`; do echo "{\\"n\\": $i}" >&$((i % 10 ? 1 : 2)); done';
    const split = 'printf "saved "; sleep 0.1; echo warning >&2; sleep 0.1; echo order';
    const policy = { terminationMessagePolicy: "FallbackToLogsOnError" } as const;
    await node.run("lines", `${burst}; ${split}; exit 1`, policy, { restartPolicy: "Never" });
    const pod = await node.waitForCompletion("lines");
    const lines = (await node.logs("lines")).trimEnd().split("\n");
    expect(lines.filter((line) => !/^\{"n": \d+\}$/.test(line)).sort()).toEqual([
      "saved order",
      "warning",
    ]);
    expect(lines).toHaveLength(2002);
    expect(await node.logs("lines", "?tailLines=2")).toBe(`${lines.slice(-2).join("\n")}\n`);
    expect(pod.status?.containerStatuses?.[0]?.state?.terminated?.message).toBe(
      `${lines.slice(-80).join("\n")}\n`,
    );
    await node.delete("lines");
  });

  test("fails an exec in an exited container with an error that client-go can parse", async () => {
    const { node } = subject();
    await node.run("over", "exit 3", {}, { restartPolicy: "Never" });
    await node.waitForCompletion("over");
    const tls = await node.clientTls();
    const streams = { stdin: false, stdout: true, stderr: true, tty: false };
    const refused = await dialExec(
      { url: node.url("/exec/default/over/c?command=ls&output=1&error=1"), tls, method: "POST" },
      streams,
    ).then(
      () => undefined,
      (error: unknown) => error as UpgradeRefused,
    );
    expect(refused?.contentType).toBe("application/json");
    const status = JSON.parse(new TextDecoder().decode(refused?.body));
    expect(status).toMatchObject({
      kind: "Status",
      status: "Failure",
      message: 'container not found ("c")',
      code: 500,
    });
    await node.delete("over");
  });

  test("rejects unauthorized clients, and reports missing resources", async () => {
    const { node } = subject();
    expect((await fetch(node.url("/pods"), { tls: { rejectUnauthorized: false } })).status).toBe(
      401,
    );
    expect((await node.get("/pods", "developers")).status).toBe(403);
    expect((await node.get("/containerLogs/default/nobody/c")).status).toBe(404);
    expect((await node.get("/exec/default/shell/c")).status).toBe(400);
    expect(await (await node.get("/healthz")).text()).toBe("ok");
    expect((await node.get("/healthz", "developers")).status).toBe(403);
    const probe = await fetch(node.url("/healthz"), { tls: { rejectUnauthorized: false } });
    expect(probe.status).toBe(200);
  });

  test("reports pod resource usage", async () => {
    const { node } = subject();
    const stats = await (await node.get("/stats/summary")).json();
    const shell = stats.pods.find((p: { podRef: { name: string } }) => p.podRef.name === "shell");
    expect(stats.node.systemContainers.map((c: { name: string }) => c.name)).toEqual([
      "kubelet",
      "pods",
    ]);
    expect(stats.node.memory.availableBytes).toBeGreaterThan(0);
    for (const { memory } of [
      stats.node,
      ...stats.node.systemContainers,
      shell,
      shell.containers[0],
    ]) {
      expect(memory.workingSetBytes).toBeGreaterThan(0);
      expect(memory).toContainKeys(["rssBytes", "pageFaults", "majorPageFaults"]);
    }
    expect(await (await node.get("/metrics/resource")).text()).toMatch(
      /container_memory_working_set_bytes\{container="c",namespace="default",pod="shell"\} \d+ \d{13}\n/,
    );
    expect(await (await node.get("/metrics/resource")).text()).toMatch(
      /^pod_swap_usage_bytes\{namespace="default",pod="shell"\} \d+ /m,
    );
    expect(await (await node.get("/metrics")).text()).toContain('kubelet_node_name{node="n1"} 1');
    expect(await (await node.get("/metrics")).text()).toMatch(/^kubelet_started_pods_total [1-9]/m);
    await node.delete("shell");
  });

  test("serves container and probe metrics with upstream's names", async () => {
    const { node } = subject();
    await node.run("busy", "while :; do :; done", {
      resources: { limits: { cpu: "50m", memory: "32Mi" } },
      readinessProbe: { tcpSocket: { port: 1 }, periodSeconds: 1 },
    });
    const value = async (path: string, name: string, ...labels: string[]) => {
      const lines = (await (await node.get(`/metrics/${path}`)).text()).split("\n");
      const line = lines.find(
        (l) =>
          l.startsWith(`${name}{`) && [...labels, 'pod="busy"'].every((label) => l.includes(label)),
      );
      return Number(line?.split(" ")[1]);
    };
    const own = (name: string) => value("cadvisor", name, 'container="c"', "busybox");
    await until(
      "it is throttled",
      async () => (await own("container_cpu_cfs_throttled_periods_total")) > 0,
    );
    expect(await own("container_spec_memory_limit_bytes")).toBe(32 << 20);
    expect(await own("container_spec_cpu_quota")).toBe(5000);
    const used = await own("container_cpu_usage_seconds_total");
    expect(used).toBeGreaterThan(0);
    expect(
      await value(
        "cadvisor",
        "container_cpu_usage_seconds_total",
        'cpu="total"',
        'container=""',
        'image=""',
      ),
    ).toBeGreaterThanOrEqual(used);
    const failed = () =>
      value("probes", "prober_probe_total", 'probe_type="Readiness"', 'result="failed"');
    await until("its probe fails", async () => (await failed()) > 0);
    await eventually(async () =>
      expect(
        await value("cadvisor", "container_network_receive_bytes_total", 'interface="eth0"'),
      ).toBeGreaterThan(0),
    );
    await node.delete("busy");
    await node.waitForDeletion("busy");
    expect(await failed()).toBeNaN();
  });

  test("attaches to a stdinOnce container from the start of its output, even after it exited", async () => {
    const { node } = subject();
    const streams = { stdin: true, stdout: true, stderr: true, tty: false };
    const attach = async (name: string) =>
      dialExec(
        {
          url: node.url(`/attach/default/${name}/c?input=1&output=1&error=1`),
          tls: await node.clientTls(),
          method: "POST",
        },
        streams,
      );
    const read = async (stream: AsyncIterable<Uint8Array>) => {
      let text = "";
      for await (const chunk of stream) text += Buffer.from(chunk).toString();
      return text;
    };
    const once = { stdin: true, stdinOnce: true };
    await node.run("once", "echo early; echo err >&2; cat; printf late", once, {
      restartPolicy: "Never",
    });
    await node.waitForReady("once");
    await until("the first line", async () => (await node.logs("once")).includes("early"));
    const live = await attach("once");
    live.stdin!.write(Buffer.from("typed\n"));
    live.stdin!.end();
    expect(await Promise.all([read(live.stdout!), read(live.stderr!)])).toEqual([
      "early\ntyped\nlate",
      "err\n",
    ]);
    expect(exitCode(await live.status)).toBe(0);
    await node.waitForCompletion("once");
    const after = await attach("once");
    // Some runtimes' logs do not record whether the last line had a newline.
    const [out, err] = await Promise.all([read(after.stdout!), read(after.stderr!)]);
    expect([out.replace(/late\n$/, "late"), err]).toEqual(["early\ntyped\nlate", "err\n"]);
    expect(exitCode(await after.status)).toBe(0);
    await node.delete("once");
  });
}
