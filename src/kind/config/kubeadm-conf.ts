// Translates the /kind/kubeadm.conf that the real kind writes into a node. What differs from kind's
// template goes through the same rules as a patch of `kubun kind`. It does no I/O.

import { parseDuration } from "../../api/codec/time.ts";
import { parseDocuments } from "../../api/config/documents.ts";
import { validateShape } from "../../api/config/shape.ts";
import type { NodeOverrides } from "../../cluster/model/per-node.ts";
import { SpecDraft } from "./draft.ts";
import { translateFeatures } from "./features.ts";
import { FieldError } from "./field-error.ts";
import {
  clusterRules,
  componentRules,
  keepDocuments,
  nodeRules,
  type Rule,
  translateChanges,
} from "./kubeadm.ts";
import * as templates from "./kubeadm-documents.ts";
import { type NodeRegistration, withRole } from "./nodes.ts";
import { argumentsByName, type Json, type PatchedDocument } from "./patched-document.ts";
import { kindDefaults, type Translation, translationOf } from "./translate.ts";

export type KubeadmCommand = "init" | "join";

export interface BootstrapToken {
  id: string;
  secret: string;
  /** Milliseconds; 0 for no expiry. */
  ttl: number;
}

export interface KubeadmConf extends Translation {
  /** HOST:PORT of the first control plane node, or of the load balancer. */
  endpoint: string;
  isControlPlane: boolean;
  node: NodeOverrides & { name: string };
  patchesDirectory: string | undefined;
  /** Those to create, or the one to join with. */
  tokens: BootstrapToken[];
}

/**
 * Fields that `translateKubeadmConf` reads itself, or whose addresses are found again at each
 * start.
 */
const handledElsewhere = (field: RegExp): Rule => [field, () => {}];

function parseToken({ token = "", ttl = "24h" }: { token?: string; ttl?: string }): BootstrapToken {
  const [, id, secret] = /^([a-z0-9]{6})\.([a-z0-9]{16})$/.exec(token) ?? [];
  if (!id || !secret) throw new Error("a token must have the form abcdef.0123456789abcdef");
  return { id, secret, ttl: parseDuration(ttl) / 1e6 };
}

/** The gates of kind's `featureGates`, which it gives to every component. */
function commonGates(cluster: Json, kubelet: Json | undefined): Record<string, boolean> {
  const flags = [cluster.apiServer, cluster.controllerManager, cluster.scheduler].map(
    (component) => {
      const args = (component as Json | undefined)?.extraArgs ?? {};
      return String(
        (Array.isArray(args) ? argumentsByName(args) : (args as Json))["feature-gates"],
      ).split(",");
    },
  );
  const gates = Object.entries((kubelet?.featureGates ?? {}) as Record<string, boolean>);
  return Object.fromEntries(
    gates.filter((gate) => flags.every((flag) => flag.includes(gate.join("=")))),
  );
}

/** @throws FieldError for a setting that is invalid or has no equivalent */
export async function translateKubeadmConf(
  text: string,
  command: KubeadmCommand,
  hostname: string,
): Promise<KubeadmConf> {
  const documents: Record<string, Json | undefined> = Object.fromEntries(
    (parseDocuments(text, { allowDuplicates: true }) as Json[]).map((each) => [each.kind, each]),
  );
  const ownKind = command === "init" ? "InitConfiguration" : "JoinConfiguration";
  const { ClusterConfiguration: cluster, [ownKind]: own } = documents;
  if (!cluster || !own)
    throw new FieldError(cluster ? ownKind : "ClusterConfiguration", "is missing");
  if (!cluster.controlPlaneEndpoint)
    throw new FieldError("ClusterConfiguration: controlPlaneEndpoint", "is required");

  const translate = async (template: PatchedDocument, rules: readonly Rule[]): Promise<void> => {
    const kind = String(template.value.kind);
    template.update(documents[kind] ?? {}, kind);
    await translateChanges(template, [handledElsewhere(/^metadata\b/), ...rules]);
  };
  const draft = new SpecDraft(kindDefaults);
  const minorVersion = /\d+\.\d+/.exec(String(cluster.kubernetesVersion))?.[0] ?? "";
  draft.set("kubernetesVersion", minorVersion, "ClusterConfiguration: kubernetesVersion");
  await translateFeatures(
    { featureGates: commonGates(cluster, documents.KubeletConfiguration) },
    draft,
  );

  const node: NodeRegistration = { name: hostname, labels: {}, kubeletArgs: [] };
  const tokens: BootstrapToken[] = [];
  const addTokens = (list: unknown): unknown =>
    tokens.push(
      ...validateShape<Json[]>(list, [{ token: "string", ttl: "string" }], "reject").map(
        parseToken,
      ),
    );
  await translate(templates.nodeConfiguration(String(own.apiVersion), command === "init"), [
    [/^bootstrapTokens$/, ({ value }) => addTokens(value)],
    [/^discovery\.bootstrapToken\.token$/, ({ value }) => addTokens([{ token: value }])],
    [
      /\blocalAPIEndpoint\.bindPort$/,
      ({ value, fieldPath }) => draft.set("port", value, fieldPath),
    ],
    handledElsewhere(/\b(localAPIEndpoint\.advertiseAddress|kubeletExtraArgs\.node-ip)$/),
    handledElsewhere(/^discovery\.bootstrapToken\.(apiServerEndpoint|unsafeSkipCAVerification)$/),
    ...nodeRules(node, draft),
  ]);

  // As with kubeadm, a node that joins gets these from the cluster.
  if (command === "init") {
    const template = templates.clusterConfiguration(String(cluster.apiVersion));
    const nodeFiles = {
      mounts: [{ hostPath: "/", containerPath: "/" }],
      cwd: "/",
      logDir: undefined,
    };
    await translate(template, [
      handledElsewhere(/^(kubernetesVersion|clusterName|controlPlaneEndpoint)$/),
      ...clusterRules(template, nodeFiles, draft),
    ]);
    await translate(templates.kubeletConfiguration(), componentRules("kubelet", draft));
    await translate(templates.proxyConfiguration(), componentRules("proxy", draft));
    keepDocuments(draft, {
      cluster,
      kubelet: documents.KubeletConfiguration,
      proxy: documents.KubeProxyConfiguration,
    });
  }

  const isControlPlane = command === "init" || own.controlPlane !== undefined;
  return {
    ...translationOf(draft),
    patchesDirectory: node.patchesDirectory,
    endpoint: String(cluster.controlPlaneEndpoint),
    isControlPlane,
    // kind itself removes the taint and the label from an only node.
    node: {
      ...withRole(node, isControlPlane ? "control-plane" : "worker", false),
      name: node.name,
    },
    tokens,
  };
}
