// The scheduler's view of ResourceClaims: the informer's objects, assumed writes, and in-flight
// allocations.
import { deepEqual } from "../../api/equal.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { parseQuantity } from "../../api/quantity.ts";
import { keyOf } from "../../client/resources.ts";
import type { Lister } from "../../client/store.ts";
import { isOlder } from "../framework/is-older.ts";
import { type AllocatedState, type DeviceId, deviceId } from "./model.ts";

type Claim = resource.ResourceClaim;

export class ClaimTracker {
  readonly #lister: Lister<Claim>;
  /** Written claims that the informer does not show yet. */
  readonly #assumed = new Map<string, Claim>();
  /** Allocations that are chosen but not written yet, by claim UID. */
  readonly #pending = new Map<string, Claim>();
  readonly #devices = new AllocatedDevices();
  readonly #listeners = new Set<() => void>();
  readonly allocatedState: AllocatedState = this.#devices;

  constructor(lister: Lister<Claim>) {
    this.#lister = lister;
    for (const claim of lister.list()) this.onUpdate(claim);
  }

  get(key: string): Claim | undefined {
    const cached = this.#lister.get(key);
    const assumed = this.#assumed.get(key);
    return cached &&
      assumed &&
      assumed.metadata.uid === cached.metadata.uid &&
      isOlder(cached, assumed)
      ? assumed
      : cached;
  }

  /** Handles an add or update event. */
  onUpdate(claim: Claim): void {
    const key = keyOf(claim);
    const assumed = this.#assumed.get(key);
    if (assumed && !(assumed.metadata.uid === claim.metadata.uid && isOlder(claim, assumed)))
      this.#assumed.delete(key);
    this.#updateAllocatedDevices(claim);
    for (const listener of this.#listeners) listener();
  }

  onDelete(claim: Claim): void {
    this.#assumed.delete(keyOf(claim));
    this.#devices.set(claim.metadata.uid!, undefined);
    for (const listener of this.#listeners) listener();
  }

  inNamespace(namespace: string | undefined): Claim[] {
    return this.#lister.list(namespace);
  }

  /** Calls `listener` after each change of a claim. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  isPending(uid: string): boolean {
    return this.#pending.has(uid);
  }

  /** Reserves the devices of the claim's allocation until it is written. */
  signalPendingAllocation(claim: Claim): void {
    this.#pending.set(claim.metadata.uid!, claim);
    this.#updateAllocatedDevices(claim);
  }

  /** Ends a pending allocation. `written` is the stored claim, if the write succeeded. */
  removePendingAllocation(uid: string, written?: Claim): void {
    const pending = this.#pending.get(uid);
    this.#pending.delete(uid);
    if (written) this.#assumed.set(keyOf(written), written);
    const claim = written ?? pending;
    if (claim) this.#updateAllocatedDevices(claim);
  }

  #updateAllocatedDevices(claim: Claim): void {
    const { uid } = claim.metadata;
    const current = this.#pending.get(uid!) ?? this.get(keyOf(claim));
    this.#devices.set(
      uid!,
      current?.metadata.uid === uid ? current?.status?.allocation : undefined,
    );
  }
}

/** An incrementally maintained index of allocated devices. */
class AllocatedDevices implements AllocatedState {
  readonly #byClaim = new Map<string, readonly resource.DeviceRequestAllocationResult[]>();
  readonly #exclusive = new Map<DeviceId, number>();
  /** For each shared device, its number of claims and their consumed capacity. */
  readonly #shares = new Map<DeviceId, { claims: number; used: Map<string, bigint> }>();

  readonly #versions = new Map<string, number>();

  poolVersion(pool: string): number {
    return this.#versions.get(pool) ?? 0;
  }

  isExclusivelyAllocated(id: DeviceId): boolean {
    return this.#exclusive.has(id);
  }

  consumedCapacity(id: DeviceId): ReadonlyMap<string, bigint> | undefined {
    return this.#shares.get(id)?.used;
  }

  set(claim: string, allocation: resource.AllocationResult | undefined): void {
    // Admin access does not make a device unavailable.
    const current = (allocation?.devices?.results ?? []).filter((r) => !r.adminAccess);
    const before = this.#byClaim.get(claim) ?? [];
    if (deepEqual(current, before)) return;
    for (const { driver, pool } of [...current, ...before])
      this.#versions.set(`${driver}/${pool}`, this.poolVersion(`${driver}/${pool}`) + 1);
    for (const result of current) this.#add(result, 1);
    for (const result of before) this.#add(result, -1);
    if (current.length > 0) this.#byClaim.set(claim, current);
    else this.#byClaim.delete(claim);
  }

  #add(result: resource.DeviceRequestAllocationResult, sign: 1 | -1): void {
    const id = deviceId(result);
    if (result.shareID === undefined) {
      const count = (this.#exclusive.get(id) ?? 0) + sign;
      if (count > 0) this.#exclusive.set(id, count);
      else this.#exclusive.delete(id);
      return;
    }
    const share = this.#shares.get(id) ?? { claims: 0, used: new Map<string, bigint>() };
    share.claims += sign;
    for (const [name, amount] of Object.entries(result.consumedCapacity ?? {}))
      share.used.set(
        name,
        (share.used.get(name) ?? 0n) + BigInt(sign) * parseQuantity(amount).nano,
      );
    if (share.claims > 0) this.#shares.set(id, share);
    else this.#shares.delete(id);
  }
}
