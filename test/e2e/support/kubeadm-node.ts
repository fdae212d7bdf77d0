// What the users of kind do with kubeadm's files and objects. `kubun kind` and the node image run
// the same tests, in a cluster that they already have.

import { expect, test } from "bun:test";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { upstream, upstreamProgram } from "./upstream.ts";

export interface KindCluster {
  /** Runs a script that has to succeed, with kubectl for the cluster. */
  sh(script: string): Promise<string>;
  /** The start of a command line that runs a program on the node. */
  exec(node: string): string;
  /** Gives the control plane an image with the files of a directory. */
  load(image: string, dir: string): Promise<unknown>;
  /** The cluster has a control plane and a worker, and `kubeadmSettings`. */
  name: string;
  /** The path of busybox in the image box:1, which all nodes have. */
  busybox: string;
}

const json = (value: object): string => shellQuote(JSON.stringify(value));

const MANIFESTS = "/etc/kubernetes/manifests";

const SCHEDULER_CONFIG = {
  apiVersion: "kubescheduler.config.k8s.io/v1",
  kind: "KubeSchedulerConfiguration",
  clientConnection: { kubeconfig: "/etc/kubernetes/scheduler.conf" },
  profiles: [{ schedulerName: "default-scheduler" }, { schedulerName: "second" }],
};
const CPU_PATCH = {
  spec: { containers: [{ name: "kube-scheduler", resources: { requests: { cpu: "123m" } } }] },
};
/** As in kube-prometheus' tests. */
const ADDRESS_PATCH = [
  { op: "add", path: "/spec/containers/0/command/-", value: "--bind-address=0.0.0.0" },
];

/** What the tests need in kind's file. */
export const kubeadmSettings = {
  /** Makes the directory that the control plane mounts at /settings. */
  script: (dir: string): string => `mkdir -p ${dir}/patches
    echo ${json(SCHEDULER_CONFIG)} >${dir}/scheduler.json
    echo ${json(CPU_PATCH)} >${dir}/patches/kube-scheduler.yaml
    echo ${json(ADDRESS_PATCH)} >${dir}/patches/kube-controller-manager0+json.yaml`,
  patches: [
    { kind: "InitConfiguration", patches: { directory: "/settings/patches" } },
    { kind: "KubeletConfiguration", readOnlyPort: 10255 },
    {
      kind: "ClusterConfiguration",
      etcd: { local: { extraArgs: { "listen-metrics-urls": "http://0.0.0.0:2381" } } },
      scheduler: {
        extraArgs: { config: "/own/scheduler.json", v: "5" },
        extraVolumes: [{ name: "own", hostPath: "/settings", mountPath: "/own" }],
      },
    },
  ].map((patch) => JSON.stringify(patch)),
};

/** Lets only the service accounts of kube-system delete Secrets that have the label `guarded`. */
const SECRET_GUARD = [
  {
    kind: "ValidatingAdmissionPolicy",
    spec: {
      matchConstraints: {
        objectSelector: { matchLabels: { guarded: "yes" } },
        resourceRules: [
          { apiGroups: [""], apiVersions: ["v1"], operations: ["DELETE"], resources: ["secrets"] },
        ],
      },
      validations: [
        { expression: '"system:serviceaccounts:kube-system" in request.userInfo.groups' },
      ],
    },
  },
  {
    kind: "ValidatingAdmissionPolicyBinding",
    spec: { policyName: "guard", validationActions: ["Deny"] },
  },
].map((each) => ({
  apiVersion: "admissionregistration.k8s.io/v1",
  metadata: { name: "guard" },
  ...each,
}));

export function testKubeadmNode(cluster: KindCluster): void {
  const { name, busybox } = cluster;
  const [controlPlane, worker] = [`${name}-control-plane`, `${name}-worker`];
  const KUBECTL = "kubectl -n kube-system";
  const WAIT = "--timeout=100s";

  const sh = async (script: string): Promise<string> => (await cluster.sh(script)).trim();
  const onNode = (node: string, script: string): Promise<string> =>
    sh(`${cluster.exec(node)} sh -ec ${shellQuote(script)}`);
  const get = (object: string, path: string): Promise<string> =>
    sh(`${KUBECTL} get ${object} -o jsonpath='${path}'`);
  const create = (...items: object[]): Promise<string> =>
    sh(`echo ${json({ apiVersion: "v1", kind: "List", items })} | ${KUBECTL} create -f -`);
  const details = (): Promise<string> => sh(`${KUBECTL} get pods,events -o wide || true`);
  const expectOutput = (script: string, pattern: RegExp | string): Promise<void> =>
    eventually(async () => expect(await sh(script)).toMatch(pattern), { details });
  const lookUp = (server = ""): string =>
    `${KUBECTL} exec agent -- ${busybox} nslookup -type=a kubernetes.default.svc.cluster.local. ${server}`;
  const API_ADDRESS = "Address: 10.96.0.1";

  test("the add-ons are Deployments and DaemonSets, which can be awaited and restarted", async () => {
    await sh(`${KUBECTL} wait --for=condition=available deploy/coredns ${WAIT}
      ${KUBECTL} rollout status ds/kube-proxy ds/kindnet ${WAIT}
      kubectl wait -n local-path-storage --for=condition=available deploy --all ${WAIT}`);
    const before = (await get("pods -l k8s-app=kube-dns", "{.items[*].metadata.name}")).split(" ");
    await sh(`${KUBECTL} rollout restart deploy/coredns
      ${KUBECTL} rollout status deploy/coredns ${WAIT}
      ${KUBECTL} wait --for=delete pod ${before.join(" ")} ${WAIT}
      ${KUBECTL} wait --for=condition=available deploy --all ${WAIT}`);
    expect(before).toHaveLength(2);
  });

  test("a pod with the controller manager's volumes reads the CA that its flag names", async () => {
    const { spec } = JSON.parse(
      await sh(`${KUBECTL} get pod kube-controller-manager-${controlPlane} -o json`),
    );
    const { command, volumeMounts } = spec.containers[0];
    await create({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "agent" },
      spec: {
        schedulerName: "second",
        nodeSelector: { "kubernetes.io/hostname": spec.nodeName },
        tolerations: [{ operator: "Exists" }],
        terminationGracePeriodSeconds: 0,
        volumes: spec.volumes,
        containers: [
          { name: "box", image: "box:1", command: [busybox, "sleep", "9999"], volumeMounts },
        ],
      },
    });
    const fileOf = (flag: string) => new RegExp(`--${flag}=(\\S+)`).exec(command.join(" "))![1];
    const read = (flag: string) => `${KUBECTL} exec agent -- ${busybox} cat ${fileOf(flag)}`;
    await expectOutput(read("cluster-signing-key-file"), "PRIVATE KEY");
    expect(await sh(read("cluster-signing-cert-file"))).toBe(
      await get("configmap kube-root-ca.crt", "{.data.ca\\.crt}"),
    );
  });

  test("the scheduler has the configuration file, the verbosity and the patch of kind's file", async () => {
    const pod = `kube-scheduler-${controlPlane}`;
    expect(await get(`pod ${pod}`, "{.spec.containers[0].resources.requests.cpu}")).toBe("123m");
    await expectOutput(`${KUBECTL} logs ${pod}`, /Successfully bound pod to node.*agent/);
  });

  test("the DNS pods are the endpoints of every Service that selects them", async () => {
    const ports = ["UDP", "TCP"].map((protocol) => ({
      name: protocol.toLowerCase(),
      port: 53,
      protocol,
    }));
    await create({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "upstream" },
      spec: { selector: { "k8s-app": "kube-dns" }, ports },
    });
    await expectOutput(lookUp(await get("service upstream", "{.spec.clusterIP}")), API_ADDRESS);
    await expectOutput(
      `${KUBECTL} get endpointslices -l kubernetes.io/service-name=kube-dns -o jsonpath='{..targetRef.name}'`,
      /^coredns-\S+ coredns-\S+$/,
    );
    await expectOutput(
      "kubectl get --raw /api/v1/namespaces/kube-system/services/kube-dns:metrics/proxy/metrics",
      "coredns_",
    );
  });

  test("controllers and the administrator have kubeadm's identities", async () => {
    expect(await sh("kubectl auth whoami -o jsonpath='{..groups[*]}'")).toBe(
      "kubeadm:cluster-admins system:authenticated",
    );
    await create(...SECRET_GUARD);
    const secret = {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "s", labels: { guarded: "yes" } },
    };
    await sh(
      `kubectl create namespace guarded; echo ${json(secret)} | kubectl -n guarded create -f -`,
    );
    await expectOutput(
      "kubectl -n guarded delete secret s --dry-run=server 2>&1 || true",
      "denied",
    );
    await sh(`kubectl delete namespace guarded ${WAIT}
      ${KUBECTL} get serviceaccount namespace-controller replicaset-controller`);
  });

  test("the components have their usual addresses and Leases", async () => {
    const leases = "lease kube-controller-manager kube-scheduler";
    expect(await get(leases, "{..holderIdentity}")).toMatch(
      new RegExp(`^${controlPlane}_\\S+ ${controlPlane}_\\S+$`),
    );
    const address = await get(`pod etcd-${controlPlane}`, "{.status.hostIP}");
    const status = (url: string): string => `curl -sk -o /dev/null -w '%{http_code} ' ${url}`;
    const urls = [
      "https://127.0.0.1:10250/pods",
      "http://127.0.0.1:10248/healthz",
      "http://127.0.0.1:10255/pods",
      `https://${address}:10257/healthz`,
    ];
    expect(await onNode(controlPlane, urls.map(status).join(";"))).toBe("401 200 200 200");
    expect(await onNode(worker, `curl -sS http://${address}:2381/metrics`)).toContain(
      "etcd_server_has_leader 1",
    );
    const forward = `${KUBECTL} port-forward pod/kube-scheduler-${controlPlane} 20259:10259`;
    await expectOutput(
      `${forward} >/dev/null 2>&1 & trap "kill $!" EXIT
      curl -sk --retry 5 --retry-delay 1 --retry-all-errors https://127.0.0.1:20259/healthz`,
      /^ok$/,
    );
    const memory = await get(`node ${worker}`, "{..capacity.memory} {..allocatable.memory}");
    expect(memory).toMatch(/^(\d+Ki) \1$/);
  });

  test("etcdctl in etcd's pod reads a key, with the certificates of /etc/kubernetes/pki/etcd", async () => {
    const pki = "/etc/kubernetes/pki/etcd";
    const etcdctl = `etcdctl --cacert ${pki}/ca.crt --cert ${pki}/server.crt --key ${pki}/server.key`;
    const key = "/registry/namespaces/default";
    expect(
      await sh(`${KUBECTL} exec etcd-${controlPlane} -- ${etcdctl} get --keys-only ${key}`),
    ).toBe(key);
  });

  test("a restart of the kubelet applies its edited file, and reports an invalid one", async () => {
    const file = "/var/lib/kubelet/config.yaml";
    await onNode(controlPlane, `sed -i /^maxPods/d ${file}; echo 'maxPods: many' >>${file}`);
    expect(
      await onNode(
        controlPlane,
        "! systemctl restart kubelet 2>/dev/null; systemctl is-active kubelet || true",
      ),
    ).toBe("failed");
    await onNode(controlPlane, `sed -i s/many/50/ ${file}; systemctl restart kubelet`);
    await expectOutput(`kubectl get node ${controlPlane} -o jsonpath='{..capacity.pods}'`, /^50$/);
  });

  test("the API, its watches and DNS go on while the control plane's kubelet is stopped", async () => {
    const systemctl = (verb: string): string =>
      `${cluster.exec(controlPlane)} systemctl ${verb} kubelet`;
    const dns = await get("service kube-dns", "{.spec.clusterIP}");
    const query = `printf '\\0\\1\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\12kubernetes\\7default\\3svc\\7cluster\\5local\\0\\0\\1\\0\\1'`;
    // The answer ends with the address.
    const askDns = `exec 3<>/dev/udp/${dns}/53
      ${query} | dd bs=512 iflag=fullblock status=none >&3
      timeout 60 dd bs=512 count=1 status=none <&3 | tail -c 4 | od -An -tu1 | xargs`;
    // The watch is open once it has printed the first name.
    const output =
      await sh(`${KUBECTL} create configmap first >/dev/null; rm -f ~/watch; mkfifo ~/watch
      ${KUBECTL} get configmap first --watch -o jsonpath='{.metadata.labels.seen}{"\\n"}' >~/watch &
      trap "kill $!" EXIT; exec 3<~/watch; read line <&3
      ${systemctl("stop")}; ${systemctl("is-active")} || true
      ${cluster.exec(controlPlane)} bash -c ${shellQuote(askDns)}
      ${systemctl("start")}
      ${KUBECTL} label configmap first seen=again >/dev/null; read line <&3; echo $line`);
    expect(output).toBe("inactive\n10 96 0 1\nagain");
    await expectOutput(lookUp(), API_ADDRESS);
  });

  test.skipIf(lacks(exhaustive, upstreamProgram("kube-scheduler")))(
    "in test:all, upstream's kube-scheduler takes over when the manifest names its image",
    async () => {
      // The program links no library, but may need the loader.
      await sh(`mkdir ~/bare; cp ${upstream("kube-scheduler")} ~/bare
        cp --parents -L $(ldd /bin/sh | grep -o '/.*ld-linux[^ ]*') ~/bare`);
      await cluster.load("scheduler:1", "~/bare");
      const edit = "s|image: .*|image: scheduler:1|; s|- kube-scheduler$|- /kube-scheduler|";
      await onNode(controlPlane, `sed -i '/kubun.dev/!{${edit}}' ${MANIFESTS}/kube-scheduler.yaml`);
      const logs = `${KUBECTL} logs kube-scheduler-${controlPlane}`;
      await expectOutput(`${logs} | grep leaderelection.go`, /successfully acquired lease/i);
      await sh(`${KUBECTL} run late --image box:1 --command -- ${busybox} true`);
      await expectOutput(`${logs} | grep schedule_one.go`, /Successfully bound.*kube-system\/late/);
      await sh(`${KUBECTL} delete pod late --now`);
    },
  );

  test("the API server restarts with a flag that is added to its manifest", async () => {
    const flag = "--service-node-port-range=80-32767";
    const manifest = `${MANIFESTS}/kube-apiserver.yaml`;
    await onNode(controlPlane, `sed -i 's/^\\( *- \\)kube-apiserver$/&\\n\\1${flag}/' ${manifest}`);
    await expectOutput(
      "kubectl create service nodeport low --tcp 80 --node-port 81 --dry-run=server",
      "created",
    );
    await expectOutput(
      `${KUBECTL} get pod kube-apiserver-${controlPlane} -o jsonpath='{..command} {..containerStatuses[0].ready}'`,
      new RegExp(`${flag}.* true$`),
    );
    await sh(`${KUBECTL} delete pod agent ${WAIT}`);
  });
}
