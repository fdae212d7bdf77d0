// Starts our kubelet and upstream's with the same settings, each on a recording runtime.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubernetesVersion } from "../../../src/api/version.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { Kubelet } from "../../../src/kubelet/kubelet.ts";
import type { KubeletOptions } from "../../../src/kubelet/options.ts";
import { createCgroup } from "../../../src/platform/linux/cgroup.ts";
import { detachAllUnder } from "../../../src/platform/linux/mount.ts";
import { upstream } from "../setup.ts";
import { RecordingDrivers } from "./recording-drivers.ts";
import { RecordingRuntime } from "./recording-runtime.ts";

export interface Side extends AsyncDisposable {
  /** Of its node, its pods' namespace, its directory and its cgroup. Both have the same length. */
  readonly name: string;
  /** Its --root-dir, with the mounts that it sees. */
  readonly rootDir: string;
  readonly runtime: RecordingRuntime;
  readonly drivers: RecordingDrivers;
  /** Kills the kubelet, and starts another after `meanwhile`. */
  restart(meanwhile: () => Promise<unknown>): Promise<void>;
}

export interface UpstreamSide extends Side {
  log(): string;
}

export const NODE_IP = "192.0.2.10";
const RESOLV_CONF =
  "nameserver 192.0.2.53\nnameserver 192.0.2.54\nsearch corp.example example.org\noptions timeout:2 ndots:1\n";

async function prepare(parent: string, name: string, cleanUp: AsyncDisposableStack) {
  const dir = join(parent, name);
  mkdirSync(dir);
  writeFileSync(join(dir, "resolv.conf"), RESOLV_CONF);
  createCgroup(`/${name}`);
  const runtime = new RecordingRuntime();
  cleanUp.use(await runtime.listen(join(dir, "cri.sock"), dir));
  const settings = {
    containerRuntimeEndpoint: `unix://${dir}/cri.sock`,
    cgroupRoot: `/${name}`,
    clusterDNS: ["10.96.0.10"],
    clusterDomain: "cluster.local",
    resolvConf: join(dir, "resolv.conf"),
    podLogsDir: join(dir, "logs"),
    maxPods: 250,
    allowedUnsafeSysctls: ["net.core.somaxconn"],
    evictionHard: { "memory.available": "1Mi" },
    imageGCHighThresholdPercent: 100,
    failSwapOn: false,
  };
  const rootDir = join(dir, "root");
  return { dir, runtime, drivers: new RecordingDrivers(rootDir, runtime.calls), settings, rootDir };
}

export async function startOurs(
  parent: string,
  transport: ApiTransport,
  kubernetesVersion: KubernetesVersion,
  overrides?: Partial<KubeletOptions>,
): Promise<Side> {
  const name = "side-one";
  await using cleanUp = new AsyncDisposableStack();
  const { runtime, drivers, settings, rootDir } = await prepare(parent, name, cleanUp);
  const create = (): Kubelet =>
    new Kubelet({
      ...settings,
      transport,
      kubernetesVersion,
      rootDir,
      nodeName: name,
      nodeIP: NODE_IP,
      ...overrides,
    });
  let kubelet = create();
  cleanUp.defer(() => void detachAllUnder(rootDir));
  cleanUp.defer(() => kubelet.stop());
  await kubelet.start();
  const kept = cleanUp.move();
  const restart: Side["restart"] = async (meanwhile) => {
    await kubelet.stop();
    await meanwhile();
    kubelet = create();
    await kubelet.start();
  };
  return {
    name,
    rootDir,
    runtime,
    drivers,
    restart,
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

/** Upstream's kubelet sets these for the whole machine, so it gets plain files in their place. */
const kernelParameters = [
  "vm/overcommit_memory",
  "vm/panic_on_oom",
  "kernel/panic",
  "kernel/panic_on_oops",
  "kernel/keys/root_maxkeys",
  "kernel/keys/root_maxbytes",
];

export async function startUpstream(
  parent: string,
  kubeconfig: string,
  overrides?: object,
  moreFlags?: Record<string, string>,
): Promise<UpstreamSide> {
  const name = "side-two";
  await using cleanUp = new AsyncDisposableStack();
  const { dir, runtime, drivers, settings, rootDir } = await prepare(parent, name, cleanUp);
  // It removes what is left of a pod while it writes the last status, which would depend on what
  // goes first.
  runtime.keepsSandboxes = true;
  const configuration = {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    ...settings,
    volumePluginDir: join(dir, "volume-plugins"),
    containerLogMonitorInterval: "1h",
    enableServer: false,
    healthzPort: 0,
    failCgroupV1: false,
    makeIPTablesUtilChains: false,
    kubeAPIQPS: 1000,
    kubeAPIBurst: 1000,
    registryPullQPS: 0,
    eventRecordQPS: 1,
    // A watch that takes more than a second to start fails the container.
    configMapAndSecretChangeDetectionStrategy: "Cache",
    // Some changes show in the status only with the next periodic sync.
    syncFrequency: "5s",
    nodeStatusUpdateFrequency: "2s",
    nodeStatusReportFrequency: "5m",
    ...overrides,
  };
  writeFileSync(join(dir, "config.json"), JSON.stringify(configuration));
  const mounts = [
    // Only a shared mount of `parent` passes its mounts on.
    ...["/var/lib", "/var/log", "/proc/sys"].map(
      (path) => `mount --make-private "$(findmnt -no TARGET -T ${path} | tail -1)"`,
    ),
    // It writes to /var/lib/kubelet and /var/log/containers whatever its settings are.
    "mount -t tmpfs tmpfs /var/lib",
    "mount -t tmpfs tmpfs /var/log",
    ...kernelParameters
      .filter((parameter) => existsSync(`/proc/sys/${parameter}`))
      .map(
        (parameter, i) =>
          `echo 0 >/var/lib/${i} && mount --bind /var/lib/${i} /proc/sys/${parameter}`,
      ),
  ];
  const flags = {
    config: join(dir, "config.json"),
    kubeconfig,
    "root-dir": rootDir,
    "cert-dir": dir,
    "hostname-override": name,
    "node-ip": NODE_IP,
    // Its garbage collector would remove a container whose successor is just being created, and
    // with it the last state.
    "minimum-container-ttl-duration": "1h",
    ...moreFlags,
  };
  const log = join(dir, "kubelet.log");
  // The shell keeps the mount namespace. Lines of its input kill and start the kubelet in turn.
  const supervise = 'while :; do "$@" >&2 & read _; kill -9 $!; wait; echo; read _ || exit; done';
  const script = `ip address replace ${NODE_IP}/32 dev lo && ${mounts.join(" && ")} && ${supervise}`;
  const child = Bun.spawn(
    [
      "unshare",
      "--mount",
      "--propagation=unchanged",
      "sh",
      "-c",
      script,
      "sh",
      upstream("kubelet"),
      ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
    ],
    { cwd: dir, stdin: "pipe", stdout: "pipe", stderr: Bun.file(log) },
  );
  cleanUp.defer(async () => {
    await child.stdin.end();
    await child.exited;
  });
  const kept = cleanUp.move();
  const killed = child.stdout.getReader();
  const toggle = async (): Promise<void> => {
    child.stdin.write("\n");
    await child.stdin.flush();
  };
  const restart: Side["restart"] = async (meanwhile) => {
    await toggle();
    await killed.read();
    await meanwhile();
    await toggle();
  };
  return {
    name,
    runtime,
    drivers,
    restart,
    rootDir: `/proc/${child.pid}/root${rootDir}`,
    log: () => readFileSync(log, "utf8"),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
