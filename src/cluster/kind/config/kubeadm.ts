// Translates what patches change in kubeadm's configuration. Import it lazily: it loads every
// component's flags.
import { validateShape } from "../../../api/config/shape.ts";
import { apiServerFlags } from "../../components/apiserver/flags.ts";
import { controllerManagerFlags } from "../../components/controller-manager.ts";
import { kubeletFlags } from "../../components/kubelet.ts";
import { mapPaths } from "../../components/model/paths.ts";
import { proxyFlags } from "../../components/proxy.ts";
import { schedulerFlags } from "../../components/scheduler.ts";
import { splitPair } from "../../model/setting-values.ts";
import { argumentsOf, argumentsOfField, translateArgument } from "./arguments.ts";
import { type ControlPlaneFiles, type ExtraVolume, machinePath } from "./control-plane-files.ts";
import type { SpecDraft } from "./draft.ts";
import { withFieldPath } from "./field-error.ts";
import * as documents from "./kubeadm-documents.ts";
import { applyPatches, type Patch, patchesOf } from "./kubeadm-patches.ts";
import { setSubnet } from "./networking.ts";
import type { NodeRegistration } from "./nodes.ts";
import type { FieldChange, Json, PatchedDocument } from "./patched-document.ts";
import type { KindConfig, NamedNode } from "./types.ts";

/** Translates the fields whose dotted path matches. The first match counts. */
export type Rule = readonly [field: RegExp, translate: (change: FieldChange) => unknown];

const controlPlane = {
  apiServer: [apiServerFlags, "apiServerArgs"],
  controllerManager: [controllerManagerFlags, "controllerManagerArgs"],
  scheduler: [schedulerFlags, "schedulerArgs"],
} as const;

const addonsByPhase: Readonly<Record<string, readonly string[]>> = {
  preflight: [],
  "show-join-command": [],
  addon: ["dns", "kube-proxy"],
  "addon/coredns": ["dns"],
  "addon/kube-proxy": ["kube-proxy"],
};

const strings = (value: unknown): string[] => validateShape(value, ["string"], "reject");
const splitList = (value: unknown): string[] =>
  String(value)
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);

const ignore =
  (draft: SpecDraft, why: string) =>
  ({ fieldPath }: FieldChange) =>
    draft.warn(fieldPath, `ignored: ${why}`);

export function clusterRules(
  document: PatchedDocument,
  files: Omit<ControlPlaneFiles, "volumes">,
  draft: SpecDraft,
): Rule[] {
  async function addArguments(change: FieldChange): Promise<void> {
    const section = change.path[0] as keyof typeof controlPlane;
    const [flags, key] = controlPlane[section];
    const { extraVolumes } = document.value[section] as Json;
    const volumes = validateShape<ExtraVolume[]>(
      extraVolumes ?? [],
      [{ hostPath: "string", mountPath: "string" }],
      "ignore",
    );
    for (const rawArgument of argumentsOf(change)) {
      const argument = await translateArgument(flags, rawArgument, change.fieldPath, draft);
      for (const mapped of mapPaths(flags, argument ? [argument] : [], (path, use) =>
        machinePath(path, use, { ...files, volumes }),
      ))
        draft.add(key, mapped, change.fieldPath);
    }
  }
  return [
    [/^(apiServer|controllerManager|scheduler)\.extraArgs\./, addArguments],
    // extraVolumes need no translation: `addArguments` uses them to resolve file paths in flags.
    [/^(apiServer|controllerManager|scheduler)\.extraVolumes$/, () => {}],
    [
      /^apiServer\.certSANs$/,
      ({ value, fieldPath }) => draft.add("tlsSans", strings(value).join(), fieldPath),
    ],
    [
      /^networking\.podSubnet$/,
      ({ value, fieldPath }) => setSubnet(draft, "podCidr", String(value), fieldPath),
    ],
    [
      /^networking\.serviceSubnet$/,
      ({ value, fieldPath }) => setSubnet(draft, "serviceCidr", String(value), fieldPath),
    ],
    [
      /^networking\.dnsDomain$/,
      ({ value, fieldPath }) => draft.set("clusterDomain", value, fieldPath),
    ],
    [
      /^dns\.disabled$/,
      ({ value, fieldPath }) => value === true && draft.add("disable", "dns", fieldPath),
    ],
    [
      /^proxy\.disabled$/,
      ({ value, fieldPath }) => value === true && draft.add("disable", "kube-proxy", fieldPath),
    ],
    [
      /^(dns\.|etcd\.local\.)?image(Repository|Tag)$/,
      ignore(draft, "the components do not run from images"),
    ],
    [
      /^etcd\.local\./,
      ignore(
        draft,
        "etcd runs in the API server's process with its own settings, and has no metrics port",
      ),
    ],
    [
      /^(caC|c)ertificateValidityPeriod$/,
      ignore(draft, "the cluster renews its certificates itself"),
    ],
    [/^(clusterName|apiServer\.timeoutForControlPlane)$/, ignore(draft, "kubeadm does not run")],
  ];
}

/** A patch may repeat kind's own endpoint. */
const endpointRule = (firstNode: string): Rule => [
  /^controlPlaneEndpoint$/,
  ({ value }) => {
    const usual = `${firstNode}:6443`;
    if (value !== usual)
      throw new Error(
        `must be ${usual}; to add a name to the API server's certificate, use apiServer.certSANs`,
      );
  },
];

export function nodeRules(node: NodeRegistration, draft: SpecDraft): Rule[] {
  async function addArguments(change: FieldChange): Promise<void> {
    for (const rawArgument of argumentsOf(change)) {
      const argument = await translateArgument(kubeletFlags, rawArgument, change.fieldPath, draft);
      if (argument) node.kubeletArgs.push(argument);
    }
  }
  function setLabels({ value, fieldPath }: FieldChange): void {
    if (Object.keys(node.labels).length > 0)
      draft.warn(fieldPath, "replaces the node's labels field, as in kind");
    node.labels = Object.fromEntries(
      splitList(value)
        .map(splitPair)
        .map(([key, text = ""]) => [key, text]),
    );
  }
  function setTaints({ value }: FieldChange): void {
    const taints = validateShape<Json[]>(
      value,
      [{ key: "string", value: "string", effect: "string" }],
      "reject",
    );
    node.taints = taints.map(
      ({ key = "", value: text, effect }) => `${key}${text ? `=${text}` : ""}:${effect}`,
    );
  }
  function skipPhases({ value, fieldPath }: FieldChange): void {
    for (const phase of strings(value)) {
      if (!Object.hasOwn(addonsByPhase, phase)) throw new Error(`${phase} cannot be skipped`);
      draft.add("disable", addonsByPhase[phase]!.join(), fieldPath);
    }
  }
  return [
    [/^nodeRegistration\.kubeletExtraArgs\.node-labels$/, setLabels],
    [
      /^nodeRegistration\.kubeletExtraArgs\.register-with-taints$/,
      ({ value }) => (node.kubeletTaints = splitList(value)),
    ],
    [/^nodeRegistration\.kubeletExtraArgs\./, addArguments],
    [/^nodeRegistration\.taints$/, setTaints],
    [/^nodeRegistration\.name$/, ({ value }) => (node.name = String(value))],
    [/^skipPhases$/, skipPhases],
    [
      /^(timeouts\.|nodeRegistration\.(ignorePreflightErrors|imagePull))/,
      ignore(draft, "kubeadm does not run"),
    ],
  ];
}

export function componentRules(key: "kubeletArgs" | "proxyArgs", draft: SpecDraft): Rule[] {
  const flags = key === "kubeletArgs" ? kubeletFlags : proxyFlags;
  async function addArguments(change: FieldChange): Promise<void> {
    for (const rawArgument of await argumentsOfField(flags, change)) {
      const argument = await translateArgument(flags, rawArgument, change.fieldPath, draft);
      if (argument) draft.add(key, argument, change.fieldPath);
    }
  }
  return [
    [/^maxParallelImagePulls$/, ignore(draft, "pulls are not throttled")],
    [/^/, addArguments],
  ];
}

export async function translateChanges(
  { changes }: PatchedDocument,
  rules: readonly Rule[],
): Promise<void> {
  for (const change of changes.filter(({ value }) => value !== undefined))
    await withFieldPath(change.fieldPath, () => {
      const [, translate] = rules.find(([field]) => field.test(change.path.join("."))) ?? [];
      if (!translate) throw new Error("kubun has no such setting");
      return translate(change);
    });
}

export interface KubeadmContext extends Pick<ControlPlaneFiles, "cwd" | "logDir"> {
  /** The Kubernetes version of the node image, which selects kubeadm's API version. */
  imageVersion: string;
}

/**
 * @param nodes in kind, the first node runs `kubeadm init`. The nodes' registrations are modified
 *   in place
 */
export async function translateKubeadm(
  config: KindConfig,
  nodes: ReadonlyMap<NamedNode, NodeRegistration>,
  { imageVersion, ...directories }: KubeadmContext,
  draft: SpecDraft,
): Promise<void> {
  const apiVersion = documents.kubeadmApiVersion(imageVersion);
  const clusterPatches = patchesOf(config, "");
  const unused = new Set<Patch>(clusterPatches);
  for (const [index, [node, registration]] of [...nodes].entries()) {
    const nodePatches = patchesOf(node, `${node.fieldPath}.`);
    for (const patch of nodePatches) unused.add(patch);
    const translate = (document: PatchedDocument, rules: readonly Rule[]): Promise<void> => {
      for (const patch of applyPatches(document, [...clusterPatches, ...nodePatches]))
        unused.delete(patch);
      return translateChanges(document, rules);
    };
    await translate(
      documents.nodeConfiguration(apiVersion, index === 0),
      nodeRules(registration, draft),
    );
    // A node that joins downloads the cluster, kubelet and kube-proxy configurations, so only the
    // first node's patches affect them.
    if (index > 0) continue;
    const cluster = documents.clusterConfiguration(apiVersion);
    const files = { ...directories, mounts: node.extraMounts ?? [] };
    await translate(cluster, [endpointRule(node.name), ...clusterRules(cluster, files, draft)]);
    await translate(documents.kubeletConfiguration(), componentRules("kubeletArgs", draft));
    await translate(documents.proxyConfiguration(), componentRules("proxyArgs", draft));
  }
  for (const { fieldPath, kind = "document without a kind", apiVersion: version } of unused)
    draft.warn(
      fieldPath,
      `ignored, as in kind: no ${kind}${version ? ` of ${version}` : ""} is used here`,
    );
}
