// Cluster DNS keeps answering while `up` changes a setting or the Kubernetes version.
//
// @long
// @reads src/cluster/addons/dns src/cluster/change/ src/cluster/processes/
import { expect, test } from "bun:test";
import { ANSWER_TIMEOUT, TrafficAgent } from "../../../src/testing/traffic/agent.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";

test("no query fails while up changes a setting, the version, or undoes a change", async () => {
  await using machine = await OwnMachine.boot();
  const { KUBUN_PROGRAM } = process.env;
  const options = { machine, program: KUBUN_PROGRAM ? [KUBUN_PROGRAM] : program };
  await using cluster = await TestCluster.up(["--kubernetes-version=1.35"], options);
  await using agent = new TrafficAgent((command) => machine.inside(command));
  const ip = await cluster.kubectl([
    "get",
    "-n",
    "kube-system",
    "service/kube-dns",
    "-o=jsonpath={.spec.clusterIP}",
  ]);
  const name = "kube-dns.kube-system.svc.cluster.local";
  const query = { protocol: "dns", ip, port: 53, name } as const;
  await eventually(async () => expect(await agent.call("askOnce", query, 1000)).toBe(ip));
  const up = async (flag: string): Promise<number> =>
    (await cluster.kubun(["up", "--detach", `--data-dir=${cluster.dataDir}`, flag])).code;
  const dnsProcesses = async (): Promise<string> =>
    (await machine.run(["pgrep", "-f", "addon dn[s]"])).stdout;

  await agent.call("startStream", "dns", query, {
    period: 20,
    timeout: ANSWER_TIMEOUT,
    isFresh: true,
  });
  expect(await up("--node-label=changed=yes")).toBe(0);
  expect(await up("--kubernetes-version=1.36")).toBe(0);
  expect(await up("--kubelet-arg=kube-reserved=memory=900Ti")).toBe(1);
  expect(Object.keys(await agent.call("stopStream", "dns"))).toEqual([ip]);

  expect(await dnsProcesses()).toMatch(/^\d+\n$/);
  expect(await up("--disable=dns")).toBe(0);
  expect(await dnsProcesses()).toBe("");
}, 600_000);
