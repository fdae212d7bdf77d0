// Keeps a cluster in the storage of a Cloudflare Durable Object. Each record is split into chunks,
// with the keys "kubun/NAME#INDEX".

import { Buffer } from "../../platform/buffer.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { HEAD_RECORD } from "./records.ts";
import { type ClusterStorage, StorageInUseError } from "./storage.ts";

const PREFIX = "kubun/";
/** A value may have 128 KiB in the key-value backend, and 2 MB in the SQLite backend. */
const CHUNK_BYTES = 120 * 1024;

interface Transaction {
  put(key: string, value: Uint8Array): Promise<void>;
  delete(key: string): Promise<boolean>;
}

/** The part of a Durable Object's `state.storage` that kubun uses. */
export interface DurableObjectStorageApi {
  list(options: { prefix: string }): Promise<Map<string, unknown>>;
  transaction(run: (transaction: Transaction) => Promise<void>): Promise<void>;
  sync(): Promise<void>;
}

/**
 * The runtime runs one instance of a Durable Object, but that instance could start two clusters.
 */
const openStorages = new WeakSet<DurableObjectStorageApi>();

const chunkKey = (name: string, index: number): string => `${PREFIX}${name}#${index}`;

async function readRecords(
  storage: DurableObjectStorageApi,
  prefix = PREFIX,
): Promise<Map<string, Uint8Array>> {
  const chunks = (await storage.list({ prefix })) as Map<string, Uint8Array>;
  const records = new Map<string, Uint8Array>();
  for (const [name, keys] of Map.groupBy(chunks.keys(), (key) =>
    key.slice(PREFIX.length, key.lastIndexOf("#")),
  ))
    records.set(
      name,
      Buffer.concat(keys.flatMap((_, index) => chunks.get(chunkKey(name, index)) ?? [])),
    );
  return records;
}

/** Reads only the head record, without opening the storage. An empty storage has none. */
export const readHeadRecord = async (
  storage: DurableObjectStorageApi,
): Promise<Uint8Array | undefined> =>
  (await readRecords(storage, `${PREFIX}${HEAD_RECORD}#`)).get(HEAD_RECORD);

async function writeRecord(
  transaction: Transaction,
  name: string,
  value: Uint8Array = new Uint8Array(0),
): Promise<void> {
  let index = 0;
  // Each chunk is a copy, because the runtime would store the whole buffer of a subarray.
  for (let start = 0; start < value.length; start += CHUNK_BYTES)
    await transaction.put(chunkKey(name, index++), copyBytes(value, start, start + CHUNK_BYTES));
  // Delete the remaining chunks of the previous value.
  while (await transaction.delete(chunkKey(name, index))) index++;
}

/**
 * Keeps a cluster in a Durable Object. It uses only the keys that begin with "kubun/".
 * @param storage the object's `state.storage`
 */
export function durableObjectStorage(storage: DurableObjectStorageApi): ClusterStorage {
  if (typeof storage?.transaction !== "function")
    throw new TypeError("durableObjectStorage needs the `state.storage` of a Durable Object");
  return {
    async open() {
      if (openStorages.has(storage))
        throw new StorageInUseError(
          "another cluster is using this Durable Object's storage: stop it first",
        );
      openStorages.add(storage);
      return readRecords(storage).catch((error: unknown) => {
        openStorages.delete(storage);
        throw error;
      });
    },
    async write(changes) {
      await storage.transaction(async (transaction) => {
        for (const [name, value] of changes) await writeRecord(transaction, name, value);
      });
      await storage.sync();
    },
    async close() {
      openStorages.delete(storage);
    },
  };
}
