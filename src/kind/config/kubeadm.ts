// Translates what patches change in kubeadm's configuration. Import it lazily: it loads every
// component's flags.

import { resolve } from "node:path";
import { validateShape } from "../../api/config/shape.ts";
import { splitPair } from "../../api/options/option.ts";
import { isKeyAlgorithm, keyAlgorithms } from "../../cluster/credentials/key-algorithms.ts";
import type { KubeadmDocuments } from "../../cluster/model/kubeadm.ts";
import { apiServerFlags } from "../../components/apiserver/flags.ts";
import { controllerManagerFlags } from "../../components/controller-manager/flags.ts";
import { kubeletFlags } from "../../components/kubelet/flags.ts";
import { mapPaths, type PathUse } from "../../components/model/paths.ts";
import { proxyFlags } from "../../components/proxy/flags.ts";
import { schedulerFlags } from "../../components/scheduler/flags.ts";
import { isWithin } from "../../platform/is-within.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { ETCD_RESTRICTION } from "../kubeadm/documents.ts";
import { etcdTlsOf } from "../kubeadm/etcd-tls.ts";
import { isFileOnlyFlag } from "../kubeadm/file-only-flags.ts";
import { PKI_DIR } from "../kubeadm/node.ts";
import { argumentsOf, argumentsOfField, translateArgument } from "./arguments.ts";
import { type ControlPlaneFiles, type ExtraVolume, machinePath } from "./control-plane-files.ts";
import type { SpecDraft } from "./draft.ts";
import { FieldError, withFieldPath } from "./field-error.ts";
import * as documents from "./kubeadm-documents.ts";
import { applyPatches, type Patch, patchesOf } from "./kubeadm-patches.ts";
import { setSubnet } from "./networking.ts";
import type { NodeRegistration } from "./nodes.ts";
import type { FieldChange, Json, PatchedDocument } from "./patched-document.ts";
import type { KindConfig, KindMount, NamedNode } from "./types.ts";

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

const refuse = (why: string) => (): never => {
  throw new Error(`is not supported: ${why}`);
};

const only =
  (usual: unknown) =>
  ({ value }: FieldChange): void => {
    if (value !== usual) throw new Error(`must be ${usual}`);
  };

function checkKeyAlgorithm({ value }: FieldChange): void {
  if (value && !isKeyAlgorithm(value))
    throw new Error(`must be one of ${Object.keys(keyAlgorithms).join(", ")}`);
}

/** The static pod manifests are made from the document itself. */
const inManifests = (): void => {};

/** Keeps a patched document, or adds to what is kept. */
export function keepDocuments(draft: SpecDraft, documents: KubeadmDocuments): void {
  draft.values.kubeadm = { ...draft.values.kubeadm, ...documents };
}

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
      if (!argument || isFileOnlyFlag(flags, flagOf(argument))) continue;
      // The spec has the machine's paths, by which a backup finds the files.
      const onMachine = (path: string, use: PathUse) =>
        machinePath(path, use, { ...files, volumes });
      draft.add(key, mapPaths(flags, [argument], onMachine)[0]!, change.fieldPath);
    }
  }
  return [
    [/^(apiServer|controllerManager|scheduler)\.extraArgs\./, addArguments],
    [/^(apiServer|controllerManager|scheduler)\.extraVolumes$/, inManifests],
    [/^etcd\.local\.(server|peer)CertSANs$/, ({ value }) => strings(value)],
    [/^etcd\.local\.extraArgs\.listen-(client|metrics)-urls$/, inManifests],
    [
      /^etcd\.local\.extraArgs\.(cipher-suites|tls-m(in|ax)-version)$/,
      () => etcdTlsOf(document.value),
    ],
    [/^clusterName$/, inManifests],
    [/\.extraEnvs$/, ignore(draft, "built-in components do not read their pod's environment")],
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
      ignore(draft, "the images of the components are built in"),
    ],
    [ETCD_RESTRICTION, refuse("the built-in etcd would not enforce it")],
    [/^etcd\.local\./, ignore(draft, "only the ports and TLS of the built-in etcd can be changed")],
    [/^etcd\.external\./, refuse("kubun's kind clusters have their own etcd")],
    [/^encryptionAlgorithm$/, checkKeyAlgorithm],
    [/^certificatesDir$/, only(PKI_DIR)],
    [
      /^(caC|c)ertificateValidityPeriod$/,
      ignore(draft, "the cluster renews its certificates itself"),
    ],
    [/^/, ignore(draft, "kubeadm does not run")],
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
  function setPatches({ value }: FieldChange): void {
    node.patchesDirectory = resolve("/", validateShape<string>(value, "string", "reject"));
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
    [/^patches\.directory$/, setPatches],
    [/\blocalAPIEndpoint\.bindPort$/, only(6443)],
    [/^dryRun$/, only(false)],
    [/^/, ignore(draft, "kubeadm does not run")],
  ];
}

/** These only check the fields, because the component's file is made from the document itself. */
export function componentRules(component: "kubelet" | "proxy", draft: SpecDraft): Rule[] {
  const flags = component === "kubelet" ? kubeletFlags : proxyFlags;
  async function check(change: FieldChange): Promise<void> {
    for (const argument of await argumentsOfField(flags, change, draft))
      await translateArgument(flags, argument, change.fieldPath, draft);
  }
  return [[/^/, check]];
}

export async function translateChanges(
  { changes }: PatchedDocument,
  rules: readonly Rule[],
): Promise<void> {
  for (const change of changes.filter(({ value }) => value !== undefined))
    await withFieldPath(change.fieldPath, () =>
      rules.find(([field]) => field.test(change.path.join(".")))?.[1](change),
    );
}

/** As kubeadm, it fails for a directory that the node does not have. */
function checkPatchesDirectory(
  directory: string,
  { extraMounts = [], fieldPath }: NamedNode,
): void {
  const overlaps = ({ containerPath = "" }: KindMount): boolean =>
    isWithin(directory, resolve(containerPath)) || isWithin(resolve(containerPath), directory);
  if (!extraMounts.some(overlaps))
    throw new FieldError(
      `${fieldPath}.extraMounts`,
      `must have ${directory}, the patches.directory`,
    );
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
    const kubelet = documents.kubeletConfiguration();
    await translate(kubelet, componentRules("kubelet", draft));
    const proxy = documents.proxyConfiguration();
    await translate(proxy, componentRules("proxy", draft));
    for (const [key, { changes, value }] of Object.entries({ cluster, kubelet, proxy }))
      if (changes.length > 0) keepDocuments(draft, { [key]: value });
  }
  const patchDirectories = [...nodes].flatMap(([node, { name, patchesDirectory }]) => {
    if (patchesDirectory === undefined) return [];
    checkPatchesDirectory(patchesDirectory, node);
    return [[name, patchesDirectory] as const];
  });
  if (patchDirectories.length > 0)
    keepDocuments(draft, { patchDirectories: Object.fromEntries(patchDirectories) });
  for (const { fieldPath, kind = "document without a kind", apiVersion: version } of unused)
    draft.warn(
      fieldPath,
      `ignored, as in kind: no ${kind}${version ? ` of ${version}` : ""} is used here`,
    );
}
