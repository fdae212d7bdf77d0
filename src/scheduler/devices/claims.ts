// ResourceClaims as the scheduler sees them: what the apiserver tells, what was just
// written there, and what is on its way.
import { deepEqual } from "../../api/equal.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { parseQuantity } from "../../api/quantity.ts";
import { keyOf } from "../../client/resources.ts";
import type { Lister } from "../../client/store.ts";
import { type DeviceId, deviceId, type InUse } from "./model.ts";

type Claim = resource.ResourceClaim;

const isOlder = (a: Claim, b: Claim) => BigInt(a.metadata.resourceVersion ?? 0) < BigInt(b.metadata.resourceVersion ?? 0);

export class Claims {
  readonly #lister: Lister<Claim>;
  /** Written, and not heard of yet. */
  readonly #assumed = new Map<string, Claim>();
  /** Devices were chosen for these, by uid, and are not written yet. */
  readonly #pending = new Map<string, Claim>();
  readonly #devices = new Devices();
  readonly #listeners = new Set<() => void>();
  readonly inUse: InUse = this.#devices;

  constructor(lister: Lister<Claim>) {
    this.#lister = lister;
    for (const claim of lister.list()) this.seen(claim);
  }

  get(key: string): Claim | undefined {
    const known = this.#lister.get(key);
    const assumed = this.#assumed.get(key);
    return known && assumed && assumed.metadata.uid === known.metadata.uid && isOlder(known, assumed) ? assumed : known;
  }

  /** The informer tells of it. */
  seen(claim: Claim): void {
    const key = keyOf(claim);
    const assumed = this.#assumed.get(key);
    if (assumed && !(assumed.metadata.uid === claim.metadata.uid && isOlder(claim, assumed))) this.#assumed.delete(key);
    this.#count(claim);
    for (const listener of this.#listeners) listener();
  }

  gone(claim: Claim): void {
    this.#assumed.delete(keyOf(claim));
    this.#devices.set(claim.metadata.uid!, undefined);
    for (const listener of this.#listeners) listener();
  }

  inNamespace(namespace: string | undefined): Claim[] {
    return this.#lister.list(namespace);
  }

  /** Calls back after each change of a claim. Returns what ends that. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  isPending(uid: string): boolean {
    return this.#pending.has(uid);
  }

  /** Nobody else gets the devices of its allocation from now on. */
  begin(claim: Claim): void {
    this.#pending.set(claim.metadata.uid!, claim);
    this.#count(claim);
  }

  /** The write has ended. `written`: the claim that came of it, if it did. */
  end(uid: string, written?: Claim): void {
    const pending = this.#pending.get(uid);
    this.#pending.delete(uid);
    if (written) this.#assumed.set(keyOf(written), written);
    const claim = written ?? pending;
    if (claim) this.#count(claim);
  }

  #count(claim: Claim): void {
    const { uid } = claim.metadata;
    const now = this.#pending.get(uid!) ?? this.get(keyOf(claim));
    this.#devices.set(uid!, now?.metadata.uid === uid ? now?.status?.allocation : undefined);
  }
}

/** Which devices claims have, kept up to date claim by claim. */
class Devices implements InUse {
  readonly #byClaim = new Map<string, readonly resource.DeviceRequestAllocationResult[]>();
  readonly #whole = new Map<DeviceId, number>();
  /** By device: how many have a part of it, and of what capacity how much. */
  readonly #parts = new Map<DeviceId, { claims: number; used: Map<string, bigint> }>();

  readonly #versions = new Map<string, number>();

  version(pool: string): number {
    return this.#versions.get(pool) ?? 0;
  }

  has(id: DeviceId): boolean {
    return this.#whole.has(id);
  }

  shared(id: DeviceId): ReadonlyMap<string, bigint> | undefined {
    return this.#parts.get(id)?.used;
  }

  set(claim: string, allocation: resource.AllocationResult | undefined): void {
    // Whoever has admin access takes nothing from others.
    const now = (allocation?.devices?.results ?? []).filter((r) => !r.adminAccess);
    const before = this.#byClaim.get(claim) ?? [];
    if (deepEqual(now, before)) return;
    for (const { driver, pool } of [...now, ...before]) this.#versions.set(`${driver}/${pool}`, this.version(`${driver}/${pool}`) + 1);
    for (const result of now) this.#add(result, 1);
    for (const result of before) this.#add(result, -1);
    if (now.length > 0) this.#byClaim.set(claim, now);
    else this.#byClaim.delete(claim);
  }

  #add(result: resource.DeviceRequestAllocationResult, sign: 1 | -1): void {
    const id = deviceId(result);
    if (result.shareID === undefined) {
      const count = (this.#whole.get(id) ?? 0) + sign;
      if (count > 0) this.#whole.set(id, count);
      else this.#whole.delete(id);
      return;
    }
    const part = this.#parts.get(id) ?? { claims: 0, used: new Map<string, bigint>() };
    part.claims += sign;
    for (const [name, amount] of Object.entries(result.consumedCapacity ?? {}))
      part.used.set(name, (part.used.get(name) ?? 0n) + BigInt(sign) * parseQuantity(amount).nano);
    if (part.claims > 0) this.#parts.set(id, part);
    else this.#parts.delete(id);
  }
}
