/**
 * Where a cluster keeps its state: a map of records. Names are ASCII strings of under 100
 * characters, and values have up to a few MiB.
 */
export interface ClusterStorage {
  /**
   * Takes exclusive use of the storage, and returns all its records. Rejects with a
   * StorageInUseError if another cluster has it open.
   */
  open(): Promise<ReadonlyMap<string, Uint8Array>>;
  /**
   * Applies all of the changes or none, and resolves once they are durable. `undefined` deletes a
   * record. Calls never overlap.
   */
  write(changes: ReadonlyMap<string, Uint8Array | undefined>): Promise<void>;
  /** Lets another cluster open the storage. */
  close(): Promise<void>;
}

/** Another cluster, such as one in another tab, has the storage open. */
export class StorageInUseError extends Error {
  override name = "StorageInUseError";
}
