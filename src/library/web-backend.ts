// The backend of `kubun/web`: it serves Fetch API requests, and can keep its state in a
// ClusterStorage.
import { serviceUnavailable } from "../api/status.ts";
import type { FetchOptions } from "../apiserver/fetch-handler.ts";
import { checkOptions, type OptionRules } from "../client/check-arguments.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import { MemoryStore } from "../store/memory.ts";
import type { ClusterStorage } from "../store/persistence/storage.ts";
import type { BaseBackend, ClusterOptions } from "./backend.ts";
import { clusterOptionRules, withOwnNames } from "./options.ts";
import { checkNodeOptions, PortableBackend, type StartOptions } from "./portable-backend.ts";
import { specOf } from "./spec.ts";
import { openStoredCluster, type StorageLimits } from "./stored-cluster.ts";

/** The library's options that can refer to files. */
const unsupportedOptions = [
  "from",
  "args",
  "apiserverArg",
  "controllerManagerArg",
  "schedulerArg",
  "apiServerArgs",
  "controllerManagerArgs",
  "schedulerArgs",
  "schedulerConfig",
] as const;

/** The options of `Cluster.start` in `kubun/web`. */
export interface WebClusterOptions
  extends Omit<ClusterOptions, (typeof unsupportedOptions)[number]> {
  /**
   * Keeps the cluster's objects, keys and time across restarts. By default they are only in memory.
   */
  storage?: ClusterStorage | undefined;
}

const optionRules: OptionRules<WebClusterOptions> = {
  types: { ...clusterOptionRules.types, storage: "object" },
  critical: ["storage"],
};

export interface WebBackend extends BaseBackend<WebBackend> {
  /**
   * Rejects with a StatusError if the cluster has stopped.
   * @internal
   */
  fetch(request: Request, options: FetchOptions): Promise<Response>;
}

class FetchBackend extends PortableBackend implements WebBackend {
  readonly #closeStorage: (() => Promise<void>) | undefined;

  constructor(options: StartOptions, closeStorage?: () => Promise<void>) {
    super(options);
    this.#closeStorage = closeStorage;
  }

  async fetch(request: Request, options: FetchOptions): Promise<Response> {
    const { api } = this.controlPlane;
    if (api.notReady()) throw serviceUnavailable("the cluster has stopped");
    return api.fetch(request, options);
  }

  async clone(): Promise<FetchBackend> {
    return new FetchBackend(await this.cloneOptions()).start();
  }

  override stop(): Promise<void> {
    return super.stop().finally(this.#closeStorage);
  }
}

/**
 * Resolves when the cluster is ready. Throws a RangeError for invalid options.
 * @internal
 */
export async function startWebBackend(
  given: WebClusterOptions,
  limits?: StorageLimits,
): Promise<WebBackend> {
  const options = withOwnNames(given);
  checkOptions("Cluster.start", options, optionRules);
  if (options.storage && typeof options.storage.open !== "function")
    throw new TypeError(
      "Cluster.start: storage must be the result of indexedDbStorage or durableObjectStorage, or a ClusterStorage",
    );
  const unsupported = unsupportedOptions.find(
    (name) => (options as ClusterOptions)[name] !== undefined,
  );
  if (unsupported)
    throw new RangeError(
      `kubun/web does not support ${unsupported}: import Cluster from "kubun" on Bun, Deno or Node.js`,
    );
  checkNodeOptions(options);
  const {
    nodes = 0,
    simulated,
    stages,
    strict,
    skipSimulatedWebhooks,
    storage,
    ...specOptions
  } = options;
  const simulation = { simulatedNodes: nodes, stages, strict, skipSimulatedWebhooks };
  if (!storage)
    return new FetchBackend({
      ...simulation,
      spec: specOf(specOptions),
      store: new MemoryStore(),
      clock: new OffsetClock(),
    }).start();
  const { close, recordNodes, ...stored } = await openStoredCluster(storage, specOptions, limits);
  let backend: FetchBackend | undefined;
  try {
    backend = await new FetchBackend({ ...simulation, ...stored }, close).start();
    await recordNodes(nodes);
    return backend;
  } catch (error) {
    await (backend ? backend.stop() : close());
    throw error;
  }
}
