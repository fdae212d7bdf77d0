// Fair queuing within a priority level
// (k8s.io/apiserver/pkg/util/flowcontrol/fairqueuing/queueset). The caller passes the time, so that
// tests can simulate it.

/** Milliseconds that a request is charged until its real duration is known. */
const ESTIMATED_DURATION = 3;

export interface Queuing {
  readonly queues: number;
  readonly lengthLimit: number;
}

export interface QueueRequest {
  /** The number of seats that the request occupies. */
  readonly seats: number;
  /** Called when a queued request is dispatched. */
  onDispatch?: () => void;
  /** The virtual time at which it was queued. */
  arrival?: number;
}

interface Queue {
  readonly waiting: QueueRequest[];
  executing: number;
  /** The seats of the queue's executing and waiting requests. */
  load: number;
  /**
   * The virtual start time of the next request. It is lower for queues that have had less service.
   */
  virtualStart: number;
}

interface Running {
  readonly queue: Queue | undefined;
  readonly since: number;
}

export type Outcome = "execute" | "wait" | "queue-full" | "concurrency-limit";

export class QueueSet {
  /** The concurrency limit, in seats. */
  limit: number;
  seatsInUse = 0;
  executing = 0;
  waiting = 0;
  waitingSeats = 0;
  #queuing: Queuing | undefined;
  readonly #queues: Queue[] = [];
  /** The non-empty queues. */
  readonly #active = new Set<Queue>();
  readonly #running = new Map<QueueRequest, Running>();
  #virtualTime = 0;
  #updatedAt = 0;

  /** @param queuing undefined if the level rejects instead of queuing */
  constructor(limit: number, queuing?: Queuing) {
    this.limit = limit;
    this.configure(queuing);
  }

  /**
   * Applies a queuing configuration. If the queue count shrinks, the extra queues get no new
   * requests but are still drained.
   */
  configure(queuing: Queuing | undefined): void {
    this.#queuing = queuing;
    while (this.#queues.length < (queuing?.queues ?? 0))
      this.#queues.push({ waiting: [], executing: 0, load: 0, virtualStart: 0 });
  }

  /** @param hand the indexes of the queues that shuffle sharding assigned to the request's flow */
  startRequest(request: QueueRequest, hand: readonly number[], now: number): Outcome {
    this.#advanceTime(now);
    if (!this.#queuing) {
      // As upstream, a level without seats or queues executes one request at a time.
      if (!this.#canAccommodate(request.seats) && (this.limit > 0 || this.executing > 0))
        return "concurrency-limit";
      this.#begin(request, undefined, now);
      return "execute";
    }
    const queue = this.#shortest(hand);
    if (queue.waiting.length >= this.#queuing.lengthLimit && this.seatsInUse >= this.limit)
      return "queue-full";
    if (!this.#active.has(queue)) {
      this.#active.add(queue);
      queue.virtualStart = this.#virtualTime;
    }
    queue.load += request.seats;
    request.arrival = this.#virtualTime;
    queue.waiting.push(request);
    this.waiting++;
    this.waitingSeats += request.seats;
    this.dispatch(now);
    return this.#running.has(request) ? "execute" : "wait";
  }

  /** Releases a request's seats, and dispatches waiting requests. */
  finish(request: QueueRequest, now: number): void {
    const running = this.#running.get(request);
    if (!running) return;
    this.#advanceTime(now);
    this.#running.delete(request);
    this.seatsInUse -= request.seats;
    this.executing--;
    const { queue, since } = running;
    if (queue) {
      queue.executing--;
      this.#releaseQueueSeats(queue, request);
      // Replace the estimate with the real duration.
      queue.virtualStart += (now - since - ESTIMATED_DURATION) * request.seats;
    }
    this.dispatch(now);
  }

  /** Cancels a waiting request. Returns false if it was already dispatched. */
  cancel(request: QueueRequest): boolean {
    for (const queue of this.#active) {
      const at = queue.waiting.indexOf(request);
      if (at < 0) continue;
      queue.waiting.splice(at, 1);
      this.#releaseQueueSeats(queue, request);
      this.waiting--;
      this.waitingSeats -= request.seats;
      return true;
    }
    return false;
  }

  /** Dispatches requests while seats are free. */
  dispatch(now: number): void {
    while (this.waiting > 0) {
      const queue = this.#nextQueueToDispatch();
      if (!this.#canAccommodate(queue.waiting[0]!.seats)) return;
      const request = queue.waiting.shift()!;
      this.waiting--;
      this.waitingSeats -= request.seats;
      this.#begin(request, queue, now);
      request.onDispatch?.();
    }
  }

  /** A request that needs more seats than the limit runs alone. */
  #canAccommodate(seats: number): boolean {
    return seats > this.limit
      ? this.seatsInUse === 0 && this.limit > 0
      : this.seatsInUse + seats <= this.limit;
  }

  #begin(request: QueueRequest, queue: Queue | undefined, now: number): void {
    this.#running.set(request, { queue, since: now });
    this.seatsInUse += request.seats;
    this.executing++;
    if (!queue) return;
    queue.executing++;
    queue.virtualStart += ESTIMATED_DURATION * request.seats;
  }

  #releaseQueueSeats(queue: Queue, { seats }: QueueRequest): void {
    queue.load -= seats;
    if (queue.load === 0) this.#active.delete(queue);
  }

  #shortest(hand: readonly number[]): Queue {
    let best = this.#queues[hand[0] ?? 0]!;
    for (const i of hand) if (this.#queues[i]!.load < best.load) best = this.#queues[i]!;
    return best;
  }

  /** The queue with the earliest virtual finish time. */
  #nextQueueToDispatch(): Queue {
    let best: Queue | undefined;
    const end = (q: Queue) => q.virtualStart + ESTIMATED_DURATION * q.waiting[0]!.seats;
    for (const q of this.#active) {
      if (q.waiting.length === 0) continue;
      // A queue cannot save up the share that it has left unused.
      q.virtualStart = Math.max(q.virtualStart, q.waiting[0]!.arrival!);
      if (!best || end(q) < end(best)) best = q;
    }
    return best!;
  }

  /** Virtual time advances at the rate at which each active queue is served. */
  #advanceTime(now: number): void {
    const active = this.#active.size;
    if (active)
      this.#virtualTime +=
        ((now - this.#updatedAt) * Math.min(this.seatsInUse + this.waitingSeats, this.limit)) /
        active;
    this.#updatedAt = now;
  }
}
