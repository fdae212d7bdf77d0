// kind's local-path-provisioner. The original has one pod, which sends helper pods to the nodes.
// Here each node makes its own directories, for as long as that pod runs anywhere.
import { readFileSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { validateShape } from "../../api/config/shape.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { HttpTransport } from "../../client/http.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import {
  LOCAL_PATH_ROOT,
  Provisioner,
  type ProvisionerOptions,
  sharedPathVolumes,
} from "../../provisioner/mod.ts";
import { ANY_NODE, LOCAL_PATH_CONFIG } from "../kubeadm/addons.ts";
import { builtInComponentOf, STORAGE_NAMESPACE } from "../kubeadm/images.ts";
import { worksUnscheduled } from "../kubeadm/workloads.ts";
import { type BuiltInContainer, type ContainerComponent, fileIn } from "./container.ts";

const RELOAD_FAILED = "Failed to reload config.json; keeping the previous one";

interface NodePaths {
  node?: string;
  paths?: string[];
}

interface LocalPathConfig {
  nodePathMap?: NodePaths[];
  /** A directory that has the same files on every node. */
  sharedFileSystemPath?: string;
}

function parseConfig(text: string): LocalPathConfig {
  const config = validateShape<LocalPathConfig>(
    JSON.parse(text),
    {
      nodePathMap: [{ node: "string", paths: ["string"] }],
      sharedFileSystemPath: "string",
      "*": "any",
    },
    "ignore",
  );
  const { nodePathMap = [], sharedFileSystemPath: shared } = config;
  if ("storageClassConfigs" in config) throw new Error("storageClassConfigs is not supported");
  if (shared && nodePathMap.length > 0)
    throw new Error("both nodePathMap and sharedFileSystemPath are defined: remove one");
  const paths = shared ? [shared] : nodePathMap.flatMap(({ paths = [] }) => paths);
  const relative = paths.find((path) => !isAbsolute(path));
  if (relative !== undefined) throw new Error(`path must start with / for path ${relative}`);
  return config;
}

/** Returns the directories of a node's volumes. Throws for an invalid config.json. */
export function localPathsOf(config: string, nodeName: string): string[] {
  const { nodePathMap = [], sharedFileSystemPath } = parseConfig(config);
  if (sharedFileSystemPath) return [resolve(sharedFileSystemPath)];
  const entryOf = (name: string) => nodePathMap.find(({ node }) => node === name);
  return ((entryOf(nodeName) ?? entryOf(ANY_NODE))?.paths ?? []).map((path) => resolve(path));
}

const configInformer = (api: ApiTransport): Informer<core.ConfigMap> =>
  new Informer(api, configMaps, {
    namespace: STORAGE_NAMESPACE,
    fieldSelector: `metadata.name=${LOCAL_PATH_CONFIG}`,
  });

/**
 * The pod's own part, which fails on an invalid configuration, and provisions shared volumes.
 * @param transport the API, as the pod's ServiceAccount
 */
export function localPathComponent(
  container: BuiltInContainer,
  transport: HttpTransport,
  nodeName: string,
): ContainerComponent {
  const { log } = container;
  const initial = readFileSync(fileIn(container, "/etc/config/config.json"), "utf8");
  log.info("Provisioner started", { paths: localPathsOf(initial, ANY_NODE) });
  const informer = configInformer(transport);
  let shared: Provisioner | undefined;
  let reloading: Promise<void> = Promise.resolve();

  const apply = async ({ data }: core.ConfigMap): Promise<void> => {
    const path = parseConfig(data?.["config.json"] ?? initial).sharedFileSystemPath;
    await shared?.stop();
    shared = path
      ? new Provisioner({ transport, nodeName, log, root: resolve(path), type: sharedPathVolumes })
      : undefined;
    await shared?.start();
  };
  const reload = (configMap: core.ConfigMap): void => {
    reloading = reloading
      .then(() => apply(configMap))
      .catch((error: unknown) => log.error(RELOAD_FAILED, error));
  };
  informer.on({ add: reload, update: (_, configMap) => reload(configMap) });
  return {
    name: "",
    start: async () => informer.start(),
    notReady: () => undefined,
    async stop() {
      await informer.stop();
      await reloading;
      await shared?.stop();
      transport.close();
    },
  };
}

const runsProvisioner = (pod: core.Pod): boolean =>
  pod.status?.containerStatuses?.some(({ state }) => state?.running) === true &&
  pod.spec.containers.some((each) => builtInComponentOf(pod, each) === "local-path-provisioner");

/** A node's provisioner in a kind cluster. */
export class LocalPathProvisioner implements Component {
  readonly name: string;
  readonly #nodeName: string;
  readonly #provisioner: Provisioner;
  readonly #pods: Informer<core.Pod>;
  readonly #config: Informer<core.ConfigMap>;
  #watchesConfig = false;

  constructor(options: ProvisionerOptions) {
    const api: ApiTransport = options.transport;
    this.#nodeName = options.nodeName;
    this.#provisioner = new Provisioner(options);
    this.name = this.#provisioner.name;
    this.#pods = new Informer(api, pods, { namespace: STORAGE_NAMESPACE });
    this.#config = configInformer(api);
  }

  async start(): Promise<void> {
    const sync = (): void => this.#sync();
    this.#pods.on({ add: sync, update: sync, delete: sync });
    this.#config.on({ add: sync, update: sync });
    this.#pods.start();
    await this.#provisioner.start();
  }

  notReady(): string | undefined {
    return this.#provisioner.notReady();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#pods.stop(), this.#config.stop(), this.#provisioner.stop()]);
  }

  #sync(): void {
    if (!this.#pods.lister.list().some((pod) => runsProvisioner(pod) || worksUnscheduled(pod)))
      return this.#provisioner.setLocalPathRoots(undefined, []);
    // The permission to read the ConfigMap comes with the pod.
    if (!this.#watchesConfig) this.#config.start();
    this.#watchesConfig = true;
    const config = this.#config.lister.list()[0]?.data?.["config.json"];
    if (config === undefined) return;
    try {
      const paths = localPathsOf(config, this.#nodeName);
      const isShared = Boolean(parseConfig(config).sharedFileSystemPath);
      this.#provisioner.setLocalPathRoots(paths[0], [...paths, LOCAL_PATH_ROOT], isShared);
    } catch (error) {
      logger(this.name).error(RELOAD_FAILED, error);
    }
  }
}
