// The store of others, as the commands that use one see it.

import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../api/options/usage-error.ts";
import { StatusError } from "../api/status.ts";
import { logger } from "../platform/log.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import { type StoreClient, StoreError } from "./etcd.ts";

/** Milliseconds that a store is waited for, and between two looks (upstream's etcdRetryLimit and etcdRetryInterval). */
const PATIENCE = 60_000;
const INTERVAL = 1000;

/** Throws UsageError for what is no address of a store. */
export function checkEndpoints(endpoints: readonly string[], flag = "etcd-servers"): void {
  for (const endpoint of endpoints) {
    const local = /^unixs?:\/\/.+$/.test(endpoint);
    const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined;
    const remote = url && ["http:", "https:"].includes(url.protocol) && url.hostname !== "" && url.pathname === "/" && url.search === "";
    if (!local && !remote)
      throw new UsageError(
        `invalid value ${JSON.stringify(endpoint)} for flag --${flag}: must be like "https://10.0.0.1:2379", an http://, https:// or unix:// URL`,
      );
  }
}

/** Whether the store gave no answer in time, itself or by way of an apiserver: a leader may have been missing. */
export function isUnanswered(error: unknown): boolean {
  const cause = error instanceof StatusError ? error.cause : error;
  return cause instanceof StoreError && ["timeout", "deadline", "unavailable"].includes(cause.reason);
}

/** One read, which takes a quorum. Throws StoreError. */
export const askStore = (store: StoreClient) => store.range(Uint8Array.of(0), { limit: 1, keysOnly: true });

/**
 * Waits for a store that is not there yet. False when `ended` came first.
 * @throws Error with the store's last words after a minute
 */
export async function storeThere(store: StoreClient, ended: Promise<void>): Promise<boolean> {
  const deadline = performance.now() + PATIENCE;
  for (;;) {
    const outcome = await Promise.race([
      ended.then(() => "ended" as const),
      askStore(store).then(
        () => "there" as const,
        (error: Error) => error,
      ),
    ]);
    if (outcome === "there" || outcome === "ended") return outcome === "there";
    if (performance.now() > deadline) throw new Error(`error waiting for etcd connection: ${outcome.message}`);
    logger("kube-apiserver").warn("Waiting for etcd connection", { err: outcome.message });
    if ((await Promise.race([ended.then(() => true), delay(INTERVAL)])) === true) return false;
  }
}

/**
 * Reads its files again for each connection, so that renewed certificates need no restart.
 * Throws a UsageError for a file that cannot be read now.
 */
export function etcdTls(files: { [K in "caFile" | "certFile" | "keyFile"]?: string | undefined }): TlsClientOptions {
  const tls: TlsClientOptions = {};
  for (const name of ["ca", "cert", "key"] as const) {
    const path = files[`${name}File`];
    if (!path) continue;
    let pem: string | undefined;
    const get = (): string => {
      try {
        // A file that is being replaced may be empty or absent.
        pem = readFileSync(path, "utf8") || (pem ?? "");
      } catch (error) {
        if (pem === undefined)
          throw new UsageError(`invalid value ${JSON.stringify(path)} for flag --etcd-${name}file: ${(error as Error).message}`);
      }
      return pem;
    };
    get();
    Object.defineProperty(tls, name, { get, enumerable: true });
  }
  return tls;
}
