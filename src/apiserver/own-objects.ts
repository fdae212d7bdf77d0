// The objects that the API server maintains while it runs, and their sync intervals.

import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import type { Network } from "../api/rules/ip.ts";
import { nodeNameOf } from "../api/rules/node-name.ts";
import { logger } from "../platform/log.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { urlPort } from "../platform/url-port.ts";
import { hostPortOf, type PeerAddress, PeerLease } from "./aggregation/peer-lease.ts";
import { authenticationConfig } from "./aggregation/trust.ts";
import { ensureSystemObjects, systemNamespaces } from "./bootstrap.ts";
import { tokenTrackingConfigMap } from "./kinds/core/secret-use.ts";
import type { RequestHeaders } from "./model/request-headers.ts";
import type { ApiServerSettings } from "./model/settings.ts";
import { BootstrapController, type BootstrapTask } from "./post-start/bootstrap-controller.ts";
import { IdentityLease, identityOf } from "./post-start/identity.ts";
import type { Registry } from "./registry/registry.ts";
import { ensureKubernetesService, ensureObject, kubernetesService } from "./services/kubernetes.ts";
import { objectKey } from "./storage/keys.ts";

/** Upstream's intervals. */
const SERVICE_INTERVAL = 10_000;
const MINUTE = 60_000;
/**
 * The timeout for deleting this server's leases at shutdown, in milliseconds. If etcd has no
 * quorum, they are left to expire.
 */
const RELEASE_TIMEOUT = 1000;
const log = logger("kube-apiserver");

export interface SystemObjectsOptions {
  readonly registry: Registry;
  readonly serviceCidrs: readonly Network[];
  readonly address: string;
  /** Where other API servers reach this one, if they forward requests. */
  readonly peerAddress: PeerAddress | undefined;
  readonly settings: ApiServerSettings;
  /** The currently trusted CAs. */
  trustedCas(): readonly [clientCa: string, requestHeaders: RequestHeaders | undefined];
}

export class SystemObjects {
  readonly #identity: IdentityLease | undefined;
  readonly #peerLease: PeerLease | undefined;
  readonly #controller: BootstrapController;
  readonly #authentication: BootstrapTask;

  constructor({
    registry,
    serviceCidrs,
    address,
    peerAddress,
    trustedCas,
    settings,
  }: SystemObjectsOptions) {
    const { resources, gates } = registry;
    const port = urlPort(address);
    if (gates.enabled("APIServerIdentity"))
      this.#identity = new IdentityLease(
        registry,
        nodeNameOf(),
        address,
        peerAddress && hostPortOf(peerAddress),
        settings,
      );
    if (peerAddress)
      this.#peerLease = new PeerLease(registry, identityOf(nodeNameOf(), address), peerAddress);
    const configMap = (
      wanted: (stored?: core.ConfigMap) => KubeObject & Record<string, unknown>,
      fields: string[],
    ): BootstrapTask => {
      const { name, namespace } = wanted().metadata;
      return {
        name: name!,
        interval: MINUTE,
        watchedObjects: [
          {
            watchCache: resources.mustFind("", "v1", "configmaps").watchCache,
            key: objectKey(namespace, name!),
          },
        ],
        run: () => ensureObject(registry, "", "configmaps", wanted, fields),
      };
    };
    this.#authentication = configMap(
      (stored) => authenticationConfig(...trustedCas(), stored?.data, registry.now()),
      ["data"],
    );
    this.#controller = new BootstrapController([
      {
        name: "service kubernetes",
        interval: SERVICE_INTERVAL,
        watchedObjects: [
          {
            watchCache: resources.mustFind("", "v1", "services").watchCache,
            key: objectKey(kubernetesService.namespace, kubernetesService.name),
          },
        ],
        run: () =>
          ensureKubernetesService(registry, serviceCidrs, port, settings.kubernetesServiceNodePort),
      },
      {
        name: "system objects",
        interval: MINUTE,
        watchedObjects: systemNamespaces.map((name) => ({
          watchCache: resources.mustFind("", "v1", "namespaces").watchCache,
          key: name,
        })),
        run: () => ensureSystemObjects(resources, registry.now(), gates),
      },
      this.#authentication,
      configMap(() => tokenTrackingConfigMap(registry.now()), []),
      ...(this.#identity?.tasks ?? []),
      ...(this.#peerLease ? [this.#peerLease] : []),
    ]);
  }

  /** Resolves after the first attempt to write each object. */
  start(): Promise<void> {
    return this.#controller.start();
  }

  /** Publishes changed CAs to aggregated API servers. */
  onTrustedCasChanged(): void {
    this.#controller.runSoon(this.#authentication);
  }

  async stop(): Promise<void> {
    const releaseLeases = async () => {
      await this.#controller.stop();
      await Promise.all([this.#identity?.release(), this.#peerLease?.release()]);
    };
    const released = releaseLeases().catch((error: unknown) =>
      log.warn("Failed to release the API server identity lease; it will expire", {
        err: error as Error,
      }),
    );
    await waitAtMost(released, RELEASE_TIMEOUT);
  }
}
