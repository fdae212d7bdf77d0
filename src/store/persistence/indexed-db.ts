// Keeps a cluster in an IndexedDB database. A Web Lock gives one tab or worker exclusive use of it.

import { realClock, withDeadline } from "../../platform/time/clock.ts";
import { type ClusterStorage, StorageInUseError } from "./storage.ts";

const OBJECT_STORE = "kubun-records";
/**
 * Milliseconds to wait for the lock. After a reload, the previous page's worker can hold it for two
 * more seconds.
 */
const LOCK_TIMEOUT = 3000;

const resultOf = <T>(request: IDBRequest<T>): Promise<T> =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/**
 * Resolves with a function that releases the lock. The browser also releases it when the tab closes
 * or crashes.
 */
function lockDatabase(name: string, signal: AbortSignal): Promise<() => void> {
  const inUse = `another cluster is using the IndexedDB database "${name}": stop it, close its tab, or use another name`;
  return new Promise((resolve, reject) => {
    navigator.locks
      .request(`kubun/${name}`, { signal }, () => new Promise<void>((release) => resolve(release)))
      .catch((error: unknown) => reject(signal.aborted ? new StorageInUseError(inUse) : error));
  });
}

async function readRecords(database: IDBDatabase): Promise<Map<string, Uint8Array>> {
  if (!database.objectStoreNames.contains(OBJECT_STORE))
    throw new Error(
      `the IndexedDB database "${database.name}" belongs to another program: use another name`,
    );
  const records = database.transaction(OBJECT_STORE).objectStore(OBJECT_STORE);
  const [names, values] = await Promise.all([
    resultOf(records.getAllKeys()),
    resultOf<Uint8Array[]>(records.getAll()),
  ]);
  return new Map(names.map((name, i) => [String(name), values[i]!]));
}

class IndexedDbStorage implements ClusterStorage {
  readonly #name: string;
  #database: IDBDatabase | undefined;
  #unlock: (() => void) | undefined;

  constructor(name: string) {
    this.#name = name;
  }

  async open(): Promise<Map<string, Uint8Array>> {
    if (!globalThis.indexedDB || !navigator.locks)
      throw new Error(
        "indexedDbStorage needs IndexedDB and Web Locks: use it in a browser, on a page from HTTPS or localhost",
      );
    this.#unlock = await withDeadline(realClock, LOCK_TIMEOUT, (signal) =>
      lockDatabase(this.#name, signal),
    );
    try {
      const request = indexedDB.open(this.#name);
      request.onupgradeneeded = () => request.result.createObjectStore(OBJECT_STORE);
      this.#database = await resultOf(request);
      return await readRecords(this.#database);
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async write(changes: ReadonlyMap<string, Uint8Array | undefined>): Promise<void> {
    const transaction = this.#database!.transaction(OBJECT_STORE, "readwrite", {
      durability: "strict",
    });
    const records = transaction.objectStore(OBJECT_STORE);
    try {
      for (const [name, value] of changes) {
        if (value) records.put(value, name);
        else records.delete(name);
      }
    } catch (error) {
      // Otherwise the browser would commit the changes before the one that failed.
      transaction.abort();
      throw error;
    }
    transaction.commit();
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
    });
  }

  async close(): Promise<void> {
    this.#database?.close();
    this.#unlock?.();
  }
}

/**
 * Keeps a cluster in the IndexedDB database with this name. To delete the cluster, stop it and call
 * `indexedDB.deleteDatabase(name)`.
 */
export function indexedDbStorage(name = "kubun"): ClusterStorage {
  // IndexedDB would call every such database "[object Object]".
  if (typeof name === "object")
    throw new TypeError(
      'indexedDbStorage takes the name of a database, as in indexedDbStorage("demo")',
    );
  return new IndexedDbStorage(name);
}
