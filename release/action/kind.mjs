// What the action does with the inputs of helm/kind-action.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { asRoot, emit, fail, input, run } from "./runner.mjs";

/** Inputs by the flag of `kind create cluster` that they set. */
const createFlags = {
  config: "config",
  image: "node_image",
  kubeconfig: "kubeconfig",
  wait: "wait",
  verbosity: "verbosity",
};
const otherInputs = [
  "cluster_name",
  "version",
  "kubectl_version",
  "install_only",
  "ignore_failed_clean",
  "registry",
  "cloud_provider",
];

export const usesKind = () => [...Object.values(createFlags), ...otherInputs].some(input);

const cleanups = [];

/** Has post.mjs run a command. */
function atEndOfJob(command) {
  cleanups.push(command);
  emit("STATE", `cluster=${JSON.stringify({ cleanups })}`);
}

function download(url, file) {
  if (!run(["curl", "--fail", "--silent", "--show-error", "--location", "--output", file, url]))
    fail(`Failed to download ${url}`);
  return readFileSync(file);
}

function installKubectl(version, bin) {
  const mirror = process.env.KUBUN_KUBECTL_MIRROR || "https://dl.k8s.io/release";
  const url = `${mirror}/${version}/bin/${process.platform}/${process.arch === "x64" ? "amd64" : process.arch}/kubectl`;
  const file = join(bin, "kubectl");
  const [program, checksum] = [download(url, file), download(`${url}.sha256`, `${file}.sha256`)];
  if (createHash("sha256").update(program).digest("hex") !== checksum.toString().trim())
    fail(`${url} does not match its checksum`);
  chmodSync(file, 0o755);
}

const registryPort = () => input("registry_port") || "5000";

/**
 * $1 is the registry's name, and $2 its port. Docker reads /etc/hosts, and the nodes read certs.d.
 */
const HOSTS_LINE = "127.0.0.1 $1 # kubun's action";
const ADD_NAME = `umask 022; mkdir -p /etc/containerd/certs.d; mkdir "/etc/containerd/certs.d/$1:$2"
  echo "server = 'http://localhost:$2'" >"/etc/containerd/certs.d/$1:$2/hosts.toml"; echo "${HOSTS_LINE}" >>/etc/hosts`;
const REMOVE_NAME = `rm -r "/etc/containerd/certs.d/$1:$2"; rest=$(grep -vxF "${HOSTS_LINE}" /etc/hosts); printf '%s\\n' "$rest" >/etc/hosts`;

/**
 * Makes registry_name work on the machine and on nodes that start later. Returns the registry's
 * address.
 */
function nameRegistry() {
  const [name, port] = [input("registry_name"), registryPort()];
  if (!/^\d+$/.test(port)) fail("registry_port must be a number");
  if (!name) return `localhost:${port}`;
  if (!/^[a-zA-Z0-9][\w.-]*$/.test(name)) fail("registry_name must be a host name");
  if (!run(asRoot(["sh", "-ec", ADD_NAME, "sh", name, port]))) {
    console.log(
      `::warning::Failed to give the registry the name ${name}, so its address is localhost:${port}`,
    );
    return `localhost:${port}`;
  }
  atEndOfJob(asRoot(["sh", "-ec", REMOVE_NAME, "sh", name, port]));
  return `${name}:${port}`;
}

/** Nodes pull localhost:PORT from the machine, so the registry needs no Docker network. */
function startRegistry(address, kubectl) {
  const name = input("registry_name") || "kind-registry";
  const deletes = `--env=REGISTRY_STORAGE_DELETE_ENABLED=${input("registry_enable_delete") || false}`;
  const image = input("registry_image") || "registry:2";
  if (
    !run([
      "docker",
      "run",
      "--detach",
      `--name=${name}`,
      `--publish=127.0.0.1:${registryPort()}:5000`,
      deletes,
      image,
    ])
  )
    fail("Failed to start the registry");
  atEndOfJob(["docker", "rm", "--force", "--volumes", name]);
  emit("OUTPUT", `LOCAL_REGISTRY=${address}`);
  const hosting = `--from-literal=localRegistryHosting.v1=host: "${address}"`;
  if (
    !run([
      ...kubectl,
      "create",
      "configmap",
      "--namespace=kube-public",
      "local-registry-hosting",
      hosting,
    ])
  )
    fail("Failed to announce the registry");
}

/** @param bin the directory with kubun and kind */
export function setUpKind(bin) {
  const [kind, kubun] = [join(bin, "kind"), join(bin, "kubun")];
  if (input("args"))
    fail("args cannot be combined with the inputs of helm/kind-action: use config");
  if (input("version")) emit("ENV", `KUBUN_KIND_VERSION=${input("version")}`);
  if (input("kubectl_version")) installKubectl(input("kubectl_version"), bin);
  if (input("cloud_provider") === "true")
    console.log("::warning::LoadBalancer Services get IPs, but only pods and nodes can reach them");
  if (input("install_only") === "true" || input("start") === "false") return;

  const name = input("cluster_name") || "chart-testing";
  const find = () =>
    JSON.parse(execFileSync(kubun, ["list", "--output=json"])).find(
      (cluster) => cluster.name === name,
    );
  // On a persistent runner it may be another job's, which this one must not delete.
  if (find()) fail(`A cluster named ${name} already exists: choose another cluster_name`);
  // Before the start, so that a canceled job is cleaned up too.
  atEndOfJob([kind, "delete", "cluster", `--name=${name}`]);
  const registry = input("registry") === "true" ? nameRegistry() : undefined;
  const flags = Object.entries(createFlags).flatMap(([flag, from]) =>
    input(from) ? `--${flag}=${input(from)}` : [],
  );
  if (!run([kind, "create", "cluster", `--name=${name}`, ...flags]))
    fail("Failed to create the cluster");
  const { dataDir } = find();
  emit("ENV", `KUBUN_CLUSTER=${dataDir}`);
  emit("OUTPUT", `kubeconfig=${join(dataDir, "admin.kubeconfig")}\ndata-dir=${dataDir}`);
  if (registry) startRegistry(registry, [kubun, "kubectl", `--name=${name}`]);
}
