// A cluster that an administrator has set up by hand for upstream's programs: one CA, a unit for
// each program, containerd with a bridge on each node, and static routes. Nothing in its files
// knows of kubun. Its kubelets' certificates name only their hosts, and kube-proxy's mode is iptables.
import { randomBytes } from "node:crypto";
import { issueCertificate, type KeyPair } from "../../../src/platform/crypto/certificate.ts";

/** Holds all files. */
const DIR = "/var/lib/manual";
const SERVER = "control.test";
const IMAGE = "images.test/web:1";
const DAY = 86_400_000;

const KUBECONFIG = `${DIR}/admin.kubeconfig`;

/** Links upstream's names to kubun's executable, and is all that differs from an upstream cluster. */
export const installPrograms = (executable: string): string => `
  mkdir -p ${DIR}/bin
  for name in etcd kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy; do
    ln -sf ${executable} ${DIR}/bin/$name
  done`;

export interface Machine {
  /** The contents by path. */
  readonly files: Readonly<Record<string, string>>;
  /** The command lines by unit name, in the order in which they start. */
  readonly units: Readonly<Record<string, string>>;
}

export const podCidrOf = (node: number): string => `10.77.${node}.0/24`;

/** @param addresses the IP addresses by host name */
export const hostsLines = (server: string, addresses: Readonly<Record<string, string>>): string =>
  Object.entries({ [SERVER]: server, ...addresses })
    .map(([name, address]) => `${address} ${name}\n`)
    .join("");

const commandOf = (program: string, flags: Record<string, string>): string =>
  [`${DIR}/bin/${program}`, ...Object.entries(flags).map((pair) => `--${pair.join("=")}`)].join(
    " ",
  );

const inDir = (files: Record<string, string | object>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(files).map(([name, content]) => [
      `${DIR}/${name}`,
      typeof content === "string" ? content : JSON.stringify(content),
    ]),
  );

export class ManualCluster {
  readonly #validity = {
    notBefore: new Date(Date.now() - DAY),
    notAfter: new Date(Date.now() + DAY),
  };
  readonly #ca = issueCertificate({ commonName: "manual", isCa: true, ...this.#validity });

  #issue(commonName: string, group?: string, hosts: string[] = []): KeyPair {
    const organizations = group ? [group] : [];
    const usages = ["serverAuth", "clientAuth"] as const;
    return issueCertificate(
      { commonName, organizations, hosts, usages: [...usages], ...this.#validity },
      this.#ca,
    );
  }

  #kubeconfig({ cert, key }: KeyPair): object {
    const cluster = {
      server: `https://${SERVER}:6443`,
      "certificate-authority-data": btoa(this.#ca.cert),
    };
    return {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "manual", cluster }],
      users: [
        {
          name: "user",
          user: { "client-certificate-data": btoa(cert), "client-key-data": btoa(key) },
        },
      ],
      contexts: [{ name: "manual", context: { cluster: "manual", user: "user" } }],
      "current-context": "manual",
    };
  }

  controlPlane(): Machine {
    const serving = this.#issue("api", "system:masters", [SERVER, "127.0.0.1", "10.78.0.1"]);
    const tokens = this.#issue("tokens");
    const aescbc = { keys: [{ name: "first", secret: randomBytes(32).toString("base64") }] };
    const files = inDir({
      "ca.crt": this.#ca.cert,
      "ca.key": this.#ca.key,
      "api.crt": serving.cert,
      "api.key": serving.key,
      "tokens.crt": tokens.cert,
      "tokens.key": tokens.key,
      "admin.kubeconfig": this.#kubeconfig(this.#issue("admin", "system:masters")),
      "manager.kubeconfig": this.#kubeconfig(this.#issue("system:kube-controller-manager")),
      "scheduler.kubeconfig": this.#kubeconfig(this.#issue("system:kube-scheduler")),
      "encryption.json": {
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "EncryptionConfiguration",
        resources: [{ resources: ["secrets"], providers: [{ aescbc }, { identity: {} }] }],
      },
      "scheduler.json": {
        apiVersion: "kubescheduler.config.k8s.io/v1",
        kind: "KubeSchedulerConfiguration",
        clientConnection: { kubeconfig: `${DIR}/scheduler.kubeconfig` },
      },
    });
    const units = {
      etcd: commandOf("etcd", { "data-dir": `${DIR}/etcd`, "wal-dir": "" }),
      "kube-apiserver": commandOf("kube-apiserver", {
        "etcd-servers": "http://127.0.0.1:2379",
        "authorization-mode": "Node,RBAC",
        "enable-admission-plugins": "NodeRestriction",
        "runtime-config": "api/all=true",
        "service-cluster-ip-range": "10.78.0.0/24",
        "encryption-provider-config": `${DIR}/encryption.json`,
        "client-ca-file": `${DIR}/ca.crt`,
        "tls-cert-file": `${DIR}/api.crt`,
        "tls-private-key-file": `${DIR}/api.key`,
        "kubelet-certificate-authority": `${DIR}/ca.crt`,
        "kubelet-client-certificate": `${DIR}/api.crt`,
        "kubelet-client-key": `${DIR}/api.key`,
        "service-account-issuer": `https://${SERVER}`,
        "service-account-key-file": `${DIR}/tokens.crt`,
        "service-account-signing-key-file": `${DIR}/tokens.key`,
      }),
      "kube-controller-manager": commandOf("kube-controller-manager", {
        kubeconfig: `${DIR}/manager.kubeconfig`,
        "use-service-account-credentials": "true",
        "root-ca-file": `${DIR}/ca.crt`,
        "service-account-private-key-file": `${DIR}/tokens.key`,
        "cluster-signing-cert-file": `${DIR}/ca.crt`,
        "cluster-signing-key-file": `${DIR}/ca.key`,
      }),
      "kube-scheduler": commandOf("kube-scheduler", { config: `${DIR}/scheduler.json` }),
    };
    return { files, units };
  }

  node(name: string, index: number, cgroupDriver: "systemd" | "cgroupfs"): Machine {
    const pair = this.#issue(`system:node:${name}`, "system:nodes", [name]);
    const ipam = { type: "host-local", subnet: podCidrOf(index), routes: [{ dst: "0.0.0.0/0" }] };
    const files = inDir({
      "ca.crt": this.#ca.cert,
      "node.crt": pair.cert,
      "node.key": pair.key,
      "node.kubeconfig": this.#kubeconfig(pair),
      "proxy.kubeconfig": this.#kubeconfig(this.#issue("system:kube-proxy")),
      "cni/pods.conf": { cniVersion: "1.0.0", name: "pods", type: "bridge", isGateway: true, ipam },
      "containerd.toml": `version = 2
        [plugins."io.containerd.internal.v1.opt"]
        path = "${DIR}/opt"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "${IMAGE}"
        restrict_oom_score_adj = true
        cni = { bin_dir = "/usr/lib/cni", conf_dir = "${DIR}/cni" }
        [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
        runtime_type = "io.containerd.runc.v2"
        options = { SystemdCgroup = ${cgroupDriver === "systemd"} }`,
      "kubelet.json": {
        apiVersion: "kubelet.config.k8s.io/v1beta1",
        kind: "KubeletConfiguration",
        authentication: { x509: { clientCAFile: `${DIR}/ca.crt` } },
        tlsCertFile: `${DIR}/node.crt`,
        tlsPrivateKeyFile: `${DIR}/node.key`,
        cgroupDriver,
        failSwapOn: false,
        runtimeRequestTimeout: "10m",
      },
      "proxy.json": {
        apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
        kind: "KubeProxyConfiguration",
        clientConnection: { kubeconfig: `${DIR}/proxy.kubeconfig` },
        mode: "iptables",
        clusterCIDR: "10.77.0.0/16",
      },
    });
    const units = {
      containerd: `/usr/bin/containerd --config=${DIR}/containerd.toml`,
      kubelet: commandOf("kubelet", {
        config: `${DIR}/kubelet.json`,
        kubeconfig: `${DIR}/node.kubeconfig`,
      }),
      "kube-proxy": commandOf("kube-proxy", { config: `${DIR}/proxy.json` }),
    };
    return { files, units };
  }
}

export const writeFiles = (files: Machine["files"]): string =>
  Object.entries(files)
    .map(([path, text]) => `mkdir -p $(dirname ${path}); echo ${btoa(text)} | base64 -d >${path}`)
    .join("\n");

/** Gives the running containerd a web server from busybox, which also stands in for the pause image. */
export const IMPORT_IMAGE = `
  cd $(mktemp -d ${DIR}/image.XXXX)
  mkdir bin www
  cp $(command -v busybox) bin/
  echo hello >www/index.html
  tar -cf layer.tar bin www
  printf '{"architecture":"%s","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:%s"]},
    "config":{"Env":["PATH=/bin"],"Cmd":["busybox","sleep","1000000"]}}' \\
    $(dpkg --print-architecture) $(sha256sum <layer.tar | cut -d" " -f1) >config.json
  echo '[{"Config":"config.json","RepoTags":["${IMAGE}"],"Layers":["layer.tar"]}]' >manifest.json
  tar -c manifest.json config.json layer.tar | ctr --connect-timeout=10m -n k8s.io images import -`;

/**
 * What an administrator tries first, on the control plane. The script prints `smokeOutput`.
 * @param seconds the limit for each step
 */
export const smokeTest = (nodes: readonly string[], seconds: number): string => `
  export KUBECONFIG=${KUBECONFIG}
  again() { timeout ${seconds} sh -c 'until "$@" 2>/dev/null; do sleep 1; done' sh "$@"; }
  again kubectl create secret generic plain --from-literal=key=value >&2
  ETCDCTL_API=3 etcdctl --command-timeout=${seconds}s get /registry/secrets/default/plain | grep -ao k8s:enc:aescbc:v1:first
  kubectl create deployment web --image=${IMAGE} -- busybox httpd -f -vv -h /www >&2
  kubectl expose deployment web --port=80 --type=NodePort >&2
  kubectl rollout status deployment/web --timeout=${seconds}s >&2
  kubectl port-forward deployment/web 8080:80 >/dev/null 2>&1 &
  again curl -fsS --noproxy '*' http://127.0.0.1:8080/
  kill $!
  kubectl exec deployment/web -- busybox echo inside
  again sh -c 'kubectl logs deployment/web | grep -m1 -o response:200'
  port=$(kubectl get service web -o jsonpath='{.spec.ports[0].nodePort}')
  for node in ${nodes.join(" ")}; do again curl -fsS --noproxy '*' --max-time 20 http://$node:$port/; done`;

export const smokeOutput = (nodes: readonly string[]): string =>
  ["k8s:enc:aescbc:v1:first", "hello", "inside", "response:200", ...nodes.map(() => "hello")].join(
    "\n",
  );
