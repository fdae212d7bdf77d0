import { type ClusterStorage, StorageInUseError } from "../store/persistence/storage.ts";

/** A ClusterStorage in memory, whose writes a test can delay or fail. */
export class MapStorage implements ClusterStorage {
  readonly records: Map<string, Uint8Array>;
  isOpen = false;
  beforeWrite: (() => Promise<unknown>) | undefined;
  afterWrite: (() => Promise<unknown>) | undefined;

  /** @param records pass those of an open storage to see what a crash at this moment would leave */
  constructor(records: Iterable<[string, Uint8Array]> = []) {
    this.records = new Map(records);
  }

  async open(): Promise<Map<string, Uint8Array>> {
    if (this.isOpen) throw new StorageInUseError("the storage is open");
    this.isOpen = true;
    return new Map(this.records);
  }

  async write(changes: ReadonlyMap<string, Uint8Array | undefined>): Promise<void> {
    await this.beforeWrite?.();
    for (const [name, value] of changes) {
      if (value) this.records.set(name, value);
      else this.records.delete(name);
    }
    await this.afterWrite?.();
  }

  async close(): Promise<void> {
    this.isOpen = false;
  }
}
