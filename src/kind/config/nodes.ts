// Translates `nodes`: names, roles, mounts and port mappings.
import { resolve } from "node:path";
import { MAX_NODE_NAME } from "../../api/rules/node-name.ts";
import type { NodeOverrides } from "../../cluster/model/per-node.ts";
import type { SpecDraft } from "./draft.ts";
import { FieldError, USE_NODE_IMAGE } from "./field-error.ts";
import type { KindConfig, KindMount, KindPortMapping, NamedNode } from "./types.ts";

const ROLE = "node-role.kubernetes.io/control-plane";
const NO_LOAD_BALANCERS = "node.kubernetes.io/exclude-from-external-load-balancers";

/** What kubeadm's `nodeRegistration` and the kubelet's flags say about a node. */
export interface NodeRegistration {
  name: string;
  labels: Record<string, string>;
  /** Undefined selects the default taints of the node's role. */
  taints?: string[];
  /** From --register-with-taints. */
  kubeletTaints?: string[];
  kubeletArgs: string[];
  /** kubeadm's `patches.directory`. */
  patchesDirectory?: string;
}

/** The nodes with kind's names. Control plane nodes come first. */
export function namedNodes({ nodes }: KindConfig, cluster: string): NamedNode[] {
  const counts = { "control-plane": 0, worker: 0 };
  const named = (nodes?.length ? nodes : [{}]).map((node, index): NamedNode => {
    const [role, fieldPath] = [node.role || "control-plane", `nodes[${index}]`];
    if (role !== "control-plane" && role !== "worker")
      throw new FieldError(`${fieldPath}.role`, "must be control-plane or worker");
    const count = ++counts[role];
    const name = `${cluster}-${role}${count > 1 ? count : ""}`;
    if (name.length > MAX_NODE_NAME)
      throw new FieldError(
        "name",
        `is too long: the node ${name} exceeds ${MAX_NODE_NAME} characters`,
      );
    return { ...node, role, fieldPath, name };
  });
  if (counts["control-plane"] === 0)
    throw new FieldError("nodes", "must have at least one control-plane node");
  return named.toSorted((a, b) => Number(a.role === "worker") - Number(b.role === "worker"));
}

/**
 * Adds kubeadm's control plane labels and taint. As in kind, a single node gets no such taint and
 * no load balancer exclusion label.
 */
export function withRole(
  { kubeletTaints, patchesDirectory: _, ...node }: NodeRegistration,
  role: NamedNode["role"],
  isOnlyNode: boolean,
): NodeOverrides {
  if (role === "worker") return { ...node, taints: kubeletTaints ?? node.taints };
  const taints = [...(node.taints ?? [`${ROLE}:NoSchedule`]), ...(kubeletTaints ?? [])];
  return {
    ...node,
    labels: { ...node.labels, [ROLE]: "", ...(!isOnlyNode && { [NO_LOAD_BALANCERS]: "" }) },
    taints: taints.filter((taint) => !(isOnlyNode && taint.startsWith(ROLE))),
  };
}

/** Paths that configure a kind node, and that kubun's components do not read. */
const unsupportedPaths: readonly [path: RegExp, why: string][] = [
  [
    /^\/etc\/kubernetes\/pki(\/(ca|sa|front-proxy-ca|apiserver)\.\w+)?$/,
    "the cluster creates its own keys and certificates",
  ],
  [
    /^\/etc\/containerd(\/config\.toml)?$/,
    "nodes do not run containerd; mount /etc/containerd/certs.d for registries",
  ],
  [
    /^\/(usr\/(local\/)?bin\/kube(let|adm)|etc\/default\/kubelet|etc\/systemd\/.*)$/,
    `nodes run neither systemd nor upstream's programs; ${USE_NODE_IMAGE}`,
  ],
];

export function translateMount(
  mount: KindMount,
  node: NodeRegistration,
  fieldPath: string,
  cwd: string,
  draft: SpecDraft,
): void {
  const { hostPath, containerPath, readOnly, propagation, selinuxRelabel } = mount;
  if (!hostPath) throw new FieldError(`${fieldPath}.hostPath`, "is required");
  if (!containerPath?.startsWith("/"))
    throw new FieldError(`${fieldPath}.containerPath`, "must be an absolute path");
  if (propagation && !["None", "HostToContainer"].includes(propagation))
    throw new FieldError(
      `${fieldPath}.propagation`,
      "must be None or HostToContainer: a node's mounts never reach the machine",
    );
  if (selinuxRelabel) draft.warn(`${fieldPath}.selinuxRelabel`, "ignored: files keep their labels");
  const nodePath = resolve(containerPath);
  const [, why] = unsupportedPaths.find(([path]) => path.test(nodePath)) ?? [];
  if (why)
    throw new FieldError(`${fieldPath}.containerPath`, `${nodePath} is not supported: ${why}`);
  if (/^\/var\/lib\/(etcd|containerd)$/.test(nodePath))
    draft.warn(fieldPath, "objects and images are stored in the data directory, not here");
  draft.add(
    "nodeMounts",
    { node: node.name, hostPath: resolve(cwd, hostPath), nodePath, readOnly },
    fieldPath,
  );
}

export function translatePortMapping(
  mapping: KindPortMapping,
  node: string,
  fieldPath: string,
  anyAddress: string,
  draft: SpecDraft,
): void {
  const { containerPort: nodePort, hostPort, listenAddress } = mapping;
  const protocol = mapping.protocol?.toUpperCase() || "TCP";
  if (!nodePort) throw new FieldError(`${fieldPath}.containerPort`, "is required");
  if (protocol !== "TCP" && protocol !== "UDP")
    throw new FieldError(`${fieldPath}.protocol`, "must be TCP or UDP");
  const onMachine = {
    hostPort: hostPort === -1 ? 0 : hostPort,
    listenAddress: listenAddress || anyAddress,
  };
  draft.add("portMappings", { node, nodePort, protocol, ...onMachine }, fieldPath);
}
