// Every command of kubun, in the order in which help lists them. Each is loaded
// when it is called, so that startup does not import the other commands' modules.
import type { CommandEntry } from "./model/row.ts";
import { services } from "./service/services.ts";

const isJoin = ({ name }: CommandEntry) => name === "join";
const isUp = ({ name }: CommandEntry) => name === "up";

interface Group {
  readonly title: string;
  /**
   * The title in the short help. A group without a label is internal, and is hidden from all
   * help and shell completion.
   */
  readonly label?: string;
  readonly rows: readonly CommandEntry[];
}

export const commandGroups: readonly Group[] = [
  {
    title: "Clusters on this machine",
    label: "Clusters",
    rows: [
      ...services.filter(isUp),
      {
        name: "down",
        lock: "alone",
        work: "stop",
        summary: "Stops a cluster and undoes its changes to the machine",
        load: async () => (await import("./cluster/down.ts")).default,
      },
      {
        name: "list",
        summary: "Lists the clusters of this machine",
        load: async () => (await import("./cluster/list.ts")).default,
      },
      {
        name: "kubeconfig",
        summary: "Prints the admin kubeconfig of a cluster",
        load: async () => (await import("./cluster/kubeconfig.ts")).default,
      },
      {
        name: "kubectl",
        summary: "Runs a kubectl that fits the cluster",
        load: async () => (await import("./tools/kubectl.ts")).default,
      },
      {
        name: "status",
        summary: "Shows the health of a cluster's components and nodes",
        load: async () => (await import("./cluster/status.ts")).default,
      },
      {
        name: "config",
        summary: "Prints a cluster's effective configuration as a ClusterSpec",
        load: async () => (await import("./cluster/config.ts")).default,
      },
      {
        name: "console",
        summary: "Opens the web console in a browser, signed in",
        load: async () => (await import("./workloads/console.ts")).default,
      },
      {
        name: "logs",
        summary: "Prints the logs of a cluster's components",
        load: async () => (await import("./cluster/logs.ts")).default,
      },
      {
        name: "image build",
        lock: "shared",
        summary: "Builds an image and imports it into every node",
        load: async () => (await import("./image/build.ts")).default,
      },
      {
        name: "image import",
        lock: "shared",
        summary: "Imports the images of an archive into every node",
        load: async () => (await import("./image/import.ts")).default,
      },
      {
        name: "image load",
        lock: "shared",
        summary: "Copies images from Docker or Podman into every node",
        load: async () => (await import("./image/load.ts")).default,
      },
      {
        name: "image pull",
        lock: "shared",
        summary: "Pulls images on every node that does not have them",
        load: async () => (await import("./image/pull.ts")).default,
      },
      {
        name: "image list",
        aliases: ["ls"],
        summary: "Lists the images on the nodes",
        load: async () => (await import("./image/list.ts")).default,
      },
      {
        name: "image rm",
        lock: "shared",
        summary: "Removes images from every node",
        load: async () => (await import("./image/rm.ts")).default,
      },
      {
        name: "image prune",
        lock: "shared",
        summary: "Removes untagged images that no container uses from every node",
        load: async () => (await import("./image/prune.ts")).default,
      },
      {
        name: "image sync",
        lock: "shared",
        summary: "Copies the first node's imported images to the nodes that lack them",
        load: async () => (await import("./image/sync.ts")).default,
      },
      {
        name: "backup",
        lock: "shared",
        summary: "Saves a running or stopped cluster, with its volumes and images, in one file",
        load: async () => (await import("./cluster/backup.ts")).default,
      },
      {
        name: "restore",
        lock: "alone",
        summary: "Creates a cluster from a backup, or brings back one namespace",
        load: async () => (await import("./cluster/restore.ts")).default,
      },
      {
        name: "rotate",
        lock: "alone",
        summary:
          "Replaces a cluster's CAs, service account key and encryption key on all its machines",
        load: async () => (await import("./cluster/rotate.ts")).default,
      },
      {
        name: "clone",
        lock: "alone",
        work: "start",
        summary: "Starts an independent copy of a cluster, with its volumes",
        load: async () => (await import("./cluster/clone.ts")).default,
      },
      {
        name: "history",
        summary: "Shows how objects changed, when, and who changed them",
        load: async () => (await import("./workloads/history.ts")).default,
      },
      {
        name: "history forget",
        summary: "Erases the history of an object or a namespace from disk",
        load: async () => (await import("./workloads/history/forget.ts")).default,
      },
      {
        name: "doctor",
        summary: "Checks this machine, and shows how to fix problems",
        load: async () => (await import("./doctor.ts")).default,
      },
      {
        name: "install",
        lock: "alone",
        summary: "Installs or upgrades a cluster or a component as a service that starts at boot",
        load: async () => (await import("./service/install.ts")).default,
      },
      {
        name: "uninstall",
        lock: "alone",
        work: "stop",
        summary: "Stops and removes the services of 'kubun install'",
        load: async () => (await import("./service/uninstall.ts")).default,
      },
    ],
  },
  {
    title: "Clusters of several machines",
    label: "Machines",
    rows: [
      {
        name: "token create",
        summary: "Prints the command that adds another machine to a cluster",
        load: async () => (await import("./cluster/token/create.ts")).default,
      },
      {
        name: "token list",
        aliases: ["ls"],
        summary: "Lists the tokens that machines can join a cluster with",
        load: async () => (await import("./cluster/token/list.ts")).default,
      },
      {
        name: "token revoke",
        aliases: ["delete"],
        summary: "Deletes join tokens; machines that have joined with them stay",
        load: async () => (await import("./cluster/token/revoke.ts")).default,
      },
      ...services.filter(isJoin),
      {
        name: "leave",
        lock: "alone",
        work: "stop",
        summary:
          "Takes this machine out of the cluster that it joined, and deletes its node's data",
        load: async () => (await import("./cluster/leave.ts")).default,
      },
      {
        name: "machines list",
        aliases: ["ls"],
        summary: "Lists the machines of a cluster with their roles",
        load: async () => (await import("./cluster/machines/list.ts")).default,
      },
      {
        name: "machines remove",
        lock: "shared",
        aliases: ["rm"],
        summary: "Removes a machine that can no longer run 'kubun leave' from the cluster",
        load: async () => (await import("./cluster/machines/remove.ts")).default,
      },
      {
        name: "machines recover",
        lock: "alone",
        summary:
          "Makes this machine the only control plane machine, after etcd has lost its quorum for good",
        load: async () => (await import("./cluster/machines/recover.ts")).default,
      },
    ],
  },
  {
    title: "Clusters for tests",
    label: "Tests",
    rows: [
      {
        name: "check",
        summary: "Checks that a chart or manifests install, upgrade and roll out",
        load: async () => (await import("./workloads/check.ts")).default,
      },
      {
        name: "run",
        summary: "Runs a command with a temporary cluster",
        load: async () => (await import("./cluster/run.ts")).default,
      },
      {
        name: "kind",
        summary: "Behaves as the kind command, for scripts and test frameworks that call it",
        load: async () => (await import("./tools/kind.ts")).default,
      },
      {
        name: "envtest",
        summary: "Prints a directory for KUBEBUILDER_ASSETS",
        load: async () => (await import("./tools/envtest.ts")).default,
      },
      {
        name: "clock now",
        summary: "Prints the time of a test cluster",
        load: async () => (await import("./workloads/clock/now.ts")).default,
      },
      {
        name: "clock advance",
        summary: "Moves the clock of a test cluster forward",
        load: async () => (await import("./workloads/clock/advance.ts")).default,
      },
      {
        name: "fault add",
        summary: "Makes API requests to a test cluster fail or wait",
        load: async () => (await import("./workloads/fault/add.ts")).default,
      },
      {
        name: "fault list",
        summary: "Lists the faults of a test cluster",
        load: async () => (await import("./workloads/fault/list.ts")).default,
      },
      {
        name: "fault remove",
        summary: "Removes faults from a test cluster",
        load: async () => (await import("./workloads/fault/remove.ts")).default,
      },
      {
        name: "hosts list",
        summary: "Lists the hosts of a multi-node or high-availability cluster",
        load: async () => (await import("./cluster/hosts/list.ts")).default,
      },
      {
        name: "hosts exec",
        summary: "Runs a command on a host or an isolated node",
        load: async () => (await import("./cluster/hosts/exec.ts")).default,
      },
      {
        name: "hosts partition",
        lock: "shared",
        summary: "Partitions the network between hosts",
        load: async () => (await import("./cluster/hosts/partition.ts")).default,
      },
      {
        name: "hosts netem",
        lock: "shared",
        summary: "Adds latency, packet loss or a rate limit to hosts",
        load: async () => (await import("./cluster/hosts/netem.ts")).default,
      },
      {
        name: "hosts stop",
        lock: "alone",
        summary: "Shuts isolated nodes down, as 'docker stop' does with kind's",
        load: async () => (await import("./cluster/hosts/power.ts")).stop,
      },
      {
        name: "hosts start",
        lock: "alone",
        summary: "Boots isolated nodes that were stopped",
        load: async () => (await import("./cluster/hosts/power.ts")).start,
      },
      {
        name: "hosts heal",
        // A start may be waiting for it.
        lock: "none",
        summary: "Removes all partitions and injected network faults",
        load: async () => (await import("./cluster/hosts/heal.ts")).default,
      },
    ],
  },
  {
    title: "Any cluster",
    label: "Any cluster",
    rows: [
      {
        name: "explain-scheduling",
        summary: "Explains how the scheduler filters and scores each node for a pod",
        load: async () => (await import("./workloads/explain-scheduling.ts")).default,
      },
      {
        name: "reach",
        summary: "Shows whether network policies allow traffic between two pods, and why",
        load: async () => (await import("./workloads/reach.ts")).default,
      },
      {
        name: "flows",
        summary: "Shows the connections of pods, and which network policy allowed or denied them",
        load: async () => (await import("./workloads/flows.ts")).default,
      },
      {
        name: "calicoctl get",
        summary: "Lists Calico resources of a kind",
        load: async () => (await import("./tools/calicoctl/get.ts")).default,
      },
      {
        name: "calicoctl apply",
        summary: "Creates or updates Calico resources from a file",
        load: async () => (await import("./tools/calicoctl/apply.ts")).default,
      },
      {
        name: "calicoctl create",
        summary: "Creates Calico resources from a file",
        load: async () => (await import("./tools/calicoctl/write.ts")).create,
      },
      {
        name: "calicoctl replace",
        summary: "Replaces existing Calico resources from a file",
        load: async () => (await import("./tools/calicoctl/write.ts")).replace,
      },
      {
        name: "calicoctl patch",
        summary: "Changes fields of a Calico resource",
        load: async () => (await import("./tools/calicoctl/write.ts")).patch,
      },
      {
        name: "calicoctl label",
        summary: "Sets or removes a label of a Calico resource",
        load: async () => (await import("./tools/calicoctl/write.ts")).label,
      },
      {
        name: "calicoctl delete",
        summary: "Deletes Calico resources by name or from a file",
        load: async () => (await import("./tools/calicoctl/delete.ts")).default,
      },
      {
        name: "calicoctl ipam show",
        summary: "Shows the usage of Calico IP pools, or the owner of an address",
        load: async () => (await import("./tools/calicoctl/ipam-show.ts")).default,
      },
      {
        name: "calicoctl ipam check",
        summary: "Checks Calico IPAM for leaked and unallocated addresses",
        load: async () => (await import("./tools/calicoctl/ipam-check.ts")).default,
      },
      {
        name: "calicoctl ipam release",
        summary: "Releases an IP address in Calico IPAM, even if a pod still uses it",
        load: async () => (await import("./tools/calicoctl/ipam-release.ts")).default,
      },
      {
        name: "calicoctl node status",
        summary: "Shows the state of this node's BGP sessions",
        load: async () => (await import("./tools/calicoctl/node-status.ts")).default,
      },
      {
        name: "calico crds",
        summary: "Prints Calico's CRDs for kubectl apply",
        load: async () => (await import("./components/calico-crds.ts")).default,
      },
      {
        name: "store snapshot save",
        summary: "Saves a snapshot of etcd to a file",
        load: async () => (await import("./tools/snapshot/save.ts")).default,
      },
      {
        name: "store snapshot status",
        summary: "Shows the hash, revision, key count and size of a snapshot file",
        load: async () => (await import("./tools/snapshot/status.ts")).default,
      },
      {
        name: "store snapshot restore",
        summary: "Creates an etcd data directory from a snapshot",
        load: async () => (await import("./tools/snapshot/restore.ts")).default,
      },
      {
        name: "store repair",
        lock: "alone",
        summary:
          "Keeps what is readable of a damaged etcd log or snapshot, beside a copy of the original",
        load: async () => (await import("./tools/snapshot/repair.ts")).default,
      },
      {
        name: "completion",
        summary: "Prints a shell completion script for bash, zsh or fish",
        load: async () => (await import("./completion.ts")).default,
      },
      {
        name: "version",
        summary: "Prints the versions of kubun and of the software that it replaces",
        load: async () => (await import("./version.ts")).default,
      },
      {
        name: "licenses",
        summary: "Prints the licenses of kubun and of the software that it contains",
        load: async () => (await import("./licenses.ts")).default,
      },
    ],
  },
  {
    title: "Standalone components, with upstream's flags",
    label: "Components",
    rows: services.filter((row) => !isUp(row) && !isJoin(row)),
  },
  {
    title: "Internal commands",
    rows: [
      {
        name: "calico cni",
        summary: "Runs as the calico or calico-ipam CNI plugin for a container runtime",
        load: async () => (await import("./components/calico-cni.ts")).default,
      },
      {
        name: "node",
        releasesMemoryWhenIdle: true,
        summary: "Runs one worker node of a cluster (used by up --nodes)",
        load: async () => (await import("./processes/subprocess.ts")).nodeCommand,
      },
      {
        name: "addon",
        releasesMemoryWhenIdle: true,
        summary: "Runs an add-on of a cluster, such as DNS (used by up)",
        load: async () => (await import("./processes/subprocess.ts")).addonCommand,
      },
      {
        name: "forward-ports",
        summary: "Forwards ports into a rootless cluster (used by up)",
        load: async () => (await import("./processes/forward-ports.ts")).default,
      },
      {
        name: "stop-pods",
        summary: "Stops the pods of an isolated node (used by down)",
        load: async () => (await import("./processes/stop-pods.ts")).default,
      },
      {
        name: "kubeadm",
        summary: "Stands in for kubeadm on a node (used by kind)",
        load: async () => (await import("./tools/kubeadm.ts")).default,
      },
      {
        name: "crictl",
        summary: "Stands in for crictl on a node (used by kind)",
        load: async () => (await import("./tools/crictl.ts")).default,
      },
      {
        name: "journalctl",
        summary: "Stands in for journalctl on an isolated node",
        load: async () => (await import("./tools/journalctl.ts")).default,
      },
      {
        name: "etcd-tool",
        summary: "Stands in for etcdctl and etcdutl on a node",
        load: async () => (await import("./tools/etcd-tool.ts")).default,
      },
      {
        name: "kubelet-service",
        summary: "Starts and stops the kubelet of an isolated node (used by its systemctl)",
        load: async () => (await import("./processes/kubelet-service.ts")).default,
      },
      {
        name: "balancer",
        summary: "Runs the control plane's load balancer (used by up --control-planes)",
        load: async () => (await import("./processes/subprocess.ts")).balancerCommand,
      },
      {
        name: "control-plane",
        releasesMemoryWhenIdle: true,
        summary: "Runs one control plane replica (used by up --control-planes)",
        load: async () => (await import("./processes/subprocess.ts")).controlPlaneCommand,
      },
    ],
  },
];

export const commands: readonly CommandEntry[] = commandGroups.flatMap(({ rows }) => rows);
