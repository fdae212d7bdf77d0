// Opens a cluster in a ClusterStorage: its objects, its keys, its time, and the settings that its
// objects depend on.
import { minorOf } from "../api/version.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import type { PlanePki } from "../cluster/credentials/plane-pki.ts";
import { cidrsOf } from "../cluster/model/dual-stack.ts";
import type { ClusterSpec } from "../cluster/model/spec.ts";
import { createPublicKey } from "../platform/crypto/x509/keys.ts";
import { type Commit, MemoryStore } from "../store/memory.ts";
import { Committer } from "../store/persistence/committer.ts";
import { checkQuota, objectWritesOf } from "../store/persistence/quota.ts";
import { decodeMetadata, decodeRecords } from "../store/persistence/records.ts";
import type { ClusterStorage } from "../store/persistence/storage.ts";
import { newPki } from "./control-plane.ts";
import type { StartOptions } from "./portable-backend.ts";
import { type SpecOptions, specOf } from "./spec.ts";

type StoredSettings = Required<Pick<SpecOptions, "podCidr" | "serviceCidr" | "kubernetesVersion">>;

/**
 * Stored with every write, so that after a crash the clock is never behind the timestamps of the
 * objects.
 */
interface Metadata {
  settings: StoredSettings;
  pki: PlanePki;
  /** The milliseconds by which the clock has been advanced. */
  clockOffset: number;
  /** Set once the simulated nodes exist, so that a restart does not bring back a deleted one. */
  createdNodes?: number | undefined;
}

export interface StoredCluster
  extends Pick<StartOptions, "spec" | "store" | "clock" | "pki" | "createdNodes"> {
  /** Stores how many simulated nodes the start has created. */
  recordNodes(count: number): Promise<void>;
  /** Finishes the pending writes, and closes the storage. Idempotent. */
  close(): Promise<void>;
}

export interface StorageLimits {
  /** The size of all objects at which the cluster refuses to store more. */
  quotaBytes: number;
  /** Called with the key of each object that is about to be written. */
  onChange(key: string): void;
}

/**
 * A clock that waits for the storage between timers, and whose `advance` resolves once the storage
 * has the new time.
 */
class StoredClock extends OffsetClock {
  readonly #committer: Committer;

  constructor(committer: Committer, offset: number) {
    super(() => committer.pendingWrites, offset);
    this.#committer = committer;
  }

  override async advance(ms: number): Promise<void> {
    await super.advance(ms);
    await this.#committer.saveMetadata();
  }
}

const settingsOf = (spec: ClusterSpec): StoredSettings => ({
  podCidr: cidrsOf(spec, "podCidr").join(),
  serviceCidr: cidrsOf(spec, "serviceCidr").join(),
  kubernetesVersion: spec.kubernetesVersion!,
});

/**
 * Uses the stored settings as defaults. Throws a RangeError for options that the stored objects
 * would contradict.
 */
function restartSpec(options: SpecOptions, stored: StoredSettings): ClusterSpec {
  const {
    podCidr = stored.podCidr,
    serviceCidr = stored.serviceCidr,
    kubernetesVersion = stored.kubernetesVersion,
  } = options;
  const spec = specOf({ ...options, podCidr, serviceCidr, kubernetesVersion });
  const wanted = settingsOf(spec);
  const isDowngrade = minorOf(wanted.kubernetesVersion) < minorOf(stored.kubernetesVersion);
  const conflict = isDowngrade
    ? "kubernetesVersion"
    : (["podCidr", "serviceCidr"] as const).find((name) => wanted[name] !== stored[name]);
  if (conflict)
    throw new RangeError(
      `${conflict} of a stored cluster can't change from ${stored[conflict]} to ${wanted[conflict]}: omit it, or use an empty storage`,
    );
  return spec;
}

/**
 * Whether a JWT has not expired, and has the signature of the cluster whose head record this is.
 */
export async function isSignedByStoredKey(token: string, head: Uint8Array): Promise<boolean> {
  const { pki } = decodeMetadata(head) as Metadata;
  const { jwtVerify } = await import("jose/jwt/verify");
  return jwtVerify(token, createPublicKey(pki.serviceAccountKeys!.publicKey)).then(
    () => true,
    () => false,
  );
}

/** Writes nothing, and leaves the storage closed if it rejects. */
export async function openStoredCluster(
  storage: ClusterStorage,
  options: SpecOptions,
  limits?: StorageLimits,
): Promise<StoredCluster> {
  const records = await storage.open();
  try {
    const { state, metadata } = decodeRecords(records);
    const stored = metadata as Metadata | undefined;
    const spec = stored ? restartSpec(options, stored.settings) : specOf(options);
    const settings = settingsOf(spec);
    const pki = stored?.pki ?? newPki();
    let createdNodes = stored?.createdNodes;
    const committer = new Committer(
      storage,
      state,
      (): Metadata => ({ settings, pki, clockOffset: clock.offset, createdNodes }),
    );
    const clock: OffsetClock = new StoredClock(committer, stored?.clockOffset ?? 0);
    const commit: Commit = async (command, apply) => {
      if (limits) {
        const writes = objectWritesOf(command);
        checkQuota(writes, committer.usage, limits.quotaBytes);
        for (const { key } of writes) limits.onChange(key);
      }
      return committer.commit(command, apply);
    };
    const store = new MemoryStore(undefined, state, commit);
    const recordNodes = async (count: number): Promise<void> => {
      if (count === (createdNodes ?? 0)) return;
      createdNodes = count;
      await committer.saveMetadata();
    };
    return { spec, store, clock, pki, createdNodes, recordNodes, close: () => committer.close() };
  } catch (error) {
    await storage.close();
    throw error;
  }
}
