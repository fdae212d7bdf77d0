// The kubelet's files on a node of a kind cluster. They are written as by kubeadm, and read again at
// each start of the kubelet.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { encodeYaml } from "../../api/codec/yaml.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { releaseOf } from "../../api/version.ts";
import { HttpTransport } from "../../client/http.ts";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import { hasIPv6 } from "../../cluster/model/dual-stack.ts";
import type { NodeSettings } from "../../cluster/model/node-settings.ts";
import type { NodeCredentials } from "../../cluster/node/credentials.ts";
import { configureKubelet } from "../../components/kubelet/flags.ts";
import { type KubeletRun, openKubelet } from "../../components/kubelet/open.ts";
import { versionOf } from "../../components/model/features.ts";
import { readPemFile } from "../../components/model/flag-file.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import { readText } from "../../platform/files.ts";
import { logger, setLoggerVerbosity } from "../../platform/log.ts";
import type { Arguments } from "../kubeadm/command-line.ts";
import { pkiNodeFile } from "../kubeadm/credentials.ts";
import { kubeletConfiguration } from "../kubeadm/documents.ts";
import { type NodeFile, writeGeneratedFiles } from "../kubeadm/generated-files.ts";
import { kubeconfigText } from "../kubeadm/kubeconfig.ts";
import { EXTRA_ARGS_FILE, KUBERNETES_DIR, pkiFile } from "../kubeadm/node.ts";
import { Patches } from "../kubeadm/patches.ts";
import {
  CONFIG_FILE,
  describeFileError,
  expandFlags,
  type FixedFlag,
  FLAGS_FILE,
  flagsInFiles,
  NODE_KUBELET_DIR,
  takeNodeFlags,
} from "./kubelet-arguments.ts";

const log = logger("kubelet");

const KUBELET_CONF = `${KUBERNETES_DIR}/kubelet.conf`;
/** Those of the kubeconfig that upstream's kubelet writes when it joins. */
const BOOTSTRAPPED_NAMES = {
  clusterName: "default-cluster",
  user: "default-auth",
  context: { name: "default-context", namespace: "default" },
};
const DROP_IN_DIR = "/etc/systemd/system/kubelet.service.d";
const CLIENT_PEM = "pki/kubelet-client-current.pem";

export interface KubeletFilesOptions {
  credentials: NodeCredentials;
  settings: NodeSettings;
  /** The options that the node itself decides. */
  base: KubeletOptions;
  /** Whether /etc is the node's own. Otherwise only the kubelet's directory has files. */
  hasOwnRoot: boolean;
}

export class KubeletFiles {
  /** False at the first boot of a node, when its files cannot have been edited. */
  readonly existedBefore: boolean;
  readonly #options: KubeletFilesOptions;
  readonly #configFile: string;
  readonly #flagsFile: string;

  constructor(options: KubeletFilesOptions) {
    this.#options = options;
    this.#configFile = join(options.base.rootDir, CONFIG_FILE);
    this.#flagsFile = join(options.base.rootDir, FLAGS_FILE);
    this.existedBefore = options.hasOwnRoot && existsSync(this.#flagsFile);
  }

  /** Writes the files, and keeps the client certificate in them current. */
  async write(): Promise<void> {
    const { credentials, base } = this.#options;
    writeGeneratedFiles("", base.rootDir, [...(await this.#settings()), ...this.#credentials()]);
    credentials.kubeletCertificate.onRenewed(() =>
      writeGeneratedFiles("", base.rootDir, this.#credentials()),
    );
  }

  /** @throws UsageError that names the files, if they are invalid */
  async createKubelet(): Promise<KubeletRun> {
    try {
      return await this.#createKubelet();
    } catch (cause) {
      if (!(cause instanceof UsageError)) throw cause;
      const { base, hasOwnRoot } = this.#options;
      const shownDir = hasOwnRoot ? NODE_KUBELET_DIR : base.rootDir;
      throw new UsageError(describeFileError(cause, base.rootDir, shownDir), { cause });
    }
  }

  async #settings(): Promise<NodeFile[]> {
    const { settings, base, hasOwnRoot } = this.#options;
    const { cluster, labels = {} } = settings;
    const containerRuntimeEndpoint = `unix://${base.containerRuntimeEndpoint}`;
    const { staticPodPath, authentication, ...common } = kubeletConfiguration(cluster);
    // kind's threshold keeps the images that cannot be pulled again. The embedded runtime knows them.
    if (
      common.imageGCHighThresholdPercent === 100 &&
      base.imageGCHighThresholdPercent === undefined
    )
      delete common.imageGCHighThresholdPercent;
    const config = await new Patches(cluster.kubeadm, base.nodeName, "").apply(
      "kubeletconfiguration",
      { ...common, ...(hasOwnRoot && { staticPodPath, authentication }), containerRuntimeEndpoint },
    );
    const args = [
      `hostname-override=${base.nodeName}`,
      `node-ip=${base.nodeIP}`,
      `node-labels=${Object.entries(labels).map((label) => label.join("="))}`,
      ...(cluster.kubeletArgs ?? []),
      ...(settings.kubeletArgs ?? []),
    ];
    const flags = args.map((argument) => `--${argument}`);
    const variables = [...base.nodeIP!.split(","), releaseOf(versionOf(cluster))];
    const texts = {
      [this.#configFile]: encodeYaml(config),
      [this.#flagsFile]: `KUBELET_KUBEADM_ARGS="${flags.join(" ")}"\n`,
    };
    return Object.entries(texts).map(([path, text]) => ({
      path,
      text,
      mode: 0o644,
      kind: "setting",
      variables,
    }));
  }

  get #kubeconfig(): string {
    const { credentials, settings } = this.#options;
    const pem = `${NODE_KUBELET_DIR}/${CLIENT_PEM}`;
    return kubeconfigText({
      clusterName: String(settings.cluster.kubeadm?.cluster?.clusterName ?? "kind"),
      server: credentials.server,
      ca: credentials.ca,
      user: `system:node:${credentials.nodeName}`,
      credentials: { "client-certificate": pem, "client-key": pem },
      ...(credentials.nodeName !== settings.cluster.firstNode && BOOTSTRAPPED_NAMES),
    });
  }

  #credentials(): NodeFile[] {
    const { credentials, base, hasOwnRoot } = this.#options;
    if (!hasOwnRoot) return [];
    const { cert, key } = credentials.kubeletCertificate.current;
    const pem = key.includes(cert) ? key : `${cert.trim()}\n${key}`;
    return [
      pkiNodeFile("ca.crt", credentials.ca),
      { path: join(base.rootDir, CLIENT_PEM), text: pem, mode: 0o600, kind: "credential" },
      { path: KUBELET_CONF, text: this.#kubeconfig, mode: 0o600, kind: "credential" },
    ];
  }

  async #arguments(): Promise<Arguments> {
    const extraArgs = this.#options.hasOwnRoot ? readText(EXTRA_ARGS_FILE) : undefined;
    const flags = [
      `config=${this.#configFile}`,
      ...flagsInFiles(this.#options.base.rootDir, extraArgs),
    ];
    const warn = (warning: string): void => log.warn(warning);
    if (this.#options.hasOwnRoot && existsSync(DROP_IN_DIR))
      for (const name of readdirSync(DROP_IN_DIR))
        warn(`${DROP_IN_DIR}/${name} does not configure this kubelet: use ${EXTRA_ARGS_FILE}`);
    return expandFlags(flags, warn);
  }

  /** The node's own client follows renewals and fails over, so it serves an unchanged file. */
  async #editedClient(): Promise<HttpTransport | undefined> {
    const isEdited = this.#options.hasOwnRoot && readText(KUBELET_CONF) !== this.#kubeconfig;
    return isEdited ? new HttpTransport(await loadKubeconfig(KUBELET_CONF)) : undefined;
  }

  #warnOfFixedFlags(given: ReadonlyMap<FixedFlag, string | undefined>): void {
    const { base } = this.#options;
    const usual: Record<FixedFlag, string | undefined> = {
      "hostname-override": base.nodeName,
      "node-ip": base.nodeIP,
      "container-runtime-endpoint": `unix://${base.containerRuntimeEndpoint}`,
      "cgroup-driver": "systemd",
      "cgroup-root": "/kubelet",
      "rotate-certificates": "true",
    };
    for (const [flag, value] of given)
      if (value !== undefined && value !== usual[flag])
        log.warn(`--${flag} is ignored: the node itself decides it`);
  }

  async #createKubelet(): Promise<KubeletRun> {
    const { credentials, settings, base } = this.#options;
    const args = await this.#arguments();
    const { fixed, verbosity, address, caFile, healthAddress, readOnlyPort, clusterDomain } =
      takeNodeFlags(args);
    this.#warnOfFixedFlags(fixed);
    setLoggerVerbosity("kubelet", verbosity);
    const health = {
      ...healthAddress,
      livenessPaths: ["/healthz"],
      // A node works without this port.
      onListenError: (err: unknown) =>
        log.warn("Failed to listen for health checks", { ...healthAddress, err }),
    };
    const { options, port } = await configureKubelet(args.rest, settings.cluster, (warning) =>
      log.warn(warning),
    );
    const isOwnCa = caFile === undefined || (caFile === pkiFile("ca.crt") && !existsSync(caFile));
    const clientCa = isOwnCa ? credentials.ca : readPemFile("client-ca-file", caFile);
    const client = await this.#editedClient();
    const fromFiles: KubeletOptions = {
      ...base,
      evictionHard: undefined,
      ...options,
      ...(client && { transport: client }),
      clusterDomain: clusterDomain ?? base.clusterDomain,
      serving: {
        ...base.serving!,
        // As in Go, the IPv4 wildcard takes IPv6 connections too.
        host: address === "0.0.0.0" && hasIPv6(settings.cluster) ? "::" : address,
        port,
        readOnlyPort,
        tls: { ...credentials.serving.current, clientCa },
      },
    };
    const clientCaFile = isOwnCa ? undefined : caFile;
    const { kubelet, stop } = await openKubelet(fromFiles, { clientCaFile, health });
    return { kubelet, stop: () => stop().finally(() => client?.close()) };
  }
}
