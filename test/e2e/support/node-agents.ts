// Small pods that do to their node what well-known agents do. A test runs them, and then checks
// that its machine has not changed.
import { expect } from "bun:test";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { eventually, type WaitOptions } from "../../../src/testing/until.ts";

/**
 * Runs a script as the user of a kind cluster with one node, which has the image `box:local` with
 * /busybox.
 */
export type Shell = (script: string) => Promise<string>;

const NODE = "kind-control-plane";
const POLICIES = ["Delete", "Retain", "Recycle"] as const;
/**
 * Kubernetes deletes only hostPath volumes below /tmp. The test removes this directory from its
 * machine.
 */
export const VOLUMES_DIR = `/tmp/kubun-volumes-${crypto.randomUUID()}`;
const volumePath = (policy: string): string => `${VOLUMES_DIR}/${policy}`;

/** Run as root on the machine: what a laptop may have at the paths that the agents use. */
export const PREPARE_MACHINE = `
  touch /run/reboot-required
  for dir in ${POLICIES.map(volumePath).join(" ")}; do mkdir -p $dir; echo mine >$dir/data; done
  chmod -R a+rwX ${VOLUMES_DIR}`;

/** Run as root on the machine: prints all that the agents could have changed. */
export const MACHINE_STATE = `
  find /etc/sysctl.d /etc/agent* /opt/cni /run/cilium /run/reboot-required /var/lib/kubelet /var/lib/agent* /var/local-path-provisioner \\
    ${VOLUMES_DIR} 2>&1 | sort || true
  grep -e agent -e cilium /proc/self/mountinfo || true
  ps -eo args= | grep '^sleep 9876[5]' || true
  hostname; cat /proc/sys/kernel/random/boot_id`;

interface Agent {
  script: string;
  /** Each is mounted at /host and its own path. */
  hostPaths?: readonly string[];
  /** Replace `privileged`. */
  capabilities?: readonly string[];
  /** Further fields of the pod's spec. */
  spec?: { volumes?: object[]; [field: string]: unknown };
}

function podOf(name: string, { script, hostPaths = [], capabilities, spec = {} }: Agent): object {
  const { volumes = [], ...fields } = spec;
  const isShared = (path: string): boolean => !capabilities && path !== "/proc";
  const container = {
    name,
    image: "box:local",
    command: ["/busybox", "sh", "-ec", `${script}\necho done; exec sleep 9999`],
    securityContext: capabilities
      ? { capabilities: { add: capabilities }, appArmorProfile: { type: "Unconfined" } }
      : { privileged: true },
    volumeMounts: [
      ...hostPaths.map((path, i) => ({
        name: `host${i}`,
        mountPath: `/host${path}`,
        mountPropagation: isShared(path) ? "Bidirectional" : "None",
      })),
      ...(volumes as { name: string }[]).map(({ name }) => ({ name, mountPath: `/${name}` })),
    ],
  };
  const hostVolumes = hostPaths.map((path, i) => ({
    name: `host${i}`,
    hostPath: { path, type: "DirectoryOrCreate" },
  }));
  const podSpec = {
    terminationGracePeriodSeconds: 0,
    containers: [container],
    volumes: [...hostVolumes, ...volumes],
    ...fields,
  };
  return { apiVersion: "v1", kind: "Pod", metadata: { name }, spec: podSpec };
}

/** Each agent, and what it prints. */
const agents: Readonly<Record<string, Agent & { output: string }>> = {
  // Cilium's init containers copy a program to the node, and run it in the mount namespace of
  // PID 1.
  cilium: {
    capabilities: ["SYS_ADMIN", "SYS_CHROOT", "SYS_PTRACE"],
    hostPaths: ["/proc", "/opt/cni/bin"],
    spec: { hostNetwork: true },
    script: `cp /busybox /host/opt/cni/bin/busybox
      nsenter -m/host/proc/1/ns/mnt /opt/cni/bin/busybox sh -ec '
        mkdir -p /run/cilium/cgroupv2 /etc/sysctl.d; mount -t tmpfs cilium /run/cilium/cgroupv2
        echo net.ipv4.conf.lxc*.rp_filter = 0 >/etc/sysctl.d/99-zzz-override_cilium.conf
        cat /etc/hostname'
      rm /host/opt/cni/bin/busybox`,
    output: NODE,
  },
  shell: {
    spec: { hostPID: true, hostIPC: true, hostNetwork: true },
    script: `nsenter -t 1 -m -u -i -n -p -- sh -ec '
      hostname; touch /etc/agent-was-here; setsid sleep 98765 >/dev/null 2>&1 &
      grep -slE "slirp4netn[s]|detached-chil[d]" /proc/[0-9]*/cmdline || echo no process of the machine'`,
    output: `${NODE}\nno process of the machine`,
  },
  // A CSI driver's mounts have to reach the kubelet, and it has to see those of the kubelet.
  csi: {
    hostPaths: ["/var/lib/kubelet", "/proc"],
    script: `staging=/var/lib/kubelet/plugins/agent/globalmount
      mkdir -p /host$staging; mount -t tmpfs agent /host$staging; echo staged >/host$staging/data
      nsenter -m/host/proc/1/ns/mnt cat $staging/data
      ls /host/var/lib/kubelet/pods/*/volumes/*projected/*/token | head -1 | xargs basename`,
    output: "staged\ntoken",
  },
  volumes: {
    capabilities: [],
    spec: {
      volumes: [...POLICIES, "standard"].map((name) => ({
        name: name.toLowerCase(),
        persistentVolumeClaim: { claimName: name.toLowerCase() },
      })),
    },
    script:
      "for dir in /delete /retain /recycle /standard; do ls $dir; echo pod >$dir/data; done; stat -c %a /standard",
    output: "777",
  },
};

/**
 * kured reboots a node that has this file. The marker stands for the update that the reboot
 * completes.
 */
const kured: Agent = {
  spec: { hostPID: true },
  script: `node="nsenter -m/proc/1/ns/mnt --"
    if $node test -e /var/run/reboot-required; then echo the machine shows through; exit; fi
    if $node test -e /var/lib/agent-rebooted; then echo rebooted; else
      $node touch /var/lib/agent-rebooted; $node /bin/systemctl reboot; exec sleep 9999
    fi`,
};

function storageObjects(): object[] {
  const [accessModes, storage] = [["ReadWriteOnce"], { storage: "1Mi" }];
  const claim = (name: string, spec: object) => ({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name },
    spec: { accessModes, resources: { requests: storage }, ...spec },
  });
  const staticVolumes = POLICIES.flatMap((policy) => {
    const name = policy.toLowerCase();
    const hostPath = { path: volumePath(policy), type: "DirectoryOrCreate" };
    const spec = {
      accessModes,
      capacity: storage,
      hostPath,
      persistentVolumeReclaimPolicy: policy,
    };
    return [
      { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec },
      claim(name, { storageClassName: "", volumeName: name }),
    ];
  });
  return [...staticVolumes, claim("standard", {})];
}

export async function runNodeAgents(sh: Shell, wait: WaitOptions = {}): Promise<void> {
  const create = (items: object[]) =>
    sh(
      `echo ${shellQuote(JSON.stringify({ apiVersion: "v1", kind: "List", items }).replaceAll("\\n", "\\u000a"))} | kubectl create -f -`,
    );
  const details = () => sh("kubectl get pods,pv; kubectl get events | tail -20");
  const expectOutput = (script: string, output: string) =>
    eventually(async () => expect(await sh(script)).toBe(output), { ...wait, details });
  const onNode = (script: string): string =>
    `kubun hosts exec --name kind ${NODE} -- sh -c ${shellQuote(script)}`;

  await create([
    ...storageObjects(),
    ...Object.entries(agents).map(([name, agent]) => podOf(name, agent)),
  ]);
  for (const [name, { output }] of Object.entries(agents))
    await expectOutput(`kubectl logs ${name}`, `${output}\ndone\n`);
  expect(
    await sh(
      onNode(
        "ls /etc/agent-was-here /etc/sysctl.d/99-zzz*; grep -c ^cilium /proc/mounts; cat /var/local-path-provisioner/*/data",
      ),
    ),
  ).toBe("/etc/agent-was-here\n/etc/sysctl.d/99-zzz-override_cilium.conf\n1\npod\n");

  await sh("kubectl delete pod/volumes; kubectl delete pvc --all");
  await expectOutput(
    "kubectl get pv -o jsonpath='{.items[*].metadata.name} {.items[*].status.phase}'",
    "recycle retain Failed Released",
  );
  expect(await sh(onNode(`ls -d ${VOLUMES_DIR}/*/data; ls /var/local-path-provisioner`))).toBe(
    `${volumePath("Recycle")}/data\n${volumePath("Retain")}/data\n`,
  );

  await create([podOf("kured", kured)]);
  await expectOutput("kubectl logs kured", "rebooted\ndone\n");
  // The node's mounts went with the reboot, so the other agents make them again.
  for (const name of ["cilium", "shell", "csi"])
    await expectOutput(
      `kubectl get pod ${name} -o jsonpath='{..containerStatuses[0].restartCount} {..containerStatuses[0].ready}'`,
      "1 true",
    );
}
