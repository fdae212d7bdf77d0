import { expect, test } from "bun:test";
import { mkdtempDisposableSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Encoder } from "../../platform/cbor.ts";
import { keyBytes } from "../../store/mvcc/key.ts";
import { Mvcc } from "../../store/mvcc/mvcc.ts";
import { NO_LEASE, type Version } from "../../store/mvcc/types.ts";
import { readPages } from "./store-pages.ts";
import { serveStore, storeReaders } from "./store-socket.ts";

const VALUE_BYTES = 16 * 1024;

const valueAt = (index: number): Uint8Array<ArrayBuffer> => new Uint8Array(VALUE_BYTES).fill(index);

/** Reads a store of `count` keys through its socket, and counts the server's work. */
async function backUp(count: number) {
  const mvcc = new Mvcc();
  for (let i = 0; i < count; i++)
    mvcc.writePut(`/${String(i).padStart(5, "0")}`, valueAt(i), 0, VALUE_BYTES, NO_LEASE);
  let valueReads = 0;
  const counted = (version: Version): Version =>
    new Proxy(version, {
      get(target, name) {
        if (name === "value") valueReads++;
        return Reflect.get(target, name);
      },
    });
  await using parts = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-store-socket-"));
  parts.defer(() => rmSync(dir, { recursive: true }));
  const server = serveStore(dir, {
    async range(key, options) {
      const result = mvcc.range({ key, ...options });
      return { ...result, kvs: result.kvs.map(counted) };
    },
  });
  parts.defer(() => server.stop());
  const values: Uint8Array[] = [];
  // All encoders share a buffer, so another one's result shows which is in use.
  const others: Uint8Array[] = [];
  for await (const { objects } of readPages(storeReaders(dir)[0]!, "/")) {
    for (const { value } of objects) values.push(value);
    others.push(new Encoder().encode(keyBytes("other")));
  }
  return { values, valueReads, others };
}

test("a backup reads each value once", async () => {
  const { values, valueReads } = await backUp(200);
  expect(values.map((value) => new Uint8Array(value))).toEqual(
    Array.from({ length: 200 }, (_, i) => valueAt(i)),
  );
  expect(valueReads).toBe(200);
});

test("a backup's pages reuse the encoders' buffer, and overwrite no other result", async () => {
  const { others } = await backUp(2000);
  expect(others.length).toBeGreaterThan(30);
  expect(new Set(others.map(({ buffer }) => buffer)).size).toBeLessThanOrEqual(4);
  for (const other of others) expect(new Encoder().decode(other)).toEqual(keyBytes("other"));
});

test("a control plane that stops during a backup is named as the cause", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-store-socket-"));
  const server = serveStore(dir.path, { range: async (key) => new Mvcc().range({ key }) });
  const [reader] = storeReaders(dir.path);
  await server.stop();
  await expect(Array.fromAsync(readPages(reader!, "/"))).rejects.toThrow(
    "the control plane stopped answering, so no copy was made: try again",
  );
});
