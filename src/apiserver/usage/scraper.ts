// Scrapes the resource metrics of nodes on demand.
import { setTimeout as delay } from "node:timers/promises";
import { advance, type History, type Points, timeUntilUsable } from "./history.ts";

/** Milliseconds for which a scrape is cached: the usual --metric-resolution of metrics-server. */
const RESOLUTION = 15_000;
/** Milliseconds after which a scrape is too old to compute a current rate from. */
const STALE = 60_000;
/** Milliseconds between the first two scrapes of a node. */
const INITIAL_WINDOW = 1000;

type Clock = { now(): number; delay(milliseconds: number): Promise<unknown> };

interface Node {
  readonly scrapedAt: number;
  /** When the cached result expires. */
  readonly until: number;
  readonly history?: History;
}

export class Scraper {
  readonly #read: (node: string) => Promise<Points | undefined>;
  readonly #clock: Clock;
  /** Least recently scraped first. */
  readonly #nodes = new Map<string, Node>();
  readonly #running = new Map<string, Promise<History | undefined>>();

  /** @param read scrapes a node's current counters; resolves with undefined if the kubelet does not respond */
  constructor(read: (node: string) => Promise<Points | undefined>, clock: Clock = { now: Date.now, delay }) {
    this.#read = read;
    this.#clock = clock;
  }

  /** A node's samples, or undefined if it does not respond. */
  of(node: string): Promise<History | undefined> {
    let running = this.#running.get(node);
    if (!running) {
      running = this.#refresh(node).finally(() => this.#running.delete(node));
      this.#running.set(node, running);
    }
    return running;
  }

  async #refresh(name: string): Promise<History | undefined> {
    this.#forget();
    const known = this.#nodes.get(name);
    if (known && this.#clock.now() < known.until) return known.history;
    let history = await this.#scrape(name, known?.history);
    if (history && !known?.history) {
      await this.#clock.delay(INITIAL_WINDOW);
      history = await this.#scrape(name, history);
    }
    const scrapedAt = this.#clock.now();
    this.#nodes.delete(name);
    this.#nodes.set(name, { scrapedAt, until: scrapedAt + Math.min(RESOLUTION, history ? timeUntilUsable(history) : RESOLUTION), history });
    return history;
  }

  #forget(): void {
    for (const [name, { scrapedAt }] of this.#nodes) {
      if (this.#clock.now() - scrapedAt <= STALE) return;
      this.#nodes.delete(name);
    }
  }

  async #scrape(name: string, known: History | undefined): Promise<History | undefined> {
    const points = await this.#read(name);
    return points && advance(known, points);
  }
}
