// Lets `kubun backup` read the store of a running control plane, which may have no address of its
// own.
import { chmodSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type RangeResult, type StoreClient, StoreError } from "../../client/etcd/store-client.ts";
import type { Component } from "../../platform/component.ts";
import { directFetch } from "../../platform/http/direct-fetch.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { unlistedComponent } from "./status-socket.ts";

export type StoreReader = Pick<StoreClient, "range">;

/** The timeout of one range request, in milliseconds. */
const TIMEOUT = 60_000;

const socketIn = (runDir: string): string => join(runDir, "store.sock");

async function codec(): Promise<{
  encode(value: unknown): Uint8Array<ArrayBuffer>;
  decode(bytes: Uint8Array): unknown;
}> {
  const { Encoder, encodeToCopy } = await import("../../platform/cbor.ts");
  const encoder = new Encoder({ useRecords: false, tagUint8Array: false });
  return {
    encode: (value) => encodeToCopy(encoder, value),
    decode: (bytes) => encoder.decode(bytes),
  };
}

async function handleRange(store: StoreReader, request: Request): Promise<Response> {
  const cbor = await codec();
  try {
    const [key, options] = cbor.decode(await request.bytes()) as Parameters<StoreReader["range"]>;
    const { kvs, ...page } = await store.range(key, options);
    const { firstPage } = await import("./store-pages.ts");
    const plain = firstPage(kvs);
    const more = page.more || plain.length < kvs.length;
    return new Response(cbor.encode({ ...page, more, kvs: plain }));
  } catch (error) {
    return Response.json(
      {
        reason: error instanceof StoreError ? error.reason : "invalid",
        message: (error as Error).message,
      },
      { status: 500 },
    );
  }
}

/** Starts serving reads, to this process's user only. It has no row in `status`. */
export function serveStore(runDir: string, store: StoreReader): Component {
  const unix = socketIn(runDir);
  rmSync(unix, { force: true });
  const server = serveHttp({ unix }, (request) => handleRange(store, request));
  chmodSync(unix, 0o600);
  return unlistedComponent("store socket", async () => {
    void server.stop();
    rmSync(unix, { force: true });
  });
}

function failUnanswered(cause: Error): never {
  throw new Error(
    `the control plane stopped answering, so no copy was made: try again (${cause.message})`,
    { cause },
  );
}

function readerAt(unix: string): StoreReader {
  return {
    async range(key, options) {
      const cbor = await codec();
      const body = cbor.encode([key, options]);
      const request = { unix, method: "POST", body, signal: AbortSignal.timeout(TIMEOUT) };
      const response = await directFetch("http://kubun/range", request).catch(failUnanswered);
      if (response.ok)
        return cbor.decode(await response.bytes().catch(failUnanswered)) as RangeResult;
      const { reason, message } = (await response.json()) as StoreError;
      throw new StoreError(reason, message);
    },
  };
}

/**
 * Returns a reader for each of the cluster's control planes on this machine that runs or was
 * killed.
 */
export function storeReaders(runDir: string): StoreReader[] {
  const dirs = [
    runDir,
    ...tryReadDir(runDir).flatMap((name) => (/^c\d+$/.test(name) ? join(runDir, name) : [])),
  ];
  return dirs
    .map(socketIn)
    .filter((socket) => existsSync(socket))
    .map(readerAt);
}
