// Gives every row of the settings table to a running cluster. `up` applies it and keeps the pods,
// or changes nothing and prints commands, which the test then runs.
//
// @long
// @reads src/cluster/spec/ src/cluster/lifecycle/ src/cluster/model/
// @reads src/components/apiserver/explainers.ts src/components/model/component-names.ts
// @reads src/components/model/port-settings.ts src/components/model/spec-error.ts
// @reads src/kind/settings.ts

import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Pki } from "../../../src/cluster/credentials/pki.ts";
import { DataDir } from "../../../src/cluster/model/data-dir.ts";
import { type SettingKey, settingRows, specSettings } from "../../../src/cluster/model/spec.ts";
import { isSameValue, specToValues } from "../../../src/cluster/model/spec-values.ts";
import { flagOf } from "../../../src/cluster/spec/changes.ts";
import { sampleSettings } from "../../../src/cluster/spec/testing/samples.ts";
import { removeTree } from "../../../src/platform/remove-tree.ts";
import { keysOf } from "../support/changed-cluster.ts";
import { program, type Result, TestCluster, until } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { BOX, buildBox } from "../support/images.ts";
import { OwnMachine } from "../support/own-machine.ts";

setDefaultTimeout(300_000);

const scratch = mkdtempSync(join(tmpdir(), "kubun-settings-"));
const file = (name: string): string => join(scratch, name);
const env = { KUBUN_HOME: file("home"), HOME: file("home"), KUBECONFIG: file("kubeconfig") };
afterAll(() => removeTree(scratch));

const samples: Record<SettingKey, string> = {
  ...sampleSettings(scratch, file("s3.env")),
  podCidr: "10.77.0.0/16",
  serviceCidr: "10.78.0.0/16",
  nodeIp: "198.51.100.2",
  manifests: file("manifests"),
  disable: "console",
  perNode: '[{"name":"one"}]',
  featureGates: "MaxUnavailableStatefulSet=true",
  kubeadm: '{"cluster":{"clusterName":"other"}}',
  containerRuntimeEndpoint: "/run/kubun-cri/cri.sock",
  etcdServers: "https://127.0.0.1:2379",
  etcdCafile: file("pki/ca.crt"),
  etcdCertfile: file("pki/etcd.crt"),
  etcdKeyfile: file("pki/etcd.key"),
};

let machine: OwnMachine;
let cluster: TestCluster;

const kubun = (...args: string[]): Promise<Result> =>
  cluster.kubun([...args, `--data-dir=${cluster.dataDir}`], { env, timeout: 240_000 });
const get = (command: string): Promise<string> => cluster.kubectl(["get", ...command.split(" ")]);
const saved = () => specToValues(new DataDir(cluster.dataDir).read()!);
const podProcess = async (): Promise<string> =>
  (await machine.run(["pgrep", "-fx", "sleep 86400"])).stdout;

async function startPod(): Promise<void> {
  await buildBox(cluster);
  const overrides = JSON.stringify({ spec: { terminationGracePeriodSeconds: 0 } });
  await cluster.kubectl([
    "run",
    "kept",
    `--image=${BOX}`,
    `--overrides=${overrides}`,
    "--",
    "sleep",
    "86400",
  ]);
  await until("the pod's process", podProcess);
}

/** What a client sees of a setting, besides its saved value. */
const effects: Partial<Record<SettingKey, readonly [command: string, text: string]>> = {
  kubernetesVersion: ["--raw /version", "v1.36"],
  nodeLabels: ["nodes -l a=b -o name", "node/"],
  kubeletArgs: ["nodes -o jsonpath=x{..capacity.pods}x", "x9x"],
  registry: ["configmaps -n kube-public", "local-registry-hosting"],
  registryPort: ["configmaps -n kube-public -o yaml", "localhost:5555"],
  systemPods: ["pods -n kube-system", "kube-apiserver"],
  gatewayApi: ["crds", "httproutes"],
  manifests: ["configmaps", "from-manifests"],
  nodes: ["nodes", "-2 "],
  simulatedNodes: ["nodes", "simulated-3"],
  nodeName: ["nodes", "box "],
  nodeIp: ["nodes -o wide", "198.51.100.2"],
  runtime: ["nodes -o wide", "containerd://"],
};

type Outcome = "applied" | "refused";

async function runPrinted({ stderr, code }: Result): Promise<void> {
  expect(stderr).toContain("Nothing was changed");
  expect(code).toBe(2);
  const script = stderr.split("\n").filter((line) => line.startsWith("  "));
  await machine.ok(["sh", "-ec", script.join("\n")], { env, timeout: 240_000 });
}

async function change(keys: readonly SettingKey[], outcome: Outcome): Promise<void> {
  const before = { pid: cluster.state.pid, values: saved(), pod: await podProcess() };
  const result = await kubun("up", ...keys.map((key) => `--${flagOf(key)}=${samples[key]}`));
  expect(await podProcess()).toBe(before.pod);
  if (outcome === "applied") {
    expect(result).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^(restarting|upgrading) /m),
    });
    expect(result.stderr).not.toContain("not ready");
  } else {
    expect([cluster.state.pid, saved()]).toEqual([before.pid, before.values]);
    await runPrinted(result);
  }
  for (const key of keys) {
    expect(isSameValue(key, saved()[key], specSettings[key].parse(samples[key]))).toBe(true);
    const [command, text = ""] = effects[key] ?? [];
    if (command)
      await until(`the effect of ${key}`, async () => (await get(command)).includes(text));
  }
}

/** Rows are given one at a time, except those joined by a plus sign, which need each other. */
const rows = (text: string): SettingKey[][] =>
  text.split(/\s+/).map((group) => group.split("+") as SettingKey[]);

const tested = new Set<SettingKey>();

function testRows(outcome: Outcome, text: string): void {
  for (const keys of rows(text)) {
    for (const key of keys) tested.add(key);
    test(`${keys.join(" with ")} is ${outcome}`, () => change(keys, outcome));
  }
}

function withCluster(flags: readonly string[]): void {
  beforeAll(async () => {
    machine = await OwnMachine.boot();
    cluster = await TestCluster.up([...flags], { machine });
  });
  afterAll(async () => {
    await using _ = machine;
    await kubun("down", "--purge", "--grace-period=0");
    await cluster[Symbol.asyncDispose]();
  });
}

describe("a cluster with a pod", () => {
  withCluster(["--kubernetes-version=1.35"]);
  beforeAll(async () => {
    mkdirSync(file("manifests"));
    writeFileSync(
      file("manifests/a.yaml"),
      "{apiVersion: v1, kind: ConfigMap, metadata: {name: from-manifests}}",
    );
    writeFileSync(file("config.json"), "{}");
    writeFileSync(file("s3.env"), "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n");
    await startPod();
  });

  test("goes back to the earlier settings if the new ones do not start", async () => {
    const pod = await podProcess();
    const { code, stdout } = await kubun("up", "--kubelet-arg=system-reserved=memory=1Ei");
    expect(stdout).toContain("going back to the earlier settings");
    expect(code).not.toBe(0);
    expect([saved().kubeletArgs, await podProcess()]).toEqual([undefined, pod]);
    expect((await kubun("status")).code).toBe(0);
  });

  test("goes back from a setting that leaves a component unhealthy", async () => {
    await cluster.kubectl(["create", "ingress", "web", "--rule=/=web:80"]);
    // No port is free on both addresses at once.
    const { code, stdout } = await kubun("up", "--ingress-address=0.0.0.0,127.0.0.1");
    await cluster.kubectl(["delete", "ingress", "web"]);
    expect([code, saved().ingressAddress]).toEqual([1, undefined]);
    expect(stdout).toContain("going back to the earlier settings");
  });

  test("finishes a restart after Ctrl-C", async () => {
    const script = `"$@" >${file("out")} 2>&1 & until grep -qs restarting ${file("out")}; do sleep 0.01; done; kill -INT $!; wait $!`;
    const up = [...program, "up", `--data-dir=${cluster.dataDir}`, "--node-label=a=d"];
    await machine.ok(["sh", "-c", script, "sh", "env", "--default-signal=INT", ...up], { env });
    expect(readFileSync(file("out"), "utf8")).toContain("Finishing the restart");
    expect(saved().nodeLabels).toEqual(["a=d"]);
  });

  test("leaves no rules of a disabled kube-proxy in force", async () => {
    expect((await kubun("up", "--disable=kube-proxy")).stderr).toContain("restart all pods");
  });

  testRows(
    "applied",
    `kubernetesVersion featureGates loadBalancerAddress loadBalancers storageMediaType port bindAddress
    tlsSans secretsEncryption apiServerArgs controllerManagerArgs schedulerArgs schedulerConfig
    nodeLabels dockerConfig imageCacheSize kubeletArgs kubeletConfig proxyArgs proxyConfig
    serviceLoadBalancing manifests disable ingressClass ingressAddress ingressHttpPort
    ingressHttpsPort ingressAccessLog ingressIgnoreRestrictions ingressTrustedProxies
    ingressMaxHeaderBytes ingressClientTimeout historySize backupTo backupKeep backupVolumes backupImages
    allowUnenforcedLimits allowUnenforcedPolicies allowFrom storeQuota backupS3Config backupSchedule registry registryPort registryUsers
    systemPods gatewayApi nodes controlPlanes`,
  );
});

describe("a control plane alone", () => {
  withCluster(["--control-plane-only"]);
  testRows("applied", "testing strictNodes skipSimulatedWebhooks");

  test("takes -v, and keeps it through the next change", async () => {
    expect((await kubun("up", "-v", "2")).stdout).toContain("to apply -v");
    expect((await kubun("up", "--tls-san=a.test")).code).toBe(0);
    expect((await kubun("up", "-v", "2")).stdout).toContain("already running");
  });

  test("reads an argument's file again once it is edited", async () => {
    const policy = (level: string): void =>
      writeFileSync(
        file("audit.yaml"),
        `{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: ${level}}]}`,
      );
    const args = [`audit-policy-file=${file("audit.yaml")}`, `audit-log-path=${file("audit.log")}`];
    const up = async () =>
      (await kubun("up", ...args.map((arg) => `--apiserver-arg=${arg}`))).stdout;
    policy("None");
    await up();
    expect(await up()).toContain("already running");
    policy("Metadata");
    expect(await up()).toContain(`to apply ${file("audit.yaml")}`);
    await get("namespaces");
    await until("an audit event", () =>
      readFileSync(file("audit.log"), "utf8").includes("Metadata"),
    );
  });

  test("in the foreground is refused", async () => {
    await kubun("down");
    const foreground = kubun("up");
    await until("the cluster", async () => (await kubun("status")).code === 0);
    expect((await kubun("up", "-v", "3")).stderr).toContain("cannot apply -v");
    await change(["historySize"], "refused");
    await foreground;
  });

  testRows("refused", "ipv6Only podCidr serviceCidr clusterDomain etcdPrefix");
  test("has kept its other settings", () =>
    expect(saved()).toMatchObject({
      controlPlaneOnly: true,
      testing: true,
      clusterDomain: "a.test",
    }));
  testRows("applied", "simulatedNodes name");
  testRows("refused", "contextPrefix");

  describe("beside an etcd", () => {
    beforeAll(async () => {
      Pki.open(file("pki")).leaf({
        name: "etcd",
        commonName: "etcd",
        hosts: ["127.0.0.1"],
        peer: true,
      });
      const urls = ["listen", "advertise"].map(
        (use) => `--${use}-client-urls=${samples.etcdServers}`,
      );
      const tls = [`--cert-file=${samples.etcdCertfile}`, `--key-file=${samples.etcdKeyfile}`];
      const etcd = [...program, "etcd", `--data-dir=${file("etcd")}`, ...urls, ...tls];
      await machine.serve(["sh", "-c", '"$@" 2>&1 | grep --line-buffered Ready', "sh", ...etcd]);
    });
    testRows("applied", "etcdServers+etcdCafile etcdCertfile+etcdKeyfile");
  });
});

describe("a node", () => {
  withCluster([]);
  testRows("refused", "mtu nodeIp nodeName nodeTaints runtime network flannelBackend");

  tested.add("wireguard");
  test("gets WireGuard, or hears at once that the kernel lacks it", async () => {
    const { code } = await machine.run([
      "unshare",
      "--net",
      "ip",
      "link",
      "add",
      "type",
      "wireguard",
    ]);
    if (code === 0) return change(["wireguard"], "refused");
    expect((await kubun("up", "--wireguard")).stderr).toContain("kernel has no WireGuard");
  });

  testRows("refused", "controlPlaneOnly");
});

describe("a node beside a container runtime", () => {
  withCluster(["--network=none"]);
  beforeAll(async () => {
    const cri = [...program, "cri", `--root=${file("cri")}`];
    await machine.serve(["sh", "-c", 'echo; exec "$@"', "sh", ...cri]);
    await until(
      "its socket",
      async () => (await machine.run(["test", "-S", samples.containerRuntimeEndpoint])).code === 0,
    );
  });
  testRows("refused", "containerRuntimeEndpoint");
});

describe("isolated nodes", () => {
  withCluster([]);
  testRows("refused", "isolateNodes perNode nodeFiles dnsSearch nodeMounts");
  testRows("applied", "portMappings");
  testRows("refused", "kubeadm kindAddons");
  testRows("applied", "nodeLabels");

  test("keep their API port, for which kind's file has 0", async () => {
    const { server } = cluster.state;
    expect((await kubun("up", "--port=0", "--tls-san=b.test")).code).toBe(0);
    expect(cluster.state.server).toBe(server);
  });

  test("of kind refuse a setting that would not reach its component", async () => {
    const refusalOf = async (flag: string) => (await kubun("up", flag)).stderr;
    expect(await refusalOf("--proxy-arg=v=2")).toContain("edit configmap kube-proxy");
    expect(await refusalOf("--disable=dns")).toContain("only when it is created");
    const edit =
      "echo '#' | tee -a /etc/kubernetes/manifests/kube-scheduler.yaml /var/lib/kubelet/kubeadm-flags.env";
    await cluster.kubun([
      "hosts",
      "exec",
      `--data-dir=${cluster.dataDir}`,
      "one",
      "--",
      "sh",
      "-c",
      edit,
    ]);
    expect(await refusalOf("--scheduler-arg=profiling=false")).toContain(
      "kube-scheduler.yaml has been edited",
    );
    expect(await refusalOf("--kubelet-arg=max-pods=20")).toContain(
      "kubeadm-flags.env has been edited",
    );
  });

  test("of kind go back from an API server that does not start", async () => {
    const { code, stdout } = await kubun("up", "--apiserver-arg=audit-policy-file=/no/such");
    expect(stdout).toContain("going back to the earlier settings");
    expect(code).not.toBe(0);
    expect(saved().apiServerArgs).toBeUndefined();
    await until("a ready cluster", async () => (await kubun("status")).code === 0);
  });
});

test("every row was tested", () => {
  expect(settingRows.map(([key]) => key).filter((key) => !tested.has(key))).toEqual([]);
});

test("up names the machines that a change does not reach", async () => {
  await using network = await TestNetwork.create();
  const first = await network.host("first");
  await first.sh("kubun up --detach");
  for (const [name, flag] of [
    ["worker", ""],
    ["second", "--control-plane"],
  ]) {
    const line = await first.sh(`kubun token create ${flag}`);
    await (await network.host(name!)).sh(`${line.trim()} --detach`);
  }
  const output = await first.sh("kubun up --kubelet-arg max-pods=77 2>&1");
  expect(output).not.toContain("worker machines");
  expect(output).toContain("does not reach the other control plane machines (second)");
  expect(await first.sh("kubun up -v 2 2>&1")).not.toContain("does not reach");
});

test("a kind cluster keeps the keys that were added in its node, through a crash and a restore", async () => {
  await using network = await TestNetwork.create();
  const host = await network.host("laptop");
  const apiServer = {
    extraArgs: { "encryption-provider-config": "/etc/keys/keys.json" },
    extraVolumes: [{ name: "keys", hostPath: "/etc/keys", mountPath: "/etc/keys" }],
  };
  const config = JSON.stringify({
    kind: "Cluster",
    apiVersion: "kind.x-k8s.io/v1alpha4",
    kubeadmConfigPatches: [JSON.stringify({ kind: "ClusterConfiguration", apiServer })],
    nodes: [{ extraMounts: [{ hostPath: "keys", containerPath: "/etc/keys" }] }],
  });
  const move = (from: string, to: string): Promise<string> =>
    host.sh(
      `kubun hosts exec --name kind kind-control-plane -- mv ${from}/kube-apiserver.yaml ${to}`,
    );
  await host.sh(`mkdir keys; echo '${keysOf(0)}' >keys/keys.json
    echo '${config}' | kubun kind create cluster --config -
    echo '${keysOf(1, 0)}' >keys/keys.json`);
  await move("/etc/kubernetes/manifests", "/root");
  await until("the API server to stop", () => host.sh("! kubectl get --raw /livez && echo down"));
  await move("/root", "/etc/kubernetes/manifests");
  await until("a Secret", () => host.sh("kubectl create secret generic new"));
  await host.sh("kubun backup saved --name kind");
  for (const pattern of ["control-plan[e] --data-dir", "detached-chil[d]"]) {
    await host.sh(`kill -9 $(pgrep -f '${pattern}')`);
    await until("the cluster", () => host.sh("kubun up --name kind --detach"));
    await until("the Secret", () => host.sh("kubectl get secret new"));
  }
  await host.sh(`kubun kind delete cluster; rm keys/keys.json
    kubun restore saved --name kind; kubun up --name kind --detach
    kubectl get secret new; kubun kind delete cluster`);
});
