// The components of a local cluster. Start here: select.ts decides whether a command uses this
// cluster, directory.ts and credentials.ts create it, and flags.ts and node.ts configure each part.
import { commandLine } from "../model/remedy.ts";
import { isRealRoot, sudoUser } from "../model/user.ts";

interface Part {
  /** How messages call it. */
  title: string;
  /** Its user under RBAC. The kubelet has its node's. */
  user?: string;
  /** Whether it changes the machine, which needs root. */
  isOnNode?: true;
  /** Variables with which the original is configured, besides KUBECONFIG. */
  environment?: RegExp;
}

const table = {
  store: { title: "etcd", environment: /^ETCD_/ },
  apiserver: { title: "the API server" },
  "controller-manager": { title: "the controller manager", user: "system:kube-controller-manager" },
  scheduler: { title: "the scheduler", user: "system:kube-scheduler" },
  kubelet: { title: "the kubelet", isOnNode: true },
  proxy: { title: "kube-proxy", user: "system:kube-proxy", isOnNode: true },
  dns: { title: "the DNS server", user: "system:coredns", isOnNode: true },
  flannel: { title: "Flannel", user: "system:flannel", isOnNode: true, environment: /^FLANNELD_/ },
  "calico node": {
    title: "Calico",
    user: "system:calico-node",
    isOnNode: true,
    environment: /^((CALICO|FELIX|ETCD)_.*|DATASTORE_TYPE|NODENAME)$/,
  },
} satisfies Record<string, Part>;

/** The name of a component's command. */
export type PartName = keyof typeof table;

export const parts: Readonly<Record<PartName, Part>> = table;

export const isPartName = (name: string): name is PartName => Object.hasOwn(parts, name);

export const fileNameOf = (name: PartName): string => name.replace(" ", "-");

/** The command that starts a part, in quotes, in the form in which this one was started. */
export function commandFor(name: PartName): string {
  const withSudo = parts[name].isOnNode === true && (!isRealRoot() || sudoUser() !== undefined);
  const { npm_package_name: packageName, npm_config_user_agent: agent = "" } = process.env;
  // sudo's own PATH seldom has Bun.
  if (packageName === "kubun" && agent.startsWith("bun/") && !withSudo) return `'bun run ${name}'`;
  return `'${commandLine(name.split(" "), withSudo)}'`;
}

/** Tells the user what a part does or waits for. Its log goes to the same stream. */
export const say = (text: string): void => void process.stderr.write(`${text}\n`);
