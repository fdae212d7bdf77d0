// The documents that kind gives kubeadm, with the fields that patches replace or add to.
import { minorOf } from "../../api/version.ts";
import { kindFields } from "../kubeadm/documents.ts";
import { argumentList } from "./kubeadm-patches.ts";
import { type Json, PatchedDocument } from "./patched-document.ts";

/** Returns the kubeadm API version that kind uses for a Kubernetes version. */
export function kubeadmApiVersion(version: string): string {
  const minor = minorOf(version);
  return `kubeadm.k8s.io/${minor < 23 ? "v1beta2" : minor < 36 ? "v1beta3" : "v1beta4"}`;
}

const argumentsIn = (apiVersion: string, args: Json): unknown =>
  apiVersion.endsWith("v1beta4") ? argumentList(args) : args;

export const clusterConfiguration = (apiVersion: string): PatchedDocument =>
  new PatchedDocument({
    apiVersion,
    kind: "ClusterConfiguration",
    apiServer: {
      certSANs: kindFields.certSANs,
      extraArgs: argumentsIn(apiVersion, kindFields.apiServer),
    },
    controllerManager: {
      extraArgs: argumentsIn(apiVersion, kindFields.controllerManager),
    },
    scheduler: { extraArgs: argumentsIn(apiVersion, {}) },
    networking: { podSubnet: "", serviceSubnet: "" },
  });

export const nodeConfiguration = (apiVersion: string, isFirst: boolean): PatchedDocument =>
  new PatchedDocument({
    apiVersion,
    kind: isFirst ? "InitConfiguration" : "JoinConfiguration",
    nodeRegistration: {
      criSocket: "unix:///run/containerd/containerd.sock",
      kubeletExtraArgs: argumentsIn(apiVersion, {
        "node-ip": "",
        "provider-id": "",
        "node-labels": "",
      }),
    },
    skipPhases: ["preflight"],
  });

export const kubeletConfiguration = (): PatchedDocument =>
  new PatchedDocument({ ...kindFields.kubelet, featureGates: {} }, 1);

export const proxyConfiguration = (): PatchedDocument =>
  new PatchedDocument({ ...kindFields.proxy, featureGates: {} }, 1);
