// kind's local-path-provisioner. The original has one pod, which sends helper pods to the nodes.
// Here each node makes its own directories, for as long as that pod runs anywhere.
import { readFileSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { validateShape } from "../../api/config/shape.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { LOCAL_PATH_ROOT, Provisioner, type ProvisionerOptions } from "../../provisioner/mod.ts";
import { ANY_NODE, LOCAL_PATH_CONFIG } from "../kubeadm/addons.ts";
import { builtInComponentOf, STORAGE_NAMESPACE } from "../kubeadm/images.ts";
import { worksUnscheduled } from "../kubeadm/workloads.ts";
import { type BuiltInContainer, type ContainerComponent, fileIn } from "./container.ts";

interface NodePaths {
  node?: string;
  paths?: string[];
}

/** Returns the directories of a node's volumes. Throws for an invalid config.json. */
export function localPathsOf(config: string, nodeName: string): string[] {
  const { nodePathMap = [], ...others } = validateShape<{ nodePathMap?: NodePaths[] }>(
    JSON.parse(config),
    { nodePathMap: [{ node: "string", paths: ["string"] }], "*": "any" },
    "ignore",
  );
  const unsupported = ["sharedFileSystemPath", "storageClassConfigs"].find((key) => key in others);
  if (unsupported) throw new Error(`${unsupported} is not supported`);
  const relative = nodePathMap.flatMap(({ paths = [] }) => paths).find((p) => !isAbsolute(p));
  if (relative !== undefined) throw new Error(`path must start with / for path ${relative}`);
  const entryOf = (name: string) => nodePathMap.find(({ node }) => node === name);
  return ((entryOf(nodeName) ?? entryOf(ANY_NODE))?.paths ?? []).map((path) => resolve(path));
}

/** The pod's own part, which fails on an invalid configuration. */
export async function localPathComponent(container: BuiltInContainer): Promise<ContainerComponent> {
  const config = readFileSync(fileIn(container, "/etc/config/config.json"), "utf8");
  container.log.info("Provisioner started", { paths: localPathsOf(config, ANY_NODE) });
  return backgroundComponent("", async () => {});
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
    this.#config = new Informer(api, configMaps, {
      namespace: STORAGE_NAMESPACE,
      fieldSelector: `metadata.name=${LOCAL_PATH_CONFIG}`,
    });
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
      this.#provisioner.setLocalPathRoots(paths[0], [...paths, LOCAL_PATH_ROOT]);
    } catch (error) {
      logger(this.name).error("Failed to reload config.json; keeping the previous one", error);
    }
  }
}
