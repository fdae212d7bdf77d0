// Runs the store and Debian's etcd side by side, for differential tests.
import { expect } from "bun:test";
import { type Channel, connect } from "../../rpc/client.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { type RealEtcd, startEtcd } from "../../testing/etcd.ts";
import type { StoreOptions } from "../mod.ts";
import { TestServer } from "./served.ts";

/** Returns the random seeds for a test. Set KUBUN_STORE_SEEDS=7,8,9 to override the defaults. */
export const seedsOf = (...defaults: number[]): number[] =>
  process.env.KUBUN_STORE_SEEDS?.split(",").map(Number) ?? defaults;

/** These fields differ between clusters. */
const ignoredFields = new Set(["$typeName", "$unknown", "clusterId", "memberId", "raftTerm"]);

/** Normalizes a response for comparison. */
export function normalizeResponse(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
  if (Array.isArray(value)) return value.map(normalizeResponse);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => !ignoredFields.has(name));
  return Object.fromEntries(fields.map(([name, v]) => [name, normalizeResponse(v)]));
}

/** Returns a call's response, or its error as "Code: message". */
export async function outcome(call: Promise<unknown>): Promise<unknown> {
  try {
    return normalizeResponse(await call);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return `${Code[error.code]}: ${error.message}`;
  }
}

/** Makes a call to one of the stores: 0 is etcd, and 1 is kubun's. */
export type Call = (channel: Channel, side: 0 | 1) => Promise<unknown>;

export class StorePair implements AsyncDisposable {
  readonly etcd: RealEtcd;
  readonly ours: TestServer;
  readonly channels: readonly [Channel, Channel];

  private constructor(etcd: RealEtcd, ours: TestServer) {
    this.etcd = etcd;
    this.ours = ours;
    this.channels = [
      connect({ host: "127.0.0.1", port: Number(etcd.endpoint.split(":")[1]) }),
      ours.channel,
    ];
  }

  static async start(
    flags: readonly string[] = [],
    options: Partial<StoreOptions> = {},
  ): Promise<StorePair> {
    const [etcd, ours] = await Promise.all([
      startEtcd(["--bcrypt-cost", "4", ...flags]),
      TestServer.start(options),
    ]);
    return new StorePair(etcd, ours);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.channels[0].close();
    await Promise.all([this.etcd[Symbol.asyncDispose](), this.ours[Symbol.asyncDispose]()]);
  }

  runOnBoth<T>(run: (channel: Channel, side: 0 | 1) => Promise<T>): Promise<[T, T]> {
    return Promise.all([run(this.channels[0], 0), run(this.channels[1], 1)]);
  }

  /** Sends a request to both, asserts that the results are equal, and returns them. */
  async expectSameResult(what: string, call: Call): Promise<unknown> {
    const [theirs, ours] = await this.runOnBoth((channel, side) => outcome(call(channel, side)));
    expect([what, ours]).toEqual([what, theirs]);
    return ours;
  }
}
