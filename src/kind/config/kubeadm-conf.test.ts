import { expect, test } from "bun:test";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { type KubeadmCommand, type KubeadmConf, translateKubeadmConf } from "./kubeadm-conf.ts";
import { argumentList } from "./kubeadm-patches.ts";
import type { Json } from "./patched-document.ts";

const token = "abcdef.0123456789abcdef";

/** @param patches merge patches, by the kind of their document */
function translate(
  command: KubeadmCommand,
  patches: Record<string, Json> = {},
  version = "v1beta3",
): Promise<KubeadmConf> {
  const apiVersion = `kubeadm.k8s.io/${version}`;
  const args = (map: Json): unknown => (version === "v1beta4" ? argumentList(map) : map);
  const gates = { extraArgs: args({ "feature-gates": "ImageVolume=false" }) };
  const nodeRegistration = {
    kubeletExtraArgs: args({
      "node-ip": "172.18.0.2",
      "provider-id": "kind://docker/a/n",
      "node-labels": "a=b",
    }),
  };
  const documents = [
    {
      apiVersion,
      kind: "ClusterConfiguration",
      kubernetesVersion: "v1.35.12",
      controlPlaneEndpoint: "a-control-plane:6443",
      networking: { podSubnet: "10.10.0.0/16", serviceSubnet: "10.11.0.0/16" },
      apiServer: gates,
      controllerManager: gates,
      scheduler: gates,
    },
    {
      apiVersion,
      kind: "InitConfiguration",
      nodeRegistration,
      bootstrapTokens: [{ token }],
      localAPIEndpoint: { bindPort: 6443 },
    },
    {
      apiVersion,
      kind: "JoinConfiguration",
      nodeRegistration,
      discovery: { bootstrapToken: { token, unsafeSkipCAVerification: true } },
    },
    {
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      cgroupRoot: "/kubelet",
      featureGates: { ImageVolume: false },
    },
    {
      apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
      kind: "KubeProxyConfiguration",
      mode: "nftables",
      conntrack: { maxPerCore: 0, tcpBeLiberal: true },
    },
  ];
  const text = documents
    .map((document) => JSON.stringify(applyMergePatch(document, patches[document.kind] ?? {})))
    .join("\n---\n");
  return translateKubeadmConf(text, command, "n");
}

test.each(["v1beta3", "v1beta4"])(
  "kubeadm init reads the cluster and its first node from %s",
  async (version) => {
    expect(await translate("init", {}, version)).toMatchObject({
      values: {
        kubernetesVersion: "1.35",
        podCidr: "10.10.0.0/16",
        port: 6443,
        featureGates: { ImageVolume: false },
      },
      node: {
        name: "n",
        labels: { a: "b" },
        taints: ["node-role.kubernetes.io/control-plane:NoSchedule"],
        kubeletArgs: ["provider-id=kind://docker/a/n"],
      },
      tokens: [{ id: "abcdef", secret: "0123456789abcdef", ttl: 86_400_000 }],
    });
  },
);

test("kubeadm join makes a worker, unless the JoinConfiguration has controlPlane", async () => {
  expect(await translate("join")).toMatchObject({
    isControlPlane: false,
    node: { taints: undefined },
  });
  const controlPlane = { localAPIEndpoint: { advertiseAddress: "172.18.0.2", bindPort: 6443 } };
  expect(await translate("join", { JoinConfiguration: { controlPlane } })).toMatchObject({
    isControlPlane: true,
  });
});

test("a path in extraArgs is resolved through extraVolumes to the node's file", async () => {
  const apiServer = {
    extraArgs: { "audit-log-path": "/logs/audit.log" },
    extraVolumes: [{ name: "a", hostPath: "/var/log/audit", mountPath: "/logs" }],
  };
  const { values } = await translate("init", { ClusterConfiguration: { apiServer } });
  expect(values.apiServerArgs).toContain("audit-log-path=/var/log/audit/audit.log");
});

test.each([
  [
    { ClusterConfiguration: { kubernetesVersion: "v1.20.0" } },
    "ClusterConfiguration: kubernetesVersion: ",
  ],
  [
    { ClusterConfiguration: { etcd: { external: { endpoints: ["a"] } } } },
    "ClusterConfiguration: etcd.external.endpoints: ",
  ],
  [
    { ClusterConfiguration: { etcd: { local: { extraArgs: { "tls-min-version": "TLS1.1" } } } } },
    "tls-min-version: ",
  ],
  [
    { InitConfiguration: { bootstrapTokens: [{ token: "short" }] } },
    "InitConfiguration: bootstrapTokens: ",
  ],
])("the error for %j names the field", async (patches, message) => {
  await expect(translate("init", patches)).rejects.toThrow(message);
});
