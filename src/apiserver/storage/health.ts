import type { StoreClient } from "../../client/etcd.ts";
import { withTimeout } from "../../platform/time/wait.ts";

/**
 * Reads the key that upstream's health check reads, which takes a quorum.
 * @param timeout milliseconds
 * @returns what is wrong, or undefined
 */
export async function checkStore(client: StoreClient, prefix: string, timeout: number): Promise<string | undefined> {
  return await withTimeout(client.range(Buffer.from(`${prefix}health`)), timeout, () => new Error("context deadline exceeded")).then(
    () => undefined,
    (error: Error) => `error getting data from etcd: ${error.message}`,
  );
}
