// Bugs that Kubernetes has fixed in its kubelet. Other files have further cases beside their subject.

import { expect, test } from "bun:test";
import { SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { expand } from "../pod/expand.ts";
import { podSysctls } from "../pod/sysctls.ts";
import { container, makePod, runtimePod, sandbox } from "../pod/testing.ts";
import { capacity } from "./node/status.ts";
import { parseResolvConf, podDns } from "./pod/dns.ts";
import { ProbeManager } from "./probes/manager.ts";

test("only a host-network pod inherits a link-local DNS server (kubernetes#140880)", () => {
  const host = parseResolvConf("nameserver fe80::1%3\nnameserver 192.0.2.1");
  const servers = (hostNetwork: boolean) =>
    podDns(makePod({ dnsPolicy: "Default", hostNetwork }), {
      clusterDns: [],
      clusterDomain: "",
      host,
    }).servers;
  expect(servers(false)).toEqual(["192.0.2.1"]);
  expect(servers(true)).toEqual(host.servers);
});

test("a multi-byte character can follow a dollar sign (kubernetes#136325)", () => {
  expect(expand("$£ $(A) $€", () => "a")).toBe("$£ a $€");
});

/** Probes the container with this ID, in a pod whose status shows "old" as started and ready. */
async function probe(id: string, isTerminating: boolean) {
  const clock = new SimulatedClock();
  const ran: string[] = [];
  const manager = new ProbeManager({
    clock,
    async run({ exec }) {
      ran.push(exec!.command![0]!);
      return { ok: false, output: "" };
    },
    onResultChanged() {},
    warn() {},
  });
  const running = (name: string) => ({ exec: { command: [name] } });
  const pod = makePod({
    containers: [
      {
        name: "a",
        image: "i",
        startupProbe: running("startup"),
        readinessProbe: running("readiness"),
        livenessProbe: running("liveness"),
      },
    ],
  });
  pod.status = {
    containerStatuses: [
      {
        name: "a",
        ready: true,
        started: true,
        restartCount: 0,
        image: "",
        imageID: "",
        containerID: "cri://old",
      },
    ],
  };
  manager.sync(pod, runtimePod([sandbox()], [container("a", { id })]), isTerminating);
  clock.advance(1000);
  await nextTurn();
  return { ran, isReady: manager.ready(id) };
}

test("a new container inherits no probe results (kubernetes#141487, #141342)", async () => {
  expect(await probe("new", false)).toEqual({ ran: ["startup"], isReady: false });
});

test("a readiness probe runs while its pod terminates (kubernetes#140882)", async () => {
  expect((await probe("old", true)).ran).toEqual(["readiness"]);
});

test("only a pod with its own user namespace gets a default user.* sysctl (kubernetes#140892)", () => {
  const defaults = { "user.max_user_namespaces": "1" };
  expect(podSysctls(makePod().spec, defaults)).toEqual({});
  expect(podSysctls(makePod({ hostUsers: false }).spec, defaults)).toEqual(defaults);
});

test("a node's ephemeral storage is a decimal quantity from 1.37 (kubernetes#137652)", () => {
  const input = {
    machine: { cpus: 1, memory: 1, hugePages: {} } as never,
    storage: 2 ** 30,
    maxPods: 1,
  };
  const storageOf = (hasDecimalStorage: boolean) =>
    capacity({ ...input, hasDecimalStorage })["ephemeral-storage"];
  expect([storageOf(false), storageOf(true)]).toEqual(["1Gi", "1073741824"]);
});
