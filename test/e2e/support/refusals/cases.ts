// What makes each check of a start refuse, and how a user follows what it prints.

import { dirname } from "node:path";
import { INSTALLED_EXECUTABLE } from "../../../../src/cluster/lifecycle/service/service.ts";
import type { ProbeName } from "../../../../src/cluster/plan/facts.ts";
import { executable } from "../../../../src/testing/executable.ts";
import { root } from "../tools.ts";
import type { WayName } from "./ways.ts";

export interface Case {
  title: string;
  /** The ways that are refused. */
  refuses: readonly WayName[];
  /** Set for a state of the machine, under which the other ways are tried too, and must start. */
  isCrossed?: true;
  /** Only a cluster that this release has created is refused. */
  release?: "0.9.0";
  /** Set if the refused start would create a cluster, so that no release has made it. */
  isNew?: true;
  /** A script of the user's before the cluster's creation. */
  prepared?: string;
  /** Flags of the cluster's creation. */
  created?: string;
  /** Scripts while the cluster runs: with kubectl, as its user, and as root. */
  objects?: string;
  running?: string;
  /** As root, once the cluster is stopped, unless it `staysUp`. */
  fault?: string;
  staysUp?: true;
  /** Whether the fault comes while the cluster runs, and the previews must fail before it stops. */
  isEarly?: true;
  needsNativeBuild?: true;
  /** Flags of the refused start, of which `doctor` knows nothing. */
  flags?: string;
  /** Whether the start goes on, so that the user can repair the cluster, and then fails. */
  startsAnyway?: true;
  refusal: RegExp;
  remedy: Remedy;
}

/** Each pattern must match what was printed. */
export interface Remedy {
  /** The first group of each match is a command, which is run as it is. */
  commands?: RegExp;
  /** The first group of each match is added to the start, in place of the refused flags. */
  flags?: RegExp;
  /** Advice in words, and root's script that follows it. */
  words?: [advice: RegExp, script: string];
}

const byUp = ["named", "rootless", "kind"] as const;
const clusters = [...byUp, "service"] as const;

const LINES = /^ +(\S*kubun .*)$/gm;
const SAVED_FLAG = /remove it with (--[\w-]+ [\w-]+-)/g;

const editRecord = (change: string): string =>
  `${process.execPath} -e 'const file = Bun.file(process.argv[1]); const record = await file.json(); ${change}; await Bun.write(file, JSON.stringify(record))' $DIR/cluster.json`;

const listen = (port: number): string =>
  `${process.execPath} -e 'Bun.listen({ hostname: "0.0.0.0", port: ${port}, socket: { data() {} } }); await Bun.write("listens-${port}", "")' >/dev/null 2>&1 </dev/null &
  until [ -e listens-${port} ]; do sleep 0.05; done`;

/** A directory of the user's, in which `dir` is a directory and `file` a regular file. */
const FILES = "$HOME/files";
const MAKE_FILES = `mkdir -p ${FILES}/dir; touch ${FILES}/file
  echo '{ apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{ level: None }] }' >${FILES}/policy.yaml`;
const REPLACE_DIR = "cd $USER_HOME/files; mv dir moved; touch dir";
const RESTORE_DIR = "cd $USER_HOME/files; rm dir; mv moved dir";
const audited = (path: string): string =>
  `--apiserver-arg audit-policy-file=${FILES}/policy.yaml --apiserver-arg audit-log-path=${FILES}/${path}`;

const withNode = [...clusters, "worker", "components"] as const;
const programFile = (name: string): string => `$(readlink -f $(command -v ${name}))`;

const ONLY_OWN_NAMESPACE = `kubectl apply -f - <<END
---
{ apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: { name: own }, spec: { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] } }
END`;

export const HELLO = `kubectl apply -f ${root}/examples/hello; kubectl rollout status deployment/hello --timeout=3m`;

const withoutPolicies = { flags: /do without them by (--allow-unenforced-policies)/g };

const IN_NODE = "kubun hosts exec --name dev dev-control-plane --";

const staticPodFlag = {
  title: "a static pod has a restriction that kubun lacks",
  refuses: ["kind"],
  running: `${IN_NODE} sed -i 's/^\\( *\\)- kube-apiserver$/&\\n\\1- --max-connection-bytes-per-sec=1000000/' /etc/kubernetes/manifests/kube-apiserver.yaml`,
  startsAnyway: true,
  refusal: /kube-apiserver\.yaml: .*max-connection-bytes-per-sec/,
  remedy: { commands: LINES },
} satisfies Case;

/** The remedy leaves the file edited, so that a valid edit is seen to pass. */
const kubeletFile = (name: string, path: string, line: string): Case => ({
  title: `the kubelet's ${name} on a node has an invalid value`,
  refuses: ["kind"],
  fault: `${IN_NODE} sh -c 'echo "${line}" >>${path}'`,
  isEarly: true,
  startsAnyway: true,
  refusal: /the kubelet's settings in .* are invalid: .*max-?pods/i,
  remedy: {
    words: [
      /correct it in '\S*kubun hosts exec .*dev-control-plane/,
      `${IN_NODE} sed -i s/many/50/ ${path}; ${IN_NODE} systemctl restart kubelet`,
    ],
  },
});

const invalidCorefile = {
  title: "the Corefile is invalid",
  refuses: ["named", "rootless", "service"],
  objects: `kubectl -n kube-system create configmap coredns --dry-run=client -o yaml --from-literal 'Corefile=.:53 {
    kubernetes cluster.local
    cache -1
  }' | kubectl apply -f -`,
  fault: "rm -f $DIR/corefile.json",
  refusal: /the Corefile in the ConfigMap coredns of kube-system is invalid/,
  remedy: { commands: /'(\S*kubun [^']*)'/g },
} satisfies Case;

/** What the plan refuses without a probe of its own. */
type Rule = "access" | "platform" | "kube-proxy";

/** The type has a key for each probe that can refuse, so that none is added without a case. */
export const cases: Record<Exclude<ProbeName, "published ports"> | Rule, readonly Case[]> = {
  access: [
    {
      title: "the record says that root runs it",
      refuses: ["rootless"],
      fault: editRecord("record.owner = { uid: 4321, gid: 4321 }"),
      refusal: /this cluster runs as root/,
      remedy: { words: [/sudo/, editRecord("delete record.owner")] },
    },
  ],
  platform: [
    {
      title: "a user names an owner",
      refuses: ["rootless"],
      flags: "--owner 1:1",
      refusal: /--owner needs root/,
      remedy: {
        words: [
          /use sudo with another --name/,
          "kubun up --name other --detach --owner 1:1; kubun down --name other --purge",
        ],
      },
    },
  ],
  service: [
    {
      title: "a service has isolated nodes",
      refuses: ["service"],
      flags: "--isolate-nodes",
      refusal: /cannot be a system service/,
      remedy: {
        words: [/kubun up --name NAME --detach/, "kubun up --name other --detach --isolate-nodes"],
      },
    },
  ],
  kubeconfig: [
    {
      title: "the kubeconfig is another file",
      refuses: clusters,
      fault:
        "mkdir -m 777 /run/user-files; echo '[' >/run/user-files/config; chmod 666 /run/user-files/config",
      flags: "--kubeconfig /run/user-files/config",
      refusal: /user-files\/config/,
      remedy: { words: [/correct it, or choose another file/, "rm /run/user-files/config"] },
    },
    {
      title: "the kubeconfig is below a file",
      refuses: ["named", "service"],
      prepared: MAKE_FILES,
      flags: `--kubeconfig ${FILES}/file/config`,
      refusal: /files\/file\/config cannot be written, because \S+ is a file/,
      remedy: { words: [/choose another file with --kubeconfig/, ""] },
    },
  ],
  format: [
    {
      title: "a newer kubun has converted it",
      refuses: [...clusters, "worker", "components"],
      fault: `cp $DIR/cluster.json record; ${editRecord("record.format = 999")}`,
      refusal: /written by a newer version of kubun/,
      remedy: { words: [/use that version/, "cat record >$DIR/cluster.json"] },
    },
  ],
  version: [
    {
      title: "the version is older",
      refuses: clusters,
      flags: "--kubernetes-version 1.33",
      refusal: /1\.33/,
      remedy: { words: [/downgrade|older|leave the flag out/, ""] },
    },
  ],
  settings: [
    {
      title: "the manifests are missing",
      refuses: clusters,
      flags: "--manifests /run/manifests",
      refusal: /no such directory/,
      remedy: { words: [/create it/, "mkdir /run/manifests"], flags: /(--manifests \S+):/g },
    },
    {
      title: "the audit log is below a file",
      refuses: ["named", "rootless", "service"],
      prepared: MAKE_FILES,
      flags: audited("file/audit.log"),
      refusal: /audit-log-path=\S+ cannot be written, because \S+files\/file is a file/,
      remedy: { words: [/name another file with --apiserver-arg audit-log-path=FILE/, ""] },
    },
    {
      title: "the directory of the saved audit log has become a file",
      refuses: ["named"],
      prepared: MAKE_FILES,
      created: audited("dir/audit.log"),
      fault: REPLACE_DIR,
      refusal: /audit-log-path=\S+ cannot be written, because \S+files\/dir is a file/,
      remedy: { words: [/correct that/, RESTORE_DIR] },
    },
    {
      title: "the audit policy is below a file",
      refuses: ["named"],
      prepared: MAKE_FILES,
      flags: `--apiserver-arg audit-policy-file=${FILES}/file/policy.yaml`,
      refusal: /--audit-policy-file=\S+files\/file\/policy.yaml/,
      remedy: { words: [/not a directory/, ""] },
    },
    {
      title: "the user may not write to the backups' directory",
      refuses: ["rootless"],
      flags: "--backup-schedule @daily --backup-to /usr/backups",
      refusal: /--backup-to \/usr\/backups cannot be written, because this user may not/,
      remedy: { words: [/name a directory/, ""] },
    },
    {
      title: "the directory of the pods' logs is below a file",
      refuses: ["named", "worker"],
      prepared: MAKE_FILES,
      flags: `--kubelet-arg pod-logs-dir=${FILES}/file/logs`,
      refusal: /pod-logs-dir=\S+ cannot be written, because \S+ is a file/,
      remedy: { words: [/name another directory/, ""] },
    },
    {
      title: "a saved flag is invalid",
      refuses: ["named", "rootless", "service"],
      release: "0.9.0",
      created: "--kubelet-arg runtime-request-timeout=300",
      refusal: /has saved runtime-request-timeout/,
      remedy: { flags: SAVED_FLAG },
    },
  ],
  arguments: [
    {
      title: "a worker's saved flag is invalid",
      refuses: ["worker"],
      fault: editRecord('record.kubeletArgs = ["runtime-request-timeout=300"]'),
      refusal: /has saved runtime-request-timeout/,
      remedy: { flags: SAVED_FLAG },
    },
    {
      title: "a worker was joined with a flag that is now invalid",
      refuses: ["worker"],
      release: "0.9.0",
      created: "--kubelet-arg runtime-request-timeout=300",
      refusal: /has saved runtime-request-timeout/,
      remedy: { flags: SAVED_FLAG },
    },
  ],
  join: [
    {
      title: "the node's address is another machine's",
      refuses: ["worker"],
      flags: "--node-ip 198.19.0.250",
      refusal: /no interface of this machine has this IPv4 address/,
      remedy: { words: [/--node-ip/, ""] },
    },
  ],
  rootless: [
    {
      title: "only root can open the TUN device",
      refuses: ["rootless"],
      isCrossed: true,
      fault: "chmod 600 /dev/net/tun",
      refusal: /cannot open \/dev\/net\/tun/,
      remedy: { commands: /→ (sudo chmod .*)$/gm },
    },
    {
      title: "other machines are let into a rootless cluster",
      refuses: ["rootless"],
      flags: "--allow-from 198.19.0.0/24",
      refusal: /--allow-from needs root/,
      remedy: {
        words: [
          /needs root/,
          "kubun up --name other --detach --allow-from 198.19.0.0/24; kubun down --name other --purge",
        ],
      },
    },
  ],
  isolation: [
    {
      title: "the machine has no TUN device",
      refuses: ["rootless", "kind"],
      isCrossed: true,
      fault: "rm /dev/net/tun",
      refusal: /cannot open \/dev\/net\/tun/,
      remedy: { words: [/\/dev\/net\/tun/, "mknod -m 666 /dev/net/tun c 10 200"] },
    },
  ],
  directories: [
    {
      title: "the data directory is read-only",
      refuses: [...clusters, "worker"],
      fault: "mount --bind -o ro $DIR $DIR",
      refusal: /can't be used, because \S+ is on a read-only file system/,
      remedy: { words: [/correct that/, "umount $DIR"] },
    },
    {
      title: "the sockets' directory is read-only",
      refuses: ["named", "worker"],
      fault: "mkdir -p /run/kubun; mount -t tmpfs -o ro tmpfs /run/kubun",
      refusal: /sockets cannot be created in \/run\/kubun/,
      remedy: { words: [/correct that/, "umount /run/kubun"] },
    },
    {
      title: "the sockets' directory is a file",
      refuses: ["named"],
      fault: "rm -rf /run/kubun; touch /run/kubun",
      refusal: /sockets cannot be created in \S+, because \/run\/kubun is a file/,
      remedy: { words: [/correct that/, "rm /run/kubun"] },
    },
    {
      title: "the directory of a new cluster has other files",
      refuses: ["service"],
      prepared: MAKE_FILES,
      running: "kubun uninstall --purge up",
      isNew: true,
      staysUp: true,
      flags: `--data-dir ${FILES}`,
      refusal: /is not empty and holds no cluster/,
      remedy: { words: [/choose another directory/, ""] },
    },
    {
      title: "the program cannot be installed",
      refuses: ["service"],
      fault: `mount -t tmpfs -o ro tmpfs ${dirname(INSTALLED_EXECUTABLE)}`,
      flags: "--tls-san a.example",
      refusal: /kubun cannot be written, because \S+ is on a read-only file system/,
      remedy: { words: [/correct that/, `umount ${dirname(INSTALLED_EXECUTABLE)}`] },
    },
  ],
  "last kubeconfig": [
    {
      title: "the last kubeconfig is no longer one",
      refuses: ["named", "rootless"],
      prepared: MAKE_FILES,
      created: `--kubeconfig ${FILES}/dir/config`,
      fault: "echo '[' >$USER_HOME/files/dir/config",
      refusal: /dir\/config is not a kubeconfig/,
      remedy: { words: [/correct it/, "rm $USER_HOME/files/dir/config"] },
    },
  ],
  ports: [
    {
      title: "the port that the registry once took is in use",
      refuses: ["named"],
      created: "--registry",
      fault: listen(5000),
      refusal: /the registry's port 5000 is in use/,
      remedy: {
        words: [/with --registry-port/, "kubun up --name dev --detach --registry-port 5001"],
      },
    },
    {
      title: "the registry's port is the API server's",
      refuses: ["named", "service"],
      flags: "--registry --registry-port 6443",
      refusal: /the registry's port 6443 is the API server's/,
      remedy: { words: [/choose another port with --registry-port/, ""] },
    },
    {
      title: "the registry's port is in use",
      refuses: clusters,
      fault: listen(5999),
      flags: "--registry --registry-port 5999",
      refusal: /the registry's port 5999 is in use/,
      remedy: { words: [/choose another port with --registry-port/, ""] },
    },
  ],
  port: [
    {
      title: "the API server of running namespaces is to move to a port that is in use",
      refuses: ["rootless", "kind"],
      staysUp: true,
      fault: listen(7443),
      flags: "--port 7443",
      refusal: /--port 7443 is in use/,
      remedy: { words: [/such as 7444/, ":"] },
    },
  ],
  change: [
    {
      title: "the MTU of running pods is to change",
      refuses: ["named", "rootless"],
      staysUp: true,
      flags: "--mtu 1400",
      refusal: /These commands apply it, and restart all pods/,
      remedy: { commands: LINES },
    },
  ],
  CRDs: [
    {
      title: "a CRD in a built-in API version has an object",
      refuses: ["named"],
      release: "0.9.0",
      objects: `kubectl apply -f - <<END
---
{ apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: { name: widgets.networking.k8s.io, annotations: { api-approved.kubernetes.io: unapproved } },
  spec: { group: networking.k8s.io, scope: Cluster, names: { plural: widgets, kind: Widget },
    versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }] } }
END
        until echo '{"apiVersion":"networking.k8s.io/v1","kind":"Widget","metadata":{"name":"a"}}' |
          kubectl create --raw /apis/networking.k8s.io/v1/widgets -f -; do sleep 0.1; done`,
      staysUp: true,
      flags: "--tls-san a.example",
      refusal: /the objects of the CRD widgets.networking.k8s.io would no longer be served/,
      remedy: {
        words: [
          /while the previous kubun runs the cluster, .* delete this one/,
          "KUBUN_KUBECTL_MIRROR=http://127.0.0.1:1 kubun kubectl --name dev delete crd widgets.networking.k8s.io; kubun down --name dev",
        ],
      },
    },
  ],
  restart: [
    {
      title: "the disk of a running cluster is full",
      refuses: ["named", "kind", "service"],
      staysUp: true,
      fault:
        "mount -o remount,size=$(($(df -k --output=used /var/lib | tail -1) + 4096))k /var/lib",
      flags: "--tls-san a.example",
      refusal: /DiskFull.*\n.*still running/,
      remedy: { words: [/free|delete/, "mount -o remount,size=8g /var/lib"] },
    },
  ],
  data: [
    {
      title: "the service account key is damaged",
      refuses: clusters,
      fault: "cp $DIR/pki/sa.key sa.key; echo damaged >$DIR/pki/sa.key",
      refusal: /ServiceAccountKeyDamaged/,
      remedy: { words: [/restore/, "cat sa.key >$DIR/pki/sa.key"] },
    },
  ],
  etcd: [
    {
      title: "etcd's log is damaged",
      refuses: byUp,
      fault:
        "for file in $DIR/etcd/wal/*.wal; do :; done; printf damaged-damaged | dd of=$file bs=1 seek=20000 conv=notrunc 2>&1",
      startsAnyway: true,
      refusal: /damaged|checksum/,
      remedy: { commands: /'(\S*kubun etcd repair[^']*)'/g },
    },
  ],
  node: [
    {
      title: "the cgroups are read-only",
      refuses: ["named", "kind", "service", "worker", "components"],
      fault:
        "for top in $(findmnt -nlo TARGET -t cgroup,cgroup2 | sort -u); do mount -o remount,bind,ro $top; done",
      refusal: /cannot create a cgroup/,
      remedy: { flags: /add (--allow-unenforced-limits)/g },
    },
    {
      title: "the user has no cgroup",
      refuses: ["rootless"],
      running: "echo 'unset KUBUN_CGROUP' >environment",
      refusal: /pods of this user get no cgroups/,
      remedy: { flags: /add (--allow-unenforced-limits)/g },
    },
    {
      title: "BusyBox's ip comes first in PATH",
      refuses: withNode,
      running:
        "mkdir tools; ln -s $(command -v busybox) tools/ip; echo 'PATH=$PWD/tools:$PATH' >environment",
      refusal: /tools\/ip lacks options that kubun needs/,
      remedy: { words: [/put \/\S+ before \S+tools in PATH/, "rm $USER_HOME/environment"] },
    },
    {
      title: "runc does not run",
      refuses: ["named", "kind", "worker"],
      fault: `mount --bind /bin/false ${programFile("runc")}`,
      refusal: /runc does not run/,
      remedy: { words: [/install a current version/, `umount ${programFile("runc")}`] },
    },
    {
      title: "conmon is missing, and no package manager is there",
      refuses: ["named"],
      fault: `echo ${programFile("conmon")} ${programFile("apt-get")} >hidden
        for file in $(cat hidden); do mount --bind /dev/null $file; done`,
      refusal: /conmon.* records the logs/,
      remedy: { words: [/install that/, "umount $(cat hidden)"] },
    },
    {
      title: "the executable is cut off",
      refuses: ["named"],
      needsNativeBuild: true,
      running: `mkdir cut; head -c -1000 ${executable} >cut/kubun; chmod +x cut/kubun
        echo 'PATH=$PWD/cut:$PATH' >environment`,
      refusal: /the kubun executable is damaged/,
      remedy: { words: [/install it again/, `install ${executable} cut/kubun`] },
    },
  ],
  "kube-proxy": [
    {
      title: "a cluster with policies is to do without nftables",
      refuses: ["named", "rootless", "service", "worker"],
      objects: ONLY_OWN_NAMESPACE,
      running: "until [ -e $DIR/node/policies-enforced ]; do sleep 0.1; done",
      flags: "--proxy-arg proxy-mode=userspace",
      refusal: /has enforced network policies/,
      remedy: { flags: /do without them by (--allow-unenforced-policies)/g },
    },
  ],
  policies: [
    {
      title: "only the objects show the policies",
      refuses: ["named", "rootless", "service", "worker"],
      objects: ONLY_OWN_NAMESPACE,
      fault: `rm -f $DIR/node/policies-enforced; ${editRecord('record.proxyArgs = ["proxy-mode=userspace"]')}`,
      refusal: /has network policies, such as \S*default\/own/,
      remedy: withoutPolicies,
    },
    {
      title: "policies were accepted in the userspace mode",
      refuses: ["named", "rootless", "service"],
      release: "0.9.0",
      created: "--proxy-arg proxy-mode=userspace",
      objects: ONLY_OWN_NAMESPACE,
      refusal: /has network policies, such as \S*default\/own/,
      remedy: withoutPolicies,
    },
  ],
  firewall: [
    {
      title: "the kernel has neither nftables nor iptables",
      refuses: ["named", "worker"],
      running: `echo 'kubun() { ${process.execPath} ${root}/test/e2e/support/without-nftables.ts kubun "$@"; }' >environment`,
      fault: "mount --bind /bin/false $(readlink -f $(command -v iptables-legacy))",
      refusal: /neither nftables nor legacy iptables works here/,
      remedy: { flags: /accept that with (--allow-unenforced-policies)/g },
    },
  ],
  "pod network": [
    {
      title: "Flannel's udp backend has no TUN device",
      refuses: ["named", "service"],
      created: "--network flannel --flannel-backend udp",
      fault: "rm /dev/net/tun",
      refusal: /--network flannel --flannel-backend udp: /,
      remedy: { words: [/tun/, "mknod -m 666 /dev/net/tun c 10 200"] },
    },
  ],
  networks: [
    {
      title: "the API server's port is in use",
      refuses: clusters,
      fault: listen(7443),
      flags: "--port 7443",
      refusal: /--port 7443 is in use/,
      remedy: { words: [/such as 7444/, ""] },
    },
    {
      title: "the machine gets an address in the pod CIDR",
      refuses: ["named"],
      fault: "ip address add 10.244.0.77/24 dev eth0",
      isEarly: true,
      refusal: /where this cluster's pods are, .*eth0/,
      remedy: {
        words: [
          /disconnect that first, or make another cluster with another --name/,
          `kubun up --name other --detach; kubun down --name other --purge
          ip address del 10.244.0.77/24 dev eth0`,
        ],
      },
    },
  ],
  "other machines": [
    {
      title: "a cluster with Flannel and another machine gets a second node",
      refuses: ["named", "service"],
      created: "--network flannel",
      objects: `echo '{"apiVersion":"v1","kind":"Node","metadata":{"name":"far","labels":{"kubun.dev/machine":"far"}}}' | kubectl create -f -`,
      flags: "--nodes 2",
      refusal: /either other machines or the network namespaces/,
      remedy: { words: [/the default network can have both/, ""] },
    },
  ],
  Corefile: [invalidCorefile],
  Ingresses: [
    {
      title: "a policy would cut the Ingress off",
      refuses: ["named", "rootless", "service"],
      release: "0.9.0",
      objects: `${HELLO}; kubectl create ingress hello --rule='hello.localhost/*=hello:80'; ${ONLY_OWN_NAMESPACE}`,
      refusal: /the Ingress default\/hello to the Service hello/,
      remedy: { commands: LINES },
    },
  ],
  "node files": [
    staticPodFlag,
    kubeletFile("config.yaml", "/var/lib/kubelet/config.yaml", "maxPods: many"),
    kubeletFile("extra arguments", "/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--max-pods=many"),
  ],
  manifests: [
    {
      title: "a manifest is invalid",
      refuses: byUp,
      running: "mkdir $HOME/manifests; kubun up --name dev --detach --manifests $HOME/manifests",
      fault: "echo 'a: [' >$USER_HOME/manifests/bad.yaml",
      startsAnyway: true,
      refusal: /bad\.yaml/,
      remedy: {
        words: [/bad\.yaml/, "rm $USER_HOME/manifests/bad.yaml"],
      },
    },
  ],
};

/** What refuses no start, but must not pass in silence. */
export interface Caution {
  title: string;
  ways: readonly WayName[];
  /** As root, once the cluster is stopped. */
  fault: string;
  warning: RegExp;
}

export const cautions: readonly Caution[] = [
  {
    title: "the API server's port has been taken",
    ways: ["named", "service"],
    fault: listen(6443),
    warning: /the apiserver gets port 6444, because/,
  },
  {
    title: "the machine gets an address in the Service CIDR",
    ways: ["named", "service"],
    fault: "ip address add 10.96.0.77/24 dev eth0",
    warning: /where this cluster's Services are, holds 10\.96\.0\./,
  },
];
