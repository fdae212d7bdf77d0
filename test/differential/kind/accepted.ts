// How a new kind cluster of kubun differs from one that upstream's kubeadm made. Each key is the
// first cell of a row in docs/reference/kind-nodes.md. A pattern matches a fact after "extra " or "missing ".

type Differences = Readonly<Record<string, readonly RegExp[]>>;

export const differences: Differences = {
  "Built-in images": [
    /^extra .*\.annotations\.kubun\.dev\/built-in-image /,
    /^\w+ \w+: .*\.((resources\.requests|allocatedResources)\.(cpu|memory)|qosClass) /,
  ],
  "Extra objects": [
    /^extra object: \w*Role\w* (kube-\w+\/)?(kubun:|system:(kubun-|calico-|flannel|aggregate-metrics|coredns))/,
    /^extra object: (ConfigMap kube-system\/kubun-cluster|RuntimeClass bun|ServiceAccount kube-system\/service-controller)$/,
    /^extra field: (Namespace|Node) \S+ \.metadata\.annotations\.kubun\.dev\//,
    /^extra field: ConfigMap kube-system\/extension-apiserver-authentication \.data\.requestheader-uid-headers /,
  ],
  "Extra permissions": [
    /^extra field: ClusterRole system:(kube-controller-manager|controller:service-controller) \.rules/,
    /^extra field: ClusterRole (admin|edit|view) \.rules.*metrics\.k8s\.io/,
    /^extra field: ClusterRole\w* system:coredns \.(metadata|subjects\[system:coredns\])/,
  ],
  "Joining nodes": [
    /^\w+ field: CertificateSigningRequest /,
    /^\w+ (object|field): Secret kube-system\/bootstrap-token-/,
    /^missing field: ConfigMap kube-public\/cluster-info \.data\.jws-kubeconfig-/,
    /^\w+ user: \S+ system:bootstrap:/,
    /^extra user: \S+ system:kubun-agent:/,
    /^\w+ content: \S+ \/etc\/kubernetes\/kubelet\.conf \.clusters\S+\.server /,
    /^\w+ content: \S+ \S+\.env --(hostname-override|node-labels|pod-infra-container-image|pod-logs-dir)=/,
  ],
  Users: [
    /^missing user: \S+ system:apiserver$/,
    /^missing object: ServiceAccount kube-system\/validatingadmissionpolicy-status-controller$/,
    /^missing user: \S+ \S+:(bootstrap-signer|(clusterrole-aggregation|namespace|resourcequota)-controller)$/,
  ],
  "`/var/lib/kubelet`": [
    /^missing file: \S+ \/var\/lib\/kubelet\/(\w+_state|checkpoints|instance-config\.yaml) /,
    /^missing content: \S+ \/var\/lib\/kubelet\/instance-config\.yaml /,
    /^\w+ file: \S+ \/var\/lib\/kubelet\/(pki\/\S+|device-plugins|plugins|pods) /,
    /^extra file: \S+ (\/var\/lib\/kubelet\/(container-)?logs|\S+\/\.kubun-generated\.json|\S+\/start-kubun) /,
  ],
  Ports: [
    /^\w+ port: \S+ \S+:6443$/,
    /^missing port: \S+ \S+:2380$/,
    /^\w+ port: \S+ \S+:(10249|10257|10259)$/,
    /^\w+ \w+: .*kube-(controller-manager|scheduler).*(--bind-address=|\.httpGet\.host )/,
    /^extra object: (Service|Endpoints|EndpointSlice) kube-system\/kubun-kube-(controller-manager|scheduler)/,
  ],
  "CSI migration": [/^missing field: CSINode .*migrated-plugins /],
};

/** Those of `kubun kind` alone, by their rows in the same page. */
export const differencesWithoutDocker: Differences = {
  "Programs of a node": [/^missing program: \S+ (?!crictl|kubeadm|systemctl)/],
  "Container runtime": [
    /^\w+ content: \S+ \S+ \.(containerRuntimeEndpoint|imageGCHighThresholdPercent) /,
    /^\w+ field: Node \S+ \.status\.runtimeHandlers/,
  ],
};

/** Leaves out the fields of an object that one side lacks. */
export function compare(upstream: readonly string[], own: readonly string[]): string[] {
  const sides = { missing: new Set(upstream), extra: new Set(own) };
  const onBothSides = (fact: string): boolean => sides.missing.has(fact) && sides.extra.has(fact);
  return Object.entries(sides).flatMap(([label, facts]) =>
    [...facts].flatMap((fact) => {
      const object = /^field: (\S+ \S+) /.exec(fact)?.[1];
      const isImplied = object !== undefined && !onBothSides(`object: ${object}`);
      return onBothSides(fact) || isImplied ? [] : `${label} ${fact}`;
    }),
  );
}

export function unlisted(found: readonly string[], ...tables: Differences[]): string[] {
  const patterns = tables.flatMap((table) => Object.values(table).flat());
  return found.filter((difference) => !patterns.some((pattern) => pattern.test(difference)));
}
