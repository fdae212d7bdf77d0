import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kubernetesVersion, nodeGatesOption } from "../../api/features/option.ts";
import { flagsByField } from "../../api/options/settings.ts";
import { kubeletConfig } from "../../components/kubelet/upstream.ts";
import { type ConfigKind, readConfig } from "../../components/model/component-config.ts";
import { checkUnused } from "../../components/model/unused-flags.ts";
import {
  proxyConfig as PROXY,
  unusedProxyFlags as PROXY_UNUSED,
} from "../../components/proxy/upstream.ts";
import { schedulerConfig as SCHEDULER } from "../../components/scheduler/upstream.ts";
import { kubeletOptions } from "../../kubelet/settings.ts";
import { componentCommand } from "../components/component-command.ts";
import kubelet from "../components/kubelet.ts";
import proxy from "../components/proxy.ts";
import { parseFlags } from "./flags.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-config-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/**
 * The kubelet's configuration format as the command uses it, including the fields of its settings.
 */
const completeKubeletConfig = {
  ...kubeletConfig,
  flags: { ...kubeletConfig.flags, ...flagsByField(kubeletOptions) },
};

const read = (text: string, of: ConfigKind = completeKubeletConfig, flags = kubelet.flags) => {
  const file = join(dir, "config.yaml");
  writeFileSync(file, text);
  return readConfig(file, of, flags);
};

test("kubeadm's kubelet configuration is equivalent to flags", async () => {
  const { values, warnings } = await read(`apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  anonymous: { enabled: false }
  webhook: { cacheTTL: 0s, enabled: true }
  x509: { clientCAFile: /etc/kubernetes/pki/ca.crt }
authorization:
  mode: Webhook
  webhook: { cacheAuthorizedTTL: 0s }
cgroupDriver: systemd
clusterDNS: [10.96.0.10, "fd00::a"]
clusterDomain: cluster.local
containerRuntimeEndpoint: ""
crashLoopBackOff: {}
evictionHard: { memory.available: 100Mi, nodefs.available: 10% }
evictionPressureTransitionPeriod: 0s
healthzPort: 0
logging: { flushFrequency: 0, options: { json: { infoBufferSize: "0" } }, verbosity: 2 }
memorySwap: { swapBehavior: NoSwap }
tracing: { endpoint: "localhost:4317" }
registerWithTaints: [{ key: dedicated, value: db, effect: NoSchedule }]
staticPodPath: /etc/kubernetes/manifests
`);
  expect(Object.fromEntries(values)).toEqual({
    "anonymous-auth": "false",
    "authentication-token-webhook": "true",
    "client-ca-file": "/etc/kubernetes/pki/ca.crt",
    "authorization-mode": "Webhook",
    "cgroup-driver": "systemd",
    "cluster-dns": "10.96.0.10,fd00::a",
    "cluster-domain": "cluster.local",
    "eviction-hard": "memory.available=100Mi,nodefs.available=10%",
    "healthz-port": "0",
    v: "2",
    "memory-swap-behavior": "NoSwap",
    "register-with-taints": "dedicated=db:NoSchedule",
    "pod-manifest-path": "/etc/kubernetes/manifests",
  });
  expect(warnings).toEqual([expect.stringContaining("tracing.endpoint of")]);
});

test("--config-dir files are merged in name order: maps by key, and lists as a whole", async () => {
  const head = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n";
  const [file, more] = [join(dir, "main.yaml"), join(dir, "conf.d")];
  mkdirSync(join(more, "30-more"), { recursive: true });
  writeFileSync(
    file,
    `${head}maxPods: 10\nclusterDNS: [10.0.0.1]\nkubeReserved: { cpu: "1", memory: 1Gi }\nsingleProcessOOMKill: true`,
  );
  writeFileSync(join(more, "20-b.conf"), `${head}maxPods: 30\nkubeReserved: { cpu: "2" }`);
  writeFileSync(join(more, "10-a.conf"), `${head}maxPods: 20`);
  writeFileSync(join(more, "30-more/dns.conf"), `${head}clusterDNS: [10.0.0.2]`);
  writeFileSync(join(more, "40-c.conf~"), `${head}maxPods: 40`);
  const merged = () => readConfig(file, completeKubeletConfig, kubelet.flags, more);
  expect(Object.fromEntries((await merged()).values)).toEqual({
    "max-pods": "30",
    "cluster-dns": "10.0.0.2",
    "kube-reserved": "cpu=2,memory=1Gi",
    "single-process-oom-kill": "true",
  });
  writeFileSync(join(more, "50-d.conf"), "maxPods: 50");
  await expect(merged()).rejects.toThrow(
    /--config-dir .*50-d.conf: must be a KubeletConfiguration/,
  );
});

test("memory is reserved by NUMA nodes", async () => {
  const { values } = await read(`apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
reservedMemory: [{ numaNode: 0, limits: { memory: 1Gi, hugepages-2Mi: 4Mi } }, { numaNode: 1, limits: { memory: 2Gi } }]
`);
  const wanted = { memory: { 0: 2 ** 30, 1: 2 ** 31 }, "hugepages-2Mi": { 0: 2 ** 22 } };
  expect(kubeletOptions.reservedMemory.parse(values.get("reserved-memory")!)).toEqual(wanted);
  expect(
    kubeletOptions.reservedMemory.parse("0:memory=1Gi,hugepages-2Mi=4Mi;1:memory=2Gi"),
  ).toEqual(wanted);
});

test("shutdown grace periods are set by priority, or for all pods", async () => {
  const file = (fields: string) =>
    read(`apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${fields}\n`);
  const byPriority =
    "[{ priority: 0, shutdownGracePeriodSeconds: 20 }, { priority: 1000, shutdownGracePeriodSeconds: 5 }]";
  const { values, warnings } = await file(`shutdownGracePeriodByPodPriority: ${byPriority}`);
  expect([...values]).toEqual([["shutdown-grace-period-by-pod-priority", "0=20,1000=5"]]);
  expect([
    ...(await file("shutdownGracePeriod: 30s\nshutdownGracePeriodCriticalPods: 0s")).values,
  ]).toEqual([["shutdown-grace-period", "30s"]]);
  expect(warnings).toEqual([]);
});

test("kubeadm's kube-proxy configuration has no ignored field", async () => {
  const text = `apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
bindAddress: 0.0.0.0
bindAddressHardFail: false
clientConnection: { acceptContentTypes: "", burst: 0, contentType: "", kubeconfig: /var/lib/kube-proxy/kubeconfig.conf, qps: 0 }
clusterCIDR: 10.244.0.0/16
configSyncPeriod: 0s
conntrack: { maxPerCore: null, min: null, tcpBeLiberal: false, tcpCloseWaitTimeout: null, udpStreamTimeout: 0s }
detectLocal: { bridgeInterface: "", interfaceNamePrefix: "" }
detectLocalMode: ""
enableProfiling: false
healthzBindAddress: ""
iptables: { localhostNodePorts: null, masqueradeAll: false, masqueradeBit: null, minSyncPeriod: 0s, syncPeriod: 0s }
ipvs: { excludeCIDRs: null, scheduler: "", strictARP: false, tcpTimeout: 0s }
logging: { flushFrequency: 0, options: { json: { infoBufferSize: "0" } }, verbosity: 0 }
mode: ""
nftables: { masqueradeAll: false, masqueradeBit: null, minSyncPeriod: 1s, syncPeriod: 0s }
nodePortAddresses: null
winkernel: { enableDSR: false, forwardHealthCheckVip: false, networkName: "" }
`;
  const { values, warnings } = await read(text, PROXY, proxy.flags);
  expect(warnings).toEqual([]);
  expect(checkUnused(PROXY_UNUSED, (name) => values.get(name))).toEqual([]);
  const done = [...values].filter(([name]) => !proxy.flags[name]!.hidden);
  expect(Object.fromEntries(done)).toEqual({
    kubeconfig: "/var/lib/kube-proxy/kubeconfig.conf",
    "cluster-cidr": "10.244.0.0/16",
    "bind-address": "0.0.0.0",
    "bind-address-hard-fail": "false",
    "conntrack-tcp-be-liberal": "false",
    "masquerade-all": "false",
    "kube-api-burst": "0",
    "kube-api-qps": "0",
    v: "0",
  });
});

test("a file of another kind, or with an unsupported value, is rejected", async () => {
  await expect(read("kind: KubeletConfiguration\napiVersion: v1")).rejects.toThrow(
    "must be a KubeletConfiguration of kubelet",
  );
  await expect(read("")).rejects.toThrow("must be a KubeletConfiguration");
  await expect(read("a: [")).rejects.toThrow("--config");
});

test("a scheduler configuration's profiles do not become flags", async () => {
  const scheduler =
    "kind: KubeSchedulerConfiguration\napiVersion: kubescheduler.config.k8s.io/v1\n";
  const { values, warnings } = await read(
    `${scheduler}profiles: [{ schedulerName: mine }]\nparallelism: 4`,
    SCHEDULER,
  );
  expect([values.size, warnings]).toEqual([0, [expect.stringContaining("parallelism of")]]);
});

test("--feature-gates is merged with the file's gates, and takes precedence", async () => {
  const file = join(dir, "gates.yaml");
  writeFileSync(
    file,
    "kind: KubeSchedulerConfiguration\napiVersion: kubescheduler.config.k8s.io/v1\nfeatureGates: { ImageVolume: false, HostnameOverride: false }\n",
  );
  let gates: unknown;
  const made = componentCommand({
    name: "scheduler",
    summary: "",
    flags: {},
    settings: { featureGates: nodeGatesOption, kubernetesVersion },
    unused: {},
    config: SCHEDULER,
    async run(o) {
      gates = (o as Record<string, unknown>)["feature-gates"];
    },
  });
  const { values, given } = parseFlags(made, [
    "--config",
    file,
    "--feature-gates=HostnameOverride=true",
    "--kubernetes-version=1.35",
  ]);
  await made.run(values, [], given);
  expect(gates).toEqual({ ImageVolume: false, HostnameOverride: true });
});
