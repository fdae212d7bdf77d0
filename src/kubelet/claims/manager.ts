// Prepares a pod's ResourceClaims before its containers start, and unprepares a claim when no pod
// uses it any more (upstream's pkg/kubelet/cm/dra).

import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { resourceClaims } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import { formatRpcError } from "../cri/client.ts";
import { KeyedLock } from "../model/keyed-lock.ts";
import {
  type DriverState,
  type PreparedClaim,
  readCheckpoint,
  writeCheckpoint,
} from "./checkpoint.ts";
import type { DeviceDrivers } from "./drivers.ts";

export interface ClaimManagerOptions {
  rootDir: string;
  transport: ApiTransport;
  drivers: Pick<DeviceDrivers, "get">;
  /** Whether the DRAOptionalNodeOperations feature gate is on. */
  optionalNodeOperationsEnabled?: boolean;
  log: Logger;
}

/** Timeout of driver calls, in milliseconds. */
const TIMEOUT = 45_000;

const keyOf = (namespace: string | undefined, name: string) => `${namespace}/${name}`;
const toClaimRef = ({ Namespace: namespace, ClaimUID: uid, ClaimName: name }: PreparedClaim) => ({
  namespace,
  uid,
  name,
});

export class ClaimManager {
  readonly #o: ClaimManagerOptions;
  /** By "namespace/name". */
  readonly #claims: Map<string, PreparedClaim>;
  /** Claims that were prepared since this kubelet started. */
  readonly #preparedUids = new Set<string>();
  /** Serializes the operations on each claim. */
  readonly #lock = new KeyedLock();

  /** Throws an Error for a damaged checkpoint. */
  constructor(options: ClaimManagerOptions) {
    this.#o = options;
    this.#claims = new Map(
      readCheckpoint(options.rootDir).map((c) => [keyOf(c.Namespace, c.ClaimName), c]),
    );
  }

  /** Throws if the pod's claims cannot be prepared yet. */
  async prepare(pod: core.Pod): Promise<void> {
    if (!pod.spec.resourceClaims?.length && !pod.status?.extendedResourceClaimStatus) return;
    try {
      const keys = claimsOf(pod).map((c) => keyOf(pod.metadata.namespace, c.name));
      await this.#lock.run(keys, () => this.#prepare(pod));
    } catch (error) {
      throw new Error(`prepare dynamic resources: ${formatRpcError(error)}`, { cause: error });
    }
  }

  /** Whether the checkpoint has the devices of all of the pod's claims. */
  isPrepared(pod: core.Pod): boolean {
    return claimsOf(pod).every(({ name }) => {
      const claim = this.#claims.get(keyOf(pod.metadata.namespace, name));
      if (!claim || !(pod.metadata.uid! in claim.PodUIDs)) return false;
      return Object.values(claim.DriverState).every(
        (state) => state.Devices || skips(state, "NodePrepareResources"),
      );
    });
  }

  /** Unprepares the claims of a terminated pod that no other pod uses. Idempotent. */
  async unprepare(pod: string): Promise<void> {
    const keys = [...this.#claims].flatMap(([key, c]) => (pod in c.PodUIDs ? [key] : []));
    if (keys.length === 0) return;
    try {
      await this.#lock.run(keys, () => this.#unprepare(pod));
    } catch (error) {
      throw new Error(`unprepare dynamic resources: ${formatRpcError(error)}`, { cause: error });
    }
  }

  /** Unprepares the claims of pods that are no longer active. */
  async reconcile(active: ReadonlySet<string>): Promise<void> {
    const pods = new Set([...this.#claims.values()].flatMap((c) => Object.keys(c.PodUIDs)));
    for (const pod of pods.difference(active))
      await this.unprepare(pod).catch((error: unknown) =>
        this.#o.log.warn("Failed to unprepare the DRA resources of a deleted pod", {
          uid: pod,
          err: formatRpcError(error),
        }),
      );
  }

  /** Returns the CDI device names for a container of a prepared pod. */
  devicesOf(pod: core.Pod, container: core.Container): string[] {
    const ids = claimReferencesOf(pod, container).flatMap(({ name, request }) => {
      const claim = claimsOf(pod).find((c) => c.podClaimName === name);
      if (!claim) return [];
      const prepared = this.#claims.get(keyOf(pod.metadata.namespace, claim.name));
      if (!prepared) throw new Error(`unable to get information for ResourceClaim ${claim.name}`);
      const devices = Object.values(prepared.DriverState).flatMap((d) => d.Devices ?? []);
      return devices
        .filter(
          ({ RequestNames: names }) =>
            !request || !names?.length || names.some((n) => n.split("/")[0] === request),
        )
        .flatMap((d) => d.CDIDeviceIDs ?? []);
    });
    return [...new Set(ids)];
  }

  /** The claims of a container that have been prepared for its pod. */
  preparedFor(pod: core.Pod, container: core.Container): PreparedClaim[] {
    const { metadata, spec, status } = pod;
    const names = claimReferencesOf(pod, container).map(({ name }) => {
      if (name === EXTENDED_RESOURCES_CLAIM)
        return status?.extendedResourceClaimStatus?.resourceClaimName;
      const named = (claim: { name: string }) => claim.name === name;
      return (
        spec.resourceClaims?.find(named)?.resourceClaimName ??
        status?.resourceClaimStatuses?.find(named)?.resourceClaimName
      );
    });
    return [...new Set(names)]
      .flatMap((name) =>
        name === undefined ? [] : (this.#claims.get(keyOf(metadata.namespace, name)) ?? []),
      )
      .filter((claim) => metadata.uid! in claim.PodUIDs);
  }

  #save(): void {
    writeCheckpoint(this.#o.rootDir, [...this.#claims.values()]);
  }

  async #prepare(pod: core.Pod): Promise<void> {
    // Validate before calling any driver, so that a failure leaves nothing to unprepare.
    const resourceClaims = await Promise.all(claimsOf(pod).map((c) => this.#fetch(pod, c)));
    for (const [driver, state] of resourceClaims.flatMap((claim) =>
      Object.entries(driverStates(claim)),
    )) {
      if (state.skipNodeOperations && !this.#o.optionalNodeOperationsEnabled)
        throw new Error("DRAOptionalNodeOperations feature gate is disabled on kubelet");
      if (!skips(state, "NodePrepareResources")) this.#o.drivers.get(driver);
    }
    const toPrepare: PreparedClaim[] = [];
    for (const claim of resourceClaims) {
      const { namespace, name, uid } = claim.metadata;
      const key = keyOf(namespace, name!);
      const known = this.#claims.get(key);
      if (known && known.ClaimUID !== uid)
        throw new Error(
          `old ResourceClaim with same name ${name} and different UID ${known.ClaimUID} still exists (previous pod force-deleted?!)`,
        );
      const claimInfo: PreparedClaim = known ?? {
        ClaimUID: uid!,
        ClaimName: name!,
        Namespace: namespace!,
        PodUIDs: {},
        DriverState: driverStates(claim),
      };
      claimInfo.PodUIDs[pod.metadata.uid!] = {};
      this.#claims.set(key, claimInfo);
      if (!this.#preparedUids.has(uid!)) toPrepare.push(claimInfo);
    }
    // Checkpoint first, so that after a crash the next kubelet knows what may be prepared.
    this.#save();
    for (const [driver, driverClaims] of byDriver(toPrepare, "NodePrepareResources")) {
      const { claims } = await this.#o.drivers
        .get(driver)
        .nodePrepareResources({ claims: driverClaims.map(toClaimRef) }, { timeout: TIMEOUT })
        .catch(callFailed("NodePrepareResources"));
      const results = checkResults("NodePrepareResources", driverClaims, claims);
      for (const [i, { devices }] of results.entries())
        driverClaims[i]!.DriverState[driver] = {
          ...driverClaims[i]!.DriverState[driver],
          Devices: devices.map((d) => ({
            PoolName: d.poolName,
            DeviceName: d.deviceName,
            ShareID: d.shareId ?? null,
            RequestNames: d.requestNames,
            CDIDeviceIDs: d.cdiDeviceIds,
          })),
        };
    }
    for (const { ClaimUID } of toPrepare) this.#preparedUids.add(ClaimUID);
    if (toPrepare.length > 0) this.#save();
  }

  async #fetch(pod: core.Pod, { name, mustCheckOwner }: PodClaim): Promise<resource.ResourceClaim> {
    const { namespace, name: podName, uid } = pod.metadata;
    const claim = await this.#o.transport
      .get<resource.ResourceClaim>({ ...resourceClaims, namespace, name })
      .catch((error: unknown) => {
        throw new Error(`fetch ResourceClaim ${name}: ${formatRpcError(error)}`, { cause: error });
      });
    if (
      mustCheckOwner &&
      !claim.metadata.ownerReferences?.some((o) => o.controller && o.uid === uid)
    )
      throw new Error(
        `ResourceClaim ${namespace}/${name} was not created for pod ${namespace}/${podName} (pod is not owner)`,
      );
    if (!claim.status?.reservedFor?.some((r) => r.uid === uid))
      throw new Error(
        `pod ${podName} (${uid}) is not allowed to use ResourceClaim ${name} (${claim.metadata.uid})`,
      );
    if (!claim.status.allocation) throw new Error(`ResourceClaim ${name}: not allocated`);
    return claim;
  }

  async #unprepare(pod: string): Promise<void> {
    const used = [...this.#claims.values()].filter((c) => pod in c.PodUIDs);
    const toUnprepare = used.filter((c) => Object.keys(c.PodUIDs).length === 1);
    for (const [driver, driverClaims] of byDriver(toUnprepare, "NodeUnprepareResources")) {
      const { claims } = await this.#o.drivers
        .get(driver)
        .nodeUnprepareResources({ claims: driverClaims.map(toClaimRef) }, { timeout: TIMEOUT })
        .catch(callFailed("NodeUnprepareResources"));
      checkResults("NodeUnprepareResources", driverClaims, claims);
    }
    for (const claim of used) delete claim.PodUIDs[pod];
    for (const claim of toUnprepare) {
      this.#claims.delete(keyOf(claim.Namespace, claim.ClaimName));
      this.#preparedUids.delete(claim.ClaimUID);
    }
    this.#save();
  }
}

const callFailed =
  (call: Operation) =>
  (cause: unknown): never => {
    throw new Error(`${call}: ${formatRpcError(cause)}`, { cause });
  };

/** Validates a driver's result for each claim. Throws if one failed or is missing. */
function checkResults<R extends { error: string }>(
  call: string,
  requested: readonly PreparedClaim[],
  results: Readonly<Record<string, R>>,
): R[] {
  const unknown = Object.keys(results).find((uid) => !requested.some((c) => c.ClaimUID === uid));
  if (unknown !== undefined)
    throw new Error(`${call} returned result for unknown claim UID ${unknown}`);
  const failed = requested.find((c) => results[c.ClaimUID]?.error);
  if (failed)
    throw new Error(
      `${call} failed for ResourceClaim ${failed.ClaimName}: ${results[failed.ClaimUID]!.error}`,
    );
  const skipped = requested.length - Object.keys(results).length;
  if (skipped > 0) throw new Error(`${call} skipped ${skipped} ResourceClaims`);
  return requested.map((c) => results[c.ClaimUID]!);
}

interface PodClaim {
  /** The claim's name in the pod spec. */
  podClaimName: string;
  name: string;
  /** Whether the claim was created from a template for this pod alone. */
  mustCheckOwner: boolean;
}

/**
 * A placeholder name for the ResourceClaim that the scheduler creates for extended resources. It is
 * not a valid name in a pod spec.
 */
const EXTENDED_RESOURCES_CLAIM = "<extended-resources>";

/**
 * Returns a container's claim references, including those for extended resources. A reference may
 * select one request of its claim.
 */
function claimReferencesOf({ status }: core.Pod, container: core.Container): core.ResourceClaim[] {
  const mappings = (status?.extendedResourceClaimStatus?.requestMappings ?? []).filter(
    ({ containerName }) => containerName === container.name,
  );
  return [
    ...(container.resources?.claims ?? []),
    ...mappings.map(({ requestName }) => ({
      name: EXTENDED_RESOURCES_CLAIM,
      request: requestName,
    })),
  ];
}

/** Throws if a claim has not been created yet. */
function claimsOf({ metadata, spec, status }: core.Pod): PodClaim[] {
  const named = (spec.resourceClaims ?? []).flatMap(
    ({ name: podClaimName, resourceClaimName }): PodClaim[] => {
      if (resourceClaimName !== undefined)
        return [{ podClaimName, name: resourceClaimName, mustCheckOwner: false }];
      const generated = status?.resourceClaimStatuses?.find((s) => s.name === podClaimName);
      if (!generated)
        throw new Error(
          `pod "${metadata.namespace}/${metadata.name}": ResourceClaim not created yet`,
        );
      return generated.resourceClaimName === undefined
        ? []
        : [{ podClaimName, name: generated.resourceClaimName, mustCheckOwner: true }];
    },
  );
  const extended = status?.extendedResourceClaimStatus?.resourceClaimName;
  return extended
    ? [...named, { podClaimName: EXTENDED_RESOURCES_CLAIM, name: extended, mustCheckOwner: true }]
    : named;
}

const operations = ["NodePrepareResources", "NodeUnprepareResources"] as const;
type Operation = (typeof operations)[number];

const skips = (
  { skipNodeOperations: skipped = [] }: Pick<DriverState, "skipNodeOperations">,
  operation: Operation,
): boolean => skipped.includes("*") || skipped.includes(operation);

/** The initial state of each driver, before it has prepared anything. */
function driverStates({ status }: resource.ResourceClaim): PreparedClaim["DriverState"] {
  const grouped = Map.groupBy(status?.allocation?.devices?.results ?? [], ({ driver }) => driver);
  const states = Array.from(grouped, ([driver, results]): [string, DriverState] => {
    const skipNodeOperations = operations.filter((operation) =>
      results.every((result) => skips(result, operation)),
    );
    return [
      driver,
      { Devices: null, ...(skipNodeOperations.length > 0 && { skipNodeOperations }) },
    ];
  });
  return Object.fromEntries(states);
}

/** Groups the claims by driver, leaving out a claim if its driver skips `operation` for it. */
function byDriver(
  claims: readonly PreparedClaim[],
  operation: Operation,
): Map<string, PreparedClaim[]> {
  const found = new Map<string, PreparedClaim[]>();
  for (const claim of claims)
    for (const [driver, state] of Object.entries(claim.DriverState))
      if (!skips(state, operation)) found.getOrInsert(driver, []).push(claim);
  return found;
}
