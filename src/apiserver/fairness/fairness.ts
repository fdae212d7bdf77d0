// API Priority and Fairness: executes, queues or rejects each request
// (k8s.io/apiserver/pkg/util/flowcontrol).
import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import { tooManyRequests } from "../../api/status.ts";
import type { Attributes } from "../model/request.ts";
import { allocate } from "./allocation.ts";
import { danglingCondition, defaultLevels, defaultSchemas } from "./defaults.ts";
import { SeatDemand } from "./demand.ts";
import type { PriorityLevelState } from "./level.ts";
import { matchesFlowSchema } from "./match.ts";
import { FairnessMetrics, type FlowLabels, flowLabels } from "./metrics.ts";
import { type QueueRequest, QueueSet } from "./queues.ts";
import { RetryAfter } from "./retry-after.ts";
import { deal, flowHash } from "./shuffle-sharding.ts";
import { StatusLimiter } from "./status-limiter.ts";

/** Milliseconds between adjustments of seat borrowing. */
const BORROWING_PERIOD = 10_000;
/** Milliseconds, however long the request timeout is. */
const MAX_QUEUE_WAIT = 60_000;
/** The largest fraction of a level's seats that one request can take. */
const MAX_SEAT_FRACTION = 0.15;
/** Shuffle sharding results that are cached per FlowSchema. */
const MAX_CACHED_HANDS = 10_000;

export interface FairnessSource {
  levels(): Iterable<flowcontrol.PriorityLevelConfiguration>;
  schemas(): Iterable<flowcontrol.FlowSchema>;
  /** Changes whenever a level or schema does. */
  generation(): number;
  /** Updates a FlowSchema's status condition, unless the FlowSchema has changed. */
  setCondition(schema: flowcontrol.FlowSchema, condition: flowcontrol.FlowSchemaCondition): void;
}

export interface FairnessOptions {
  /** The server's total concurrency limit, in seats. */
  readonly seats: number;
  /** Milliseconds that a request may wait. */
  readonly maxQueueWait: number;
  readonly now?: () => number;
}

/** A FlowSchema with its priority level. */
export interface Flow {
  readonly schema: flowcontrol.FlowSchema;
  readonly level: PriorityLevelState;
  /**
   * The response headers that identify the FlowSchema and the priority level, as names and values.
   */
  readonly headers: readonly string[];
  readonly labels: FlowLabels;
  /** Queue indexes by flow distinguisher. */
  readonly hands: Map<string, readonly number[]>;
}

/** The client of a request that may have to wait. */
export interface Waiter {
  /** Milliseconds, if the client has asked for a timeout. */
  readonly timeout: number | undefined;
  /** Aborts when the client disconnects. Called only if the request is queued. */
  signal(): AbortSignal;
}

export type ReleaseSeats = () => void;

const sharesConfigOf = ({ spec }: flowcontrol.PriorityLevelConfiguration) =>
  spec.limited ?? spec.exempt ?? {};

export class FlowController {
  readonly metrics = new FairnessMetrics();
  readonly #source: FairnessSource;
  readonly #options: FairnessOptions;
  readonly #now: () => number;
  readonly #levels = new Map<string, PriorityLevelState>();
  #flows: readonly Flow[] = [];
  #generation: number | undefined;
  #lastAdjustment = 0;
  #adjustmentTimer: ReturnType<typeof setTimeout> | undefined;
  readonly #statusLimiter = new StatusLimiter();
  #statusTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(source: FairnessSource, options: FairnessOptions) {
    this.#source = source;
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
  }

  get levels(): Iterable<PriorityLevelState> {
    return this.#levels.values();
  }

  /** Finds the FlowSchema that matches a request. */
  classify(attributes: Attributes): Flow {
    if (this.#generation !== this.#source.generation()) this.#configure();
    return (
      this.#flows.find(({ schema }) => matchesFlowSchema(schema, attributes)) ??
      this.#flows.find(({ schema }) => schema.metadata.name === "catch-all")!
    );
  }

  /**
   * Acquires seats, synchronously if they are free. Throws or rejects with 429.
   * @param seats the work estimate
   * @param additionalLatency milliseconds for which the seats stay occupied after the request
   */
  acquire(
    flow: Flow,
    attributes: Attributes,
    seats = 1,
    additionalLatency = 0,
    waiter?: Waiter,
  ): ReleaseSeats | Promise<ReleaseSeats> {
    const { level, labels } = flow;
    const now = this.#now();
    if (now - this.#lastAdjustment >= BORROWING_PERIOD) this.#adjustBorrowing(now);
    const { limited } = level.config.spec;
    const maxSeats = Math.max(
      1,
      Math.min(
        Math.ceil(level.nominalSeats * MAX_SEAT_FRACTION),
        Math.floor(level.nominalSeats / (limited?.limitResponse?.queuing?.handSize ?? 1)),
      ),
    );
    const request: QueueRequest = { seats: Math.min(seats, maxSeats) };
    const outcome = level.queues.startRequest(request, this.#shuffleShard(flow, attributes), now);
    this.#recordDemand(level, now);
    this.metrics.addQueued(labels, request.seats, outcome === "wait" ? 1 : 0);
    const isWatch = attributes.verb === "watch";
    if (outcome === "execute") {
      this.metrics.observeWait(labels, 0, true);
      return this.#occupySeats(level, request, labels, now, additionalLatency, isWatch);
    }
    if (outcome !== "wait") throw this.#rejectRequest(flow, outcome);
    return new Promise((resolve, reject) => {
      const signal = waiter?.signal();
      const stopWaiting = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", leave);
      };
      const leave = (): void => {
        stopWaiting();
        if (!level.queues.cancel(request)) return;
        // The request may have kept narrower ones from the free seats.
        level.queues.dispatch(this.#now());
        this.#recordDemand(level, this.#now());
        this.metrics.addQueued(labels, request.seats, -1);
        this.metrics.observeWait(labels, (this.#now() - now) / 1000, false);
        reject(this.#rejectRequest(flow, "time-out"));
      };
      // The rest of the client's time is for the request itself.
      const share = (waiter?.timeout ?? Number.POSITIVE_INFINITY) / 4;
      const timer = setTimeout(leave, Math.min(this.#options.maxQueueWait, share, MAX_QUEUE_WAIT));
      signal?.addEventListener("abort", leave);
      this.#scheduleAdjustment(now);
      request.onDispatch = () => {
        stopWaiting();
        const started = this.#now();
        this.metrics.addQueued(labels, request.seats, -1);
        this.metrics.observeWait(labels, (started - now) / 1000, true);
        resolve(this.#occupySeats(level, request, labels, started, additionalLatency, isWatch));
      };
    });
  }

  /** A level that has lent its seats must get them back even if no further request arrives. */
  #scheduleAdjustment(now: number): void {
    const adjust = (): void => {
      this.#adjustmentTimer = undefined;
      const then = this.#now();
      if (then - this.#lastAdjustment >= BORROWING_PERIOD) this.#adjustBorrowing(then);
      if (this.#levels.values().some(({ queues }) => queues.waiting > 0))
        this.#scheduleAdjustment(then);
    };
    this.#adjustmentTimer ??= setTimeout(adjust, this.#lastAdjustment + BORROWING_PERIOD - now);
    this.#adjustmentTimer.unref?.();
  }

  #rejectRequest({ labels, level }: Flow, reason: string): Error {
    this.metrics.recordRejection(labels, reason);
    const seconds = level.retryAfter.reject(this.#now());
    return tooManyRequests("Too many requests, please try again later.", seconds);
  }

  #occupySeats(
    level: PriorityLevelState,
    request: QueueRequest,
    labels: FlowLabels,
    since: number,
    additionalLatency: number,
    isWatch: boolean,
  ): ReleaseSeats {
    this.metrics.addExecuting(labels, request.seats, 1);
    let isReleased = false;
    const free = () => {
      const now = this.#now();
      this.metrics.addExecuting(labels, request.seats, -1);
      level.queues.finish(request, now);
      this.#recordDemand(level, now);
    };
    return () => {
      if (isReleased) return;
      isReleased = true;
      if (additionalLatency > 0) setTimeout(free, additionalLatency);
      else free();
      this.metrics.observeExecution(labels, (this.#now() - since) / 1000, isWatch);
    };
  }

  #recordDemand({ demand, queues }: PriorityLevelState, now: number): void {
    demand.set(queues.seatsInUse + queues.waitingSeats, now);
  }

  #shuffleShard({ schema, level, hands }: Flow, { user, resource }: Attributes): readonly number[] {
    const queuing = level.config.spec.limited?.limitResponse?.queuing;
    if (!queuing) return [];
    const method = schema.spec.distinguisherMethod?.type;
    const distinguisher =
      method === "ByUser" ? user.name : method === "ByNamespace" ? (resource?.namespace ?? "") : "";
    let hand = hands.get(distinguisher);
    if (!hand) {
      hand = deal(
        flowHash(schema.metadata.name!, distinguisher),
        queuing.queues!,
        queuing.handSize!,
      );
      if (hands.size >= MAX_CACHED_HANDS) hands.clear();
      hands.set(distinguisher, hand);
    }
    return hand;
  }

  #configure(): void {
    this.#generation = this.#source.generation();
    const stored = new Map([...this.#source.levels()].map((l) => [l.metadata.name!, l]));
    for (const mandatory of defaultLevels.slice(0, 2))
      if (!stored.has(mandatory.metadata.name!)) stored.set(mandatory.metadata.name!, mandatory);
    for (const name of this.#levels.keys()) if (!stored.has(name)) this.#levels.delete(name);
    const shares = [...stored.values()].reduce(
      (sum, l) => sum + (sharesConfigOf(l).nominalConcurrencyShares ?? 0),
      0,
    );
    for (const [name, config] of stored) this.#configureLevel(name, config, shares);
    const all = [...this.#source.schemas()];
    for (const schema of all)
      this.#updateCondition(schema, stored.has(schema.spec.priorityLevelConfiguration.name));
    const schemas = all.filter((s) => stored.has(s.spec.priorityLevelConfiguration.name));
    for (const mandatory of [defaultSchemas[0]!, defaultSchemas.at(-1)!])
      if (!schemas.some((s) => s.metadata.name === mandatory.metadata.name))
        schemas.push(mandatory);
    schemas.sort(
      (a, b) =>
        a.spec.matchingPrecedence! - b.spec.matchingPrecedence! ||
        (a.metadata.name! < b.metadata.name! ? -1 : 1),
    );
    this.#flows = schemas.map((schema) => {
      const level = this.#levels.get(schema.spec.priorityLevelConfiguration.name)!;
      const uids = [schema.metadata.uid ?? "", level.config.metadata.uid ?? ""] as const;
      return {
        schema,
        level,
        headers: [
          "x-kubernetes-pf-flowschema-uid",
          uids[0],
          "x-kubernetes-pf-prioritylevel-uid",
          uids[1],
        ],
        labels: flowLabels(level.name, schema.metadata.name!),
        hands: new Map(),
      };
    });
    this.#adjustBorrowing(this.#now());
  }

  #updateCondition(schema: flowcontrol.FlowSchema, hasLevel: boolean): void {
    const wanted = danglingCondition(schema.spec.priorityLevelConfiguration.name, hasLevel);
    const existing = schema.status?.conditions?.find((c) => c.type === wanted.type);
    const fields = ["status", "reason", "message"] as const;
    if (fields.every((field) => existing?.[field] === wanted[field])) return;
    const delay = this.#statusLimiter.take(schema, this.#now());
    if (delay === 0) return this.#source.setCondition(schema, wanted);
    this.#statusTimer ??= setTimeout(() => {
      this.#statusTimer = undefined;
      // The next request updates the conditions.
      this.#generation = undefined;
    }, delay);
    this.#statusTimer.unref?.();
  }

  #configureLevel(
    name: string,
    config: flowcontrol.PriorityLevelConfiguration,
    shares: number,
  ): void {
    const { nominalConcurrencyShares = 0, lendablePercent = 0 } = sharesConfigOf(config);
    const nominalSeats = shares
      ? Math.ceil((this.#options.seats * nominalConcurrencyShares) / shares)
      : 0;
    const lendable = Math.round((nominalSeats * lendablePercent) / 100);
    const borrowing = config.spec.limited?.borrowingLimitPercent;
    const upperBound =
      nominalSeats +
      (borrowing === undefined
        ? this.#options.seats
        : Math.round((nominalSeats * borrowing) / 100));
    const { queues, queueLengthLimit = 0 } = config.spec.limited?.limitResponse?.queuing ?? {};
    const queuing = queues ? { queues, lengthLimit: queueLengthLimit } : undefined;
    const existingLevel = this.#levels.get(name);
    if (existingLevel) {
      existingLevel.queues.configure(queuing);
      Object.assign(existingLevel, {
        config,
        nominalSeats,
        lowerBound: nominalSeats - lendable,
        upperBound,
      });
      return;
    }
    const queueSet = new QueueSet(
      config.spec.type === "Exempt"
        ? Number.POSITIVE_INFINITY
        : nominalSeats - Math.trunc(lendable / 2),
      queuing,
    );
    this.#levels.set(name, {
      name,
      config,
      queues: queueSet,
      demand: new SeatDemand(),
      retryAfter: new RetryAfter(),
      nominalSeats,
      lowerBound: nominalSeats - lendable,
      upperBound,
    });
  }

  /** Lends unused seats to levels with higher demand. */
  #adjustBorrowing(now: number): void {
    this.#lastAdjustment = now;
    const all = [...this.#levels.values()];
    const nominal = all.reduce((sum, l) => sum + l.nominalSeats, 0);
    let availableSeats = nominal;
    const limited: { level: PriorityLevelState; lowerBound: number; target: number }[] = [];
    for (const level of all) {
      const { highWatermark, smoothed } = level.demand.endPeriod(now);
      if (level.config.spec.type === "Exempt")
        availableSeats -= Math.max(level.lowerBound, highWatermark);
      else {
        const lowerBound = Math.max(level.lowerBound, Math.min(level.nominalSeats, highWatermark));
        limited.push({ level, lowerBound, target: Math.max(lowerBound, smoothed) });
      }
    }
    const sum = (of: (l: (typeof limited)[number]) => number) =>
      limited.reduce((total, l) => total + of(l), 0);
    const [configuredMinimum, demandedMinimum] = [
      sum((l) => l.level.lowerBound),
      sum((l) => l.lowerBound),
    ];
    // Exempt levels are served first, and may leave less than the other levels' minimums.
    const demandFraction =
      availableSeats <= configuredMinimum
        ? 0
        : availableSeats <= demandedMinimum
          ? (availableSeats - configuredMinimum) / (demandedMinimum - configuredMinimum)
          : undefined;
    const allocation =
      demandFraction === undefined
        ? allocate(
            nominal,
            limited.map(({ lowerBound, target, level }) => ({
              lowerBound,
              target,
              upperBound: level.upperBound,
            })),
          )
        : undefined;
    this.metrics.fairFraction = allocation?.fairFraction ?? 0;
    limited.forEach(({ level, lowerBound }, i) => {
      level.queues.limit = Math.round(
        allocation
          ? allocation.seats[i]!
          : level.lowerBound + (lowerBound - level.lowerBound) * demandFraction!,
      );
      level.queues.dispatch(now);
    });
  }
}
