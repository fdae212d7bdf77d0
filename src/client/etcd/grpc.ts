// A StoreClient over etcd's gRPC API, for kubun's etcd or upstream's from 3.4 on.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type Channel, callWithDecoder, createClient } from "../../rpc/client.ts";
import {
  Cluster,
  KV,
  Lease,
  type LeaseKeepAliveRequestSchema,
  Maintenance,
  RangeRequestSchema,
  RangeResponseSchema,
  TxnRequestSchema,
  TxnResponseSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { create, fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import type { Client, TlsClientOptions } from "../../rpc/model/types.ts";
import { storeError } from "./errors.ts";
import { Endpoints, RequestQueue, requireLeader } from "./grpc-endpoints.ts";
import type { StoreUser } from "./grpc-login.ts";
import { compareMessage, opResult, rangeRequest, rangeResult, requestOp } from "./grpc-messages.ts";
import { WatchMux } from "./grpc-watch.ts";
import { decodeRange, decodeTxn, encodeRange, encodeTxn } from "./grpc-wire.ts";
import {
  type Compare,
  type Op,
  type RangeOptions,
  type RangeResult,
  type StoreClient,
  StoreError,
  type StoreMember,
  type StoreSpace,
  type TxnResult,
  type Watch,
  type WatchHandler,
  type WatchOptions,
} from "./store-client.ts";

/** The timeout of a Status request to one member, in milliseconds. */
const STATUS_TIMEOUT = 2000;
/** Milliseconds after which the quota is read again, as a member may restart with another. */
const QUOTA_MAX_AGE = 60_000;

export interface EtcdClientOptions {
  /** Each endpoint is host:port, or a URL with the scheme http, https or unix. */
  endpoints: readonly string[];
  /** For https endpoints. */
  tls?: TlsClientOptions;
  /** For an etcd with password authentication. */
  user?: StoreUser;
  /** Milliseconds until an attempt to connect fails. Default 2 000. */
  connectTimeout?: number;
  /** Milliseconds until a request fails. Default 10 000. */
  requestTimeout?: number;
  /** For a component, which keeps retrying. A command prints its last error instead. */
  logsFailures?: boolean;
}

export class EtcdClient implements StoreClient {
  readonly isRemote = true;
  readonly #endpoints: Endpoints;
  readonly #timeout: number;
  readonly #watches: WatchMux;
  readonly #keepAlives: KeepAlives;
  readonly #options: EtcdClientOptions;
  #quota: { readAt: number; bytes: number | undefined } | undefined;

  /** Throws StoreError "invalid" for a malformed endpoint. Connects on first use. */
  constructor(options: EtcdClientOptions) {
    this.#options = options;
    this.#endpoints = new Endpoints(
      options.endpoints,
      options.tls,
      options.connectTimeout ?? 2000,
      options.user,
      options.logsFailures,
    );
    this.#timeout = options.requestTimeout ?? 10_000;
    this.#watches = new WatchMux(this.#endpoints);
    this.#keepAlives = new KeepAlives(this.#endpoints);
  }

  async range(key: Uint8Array, options: RangeOptions = {}): Promise<RangeResult> {
    const request =
      encodeRange(key, options) ??
      toBinary(RangeRequestSchema, create(RangeRequestSchema, rangeRequest(key, options)));
    return this.#call(true, (channel, timeout) =>
      callWithDecoder(channel, KV.method.range, request, { timeout }, rangeResponse),
    );
  }

  async txn(compare: Compare[], success: Op[], failure: Op[] = []): Promise<TxnResult> {
    const isReadOnly =
      success.every((op) => op.type === "range") && failure.every((op) => op.type === "range");
    const request =
      encodeTxn(compare, success, failure) ??
      toBinary(
        TxnRequestSchema,
        create(TxnRequestSchema, {
          compare: compare.map(compareMessage),
          success: success.map(requestOp),
          failure: failure.map(requestOp),
        }),
      );
    return this.#call(isReadOnly, (channel, timeout) =>
      callWithDecoder(channel, KV.method.txn, request, { timeout }, txnResult),
    );
  }

  watch(key: Uint8Array, options: WatchOptions, handler: WatchHandler): Watch {
    return this.#watches.watch(key, options, handler);
  }

  async leaseGrant(ttl: number, id?: bigint): Promise<{ id: bigint; ttl: number }> {
    // A retry is safe if etcd chooses the ID, because a duplicate lease simply expires.
    const r = await this.#lease(!id, (lease, o) =>
      lease.leaseGrant({ TTL: BigInt(ttl), ID: id ?? 0n }, o),
    );
    return { id: r.ID, ttl: Number(r.TTL) };
  }

  async leaseKeepAlive(id: bigint): Promise<{ ttl: number }> {
    const ttl = await this.#keepAlives.keepAlive(id, this.#timeout);
    if (ttl <= 0) throw new StoreError("lease-not-found", "etcdserver: requested lease not found");
    return { ttl };
  }

  async leaseRevoke(id: bigint): Promise<void> {
    await this.#lease(false, (lease, o) => lease.leaseRevoke({ ID: id }, o));
  }

  async compact(revision: number, options: { physical?: boolean } = {}): Promise<void> {
    const request = { revision: BigInt(revision), physical: options.physical };
    await this.#call(false, (channel, timeout) =>
      createClient(KV, channel).compact(request, { timeout }),
    );
  }

  async status(): Promise<{ revision: number; dbSize: number; version: string; errors: string[] }> {
    const r = await this.#call(true, (channel, timeout) =>
      createClient(Maintenance, channel).status({}, { timeout }),
    );
    return {
      revision: revisionOf(r),
      dbSize: Number(r.dbSize),
      version: r.version,
      errors: r.errors,
    };
  }

  async space(): Promise<StoreSpace> {
    const { dbSizeInUse, dbSizeQuota } = await this.#call(true, (channel, timeout) =>
      createClient(Maintenance, channel).status({}, { timeout }),
    );
    const quota = dbSizeQuota > 0n ? Number(dbSizeQuota) : await this.#quotaFromMetrics();
    return { used: Number(dbSizeInUse), quota };
  }

  async #quotaFromMetrics(): Promise<number | undefined> {
    const now = performance.now();
    if (!this.#quota || now - this.#quota.readAt > QUOTA_MAX_AGE) {
      const { quotaFromMetrics } = await import("./quota.ts");
      const { endpoints, tls } = this.#options;
      const bytes = (await quotaFromMetrics(endpoints, tls)) ?? this.#quota?.bytes;
      this.#quota = { readAt: now, bytes };
    }
    return this.#quota.bytes;
  }

  async clusterId(): Promise<bigint> {
    const { header } = await this.#call(true, (channel, timeout) =>
      createClient(Maintenance, channel).status({}, { timeout }),
    );
    return header?.clusterId ?? 0n;
  }

  /** Queries each member directly, like `etcdctl endpoint status --cluster`. */
  async members(): Promise<StoreMember[]> {
    const { members } = await this.#call(true, (channel, timeout) =>
      createClient(Cluster, channel).memberList({}, { timeout }),
    );
    const responses = await Promise.all(
      members.map(({ clientURLs }) => this.#statusAt(clientURLs[0])),
    );
    const leader = responses.find(({ leader: id }) => id)?.leader;
    return members.map(({ ID, name, clientURLs: urls, isLearner }, i) => {
      const { latency, problem, error } = responses[i]!;
      const role = ID === leader ? "leader" : isLearner ? "learner" : "follower";
      return {
        id: ID.toString(16),
        name,
        role,
        urls,
        ...(problem === undefined ? { latency } : { problem }),
        ...(error && { error }),
      };
    });
  }

  async #statusAt(
    url: string | undefined,
  ): Promise<{ leader?: bigint; latency?: number; problem?: string; error?: string | undefined }> {
    if (url === undefined) return { problem: "has not started" };
    using channel = this.#endpoints.openChannel(url);
    const { status } = createClient(Maintenance, channel);
    try {
      // The first call includes connecting, so only the second is timed.
      await status({}, { timeout: STATUS_TIMEOUT });
      const start = performance.now();
      const { leader, errors } = await status({}, { timeout: STATUS_TIMEOUT });
      return { leader, latency: performance.now() - start, error: errors[0] };
    } catch (error) {
      return { problem: (error as Error).message };
    }
  }

  async close(): Promise<void> {
    this.#watches.close();
    this.#keepAlives.close();
    this.#endpoints.close();
  }

  #lease<T>(
    idempotent: boolean,
    call: (lease: Client<typeof Lease>, options: { timeout: number }) => Promise<T>,
  ): Promise<T> {
    return this.#call(idempotent, (channel, timeout) =>
      call(createClient(Lease, channel), { timeout }),
    );
  }

  async #call<T>(
    idempotent: boolean,
    call: (channel: Channel, timeout: number) => Promise<T>,
  ): Promise<T> {
    try {
      return await this.#endpoints.call(idempotent, this.#timeout, call);
    } catch (error) {
      throw storeError(error);
    }
  }
}

function rangeResponse(bytes: Uint8Array): RangeResult {
  const decoded = decodeRange(bytes);
  if (decoded) return decoded;
  const r = fromBinary(RangeResponseSchema, bytes);
  return rangeResult(r, revisionOf(r));
}

function txnResult(bytes: Uint8Array): TxnResult {
  const decoded = decodeTxn(bytes);
  if (decoded) return decoded;
  const r = fromBinary(TxnResponseSchema, bytes);
  const revision = revisionOf(r);
  return {
    revision,
    succeeded: r.succeeded,
    results: r.responses.map((op) => opResult(op, revision)),
  };
}

const revisionOf = (r: { header?: { revision: bigint } }) => Number(r.header?.revision ?? 0n);

type KeepAliveRequest = MessageInitShape<typeof LeaseKeepAliveRequestSchema>;

interface PendingKeepAlive {
  resolve(ttl: number): void;
  reject(error: Error): void;
}

/** Multiplexes lease keep-alives on one stream. */
class KeepAlives {
  readonly #endpoints: Endpoints;
  #requests: RequestQueue<KeepAliveRequest> | undefined;
  #waiting = new Map<bigint, PendingKeepAlive[]>();

  constructor(endpoints: Endpoints) {
    this.#endpoints = endpoints;
  }

  /** Resolves with the TTL, 0 if there is no such lease. */
  keepAlive(id: bigint, timeout: number): Promise<number> {
    const requests = this.#requests ?? this.#open();
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    const timer = setTimeout(
      () => reject(new StoreError("timeout", "etcd did not respond to a keep-alive in time")),
      timeout,
    );
    this.#waiting.getOrInsert(id, []).push({ resolve, reject });
    requests.push({ ID: id });
    return promise.finally(() => clearTimeout(timer));
  }

  close(): void {
    this.#requests?.end();
  }

  #open(): RequestQueue<KeepAliveRequest> {
    const requests = new RequestQueue<KeepAliveRequest>();
    const waiting = new Map<bigint, PendingKeepAlive[]>();
    this.#requests = requests;
    this.#waiting = waiting;
    this.#read(requests, waiting).then(
      () =>
        this.#failStream(
          requests,
          waiting,
          new StoreError("unavailable", "etcd closed the keep-alive stream"),
        ),
      (error) => this.#failStream(requests, waiting, storeError(error)),
    );
    return requests;
  }

  async #read(
    requests: RequestQueue<KeepAliveRequest>,
    waiting: Map<bigint, PendingKeepAlive[]>,
  ): Promise<void> {
    const { channel } = this.#endpoints;
    try {
      for await (const { ID, TTL } of createClient(Lease, channel).leaseKeepAlive(requests, {
        headers: requireLeader,
      })) {
        const list = waiting.get(ID);
        list?.shift()?.resolve(Number(TTL));
        if (list?.length === 0) waiting.delete(ID);
      }
    } catch (error) {
      this.#endpoints.failOver(channel);
      throw error;
    }
  }

  #failStream(
    requests: RequestQueue<KeepAliveRequest>,
    waiting: Map<bigint, PendingKeepAlive[]>,
    error: Error,
  ): void {
    requests.end();
    if (this.#requests === requests) this.#requests = undefined;
    for (const list of waiting.values()) for (const w of list) w.reject(error);
  }
}
