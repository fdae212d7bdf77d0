// Scrapes the resource metrics of nodes on demand.

import { sleep } from "../../platform/time/timers.ts";
import {
  addEarlyScrape,
  addScrape,
  type MetricsBatch,
  type ScrapeHistory,
  timeUntilUsable,
} from "./history.ts";

/** Milliseconds for which a scrape is cached: the usual --metric-resolution of metrics-server. */
const RESOLUTION = 15_000;
/** Milliseconds after which a scrape is too old to compute a current rate from. */
const MAX_SCRAPE_AGE = 60_000;
/** Milliseconds between the first two scrapes of a node. */
const INITIAL_WINDOW = 1000;

type Clock = { now(): number; delay(milliseconds: number): Promise<unknown> };

interface CachedScrape {
  /** The time of the last regular scrape. */
  readonly scrapedAt: number;
  /** When the cached result expires. */
  readonly expiresAt: number;
  readonly history?: ScrapeHistory;
}

export class Scraper {
  readonly #read: (node: string) => Promise<MetricsBatch | undefined>;
  readonly #clock: Clock;
  /** Least recently scraped first. */
  readonly #nodes = new Map<string, CachedScrape>();
  readonly #running = new Map<string, Promise<ScrapeHistory | undefined>>();

  /**
   * @param read scrapes a node's current counters; resolves with undefined if the kubelet does not
   *   respond
   */
  constructor(
    read: (node: string) => Promise<MetricsBatch | undefined>,
    clock: Clock = { now: Date.now, delay: sleep },
  ) {
    this.#read = read;
    this.#clock = clock;
  }

  /** A node's samples, or undefined if it does not respond. */
  historyOf(node: string): Promise<ScrapeHistory | undefined> {
    return this.#running.getOrInsertComputed(node, () =>
      this.#refresh(node).finally(() => this.#running.delete(node)),
    );
  }

  async #refresh(name: string): Promise<ScrapeHistory | undefined> {
    this.#evictStale();
    const known = this.#nodes.get(name);
    if (known && this.#clock.now() < known.expiresAt) return known.history;
    if (known?.history && this.#clock.now() < known.scrapedAt + RESOLUTION)
      return this.#scrapeEarly(name, known.scrapedAt, known.history);
    let history = await this.#scrape(name, known?.history);
    if (history && !known?.history) {
      await this.#clock.delay(INITIAL_WINDOW);
      history = await this.#scrape(name, history);
    }
    const scrapedAt = this.#clock.now();
    this.#nodes.delete(name);
    this.#nodes.set(name, {
      scrapedAt,
      expiresAt: scrapedAt + Math.min(RESOLUTION, history ? timeUntilUsable(history) : RESOLUTION),
      history,
    });
    return history;
  }

  /** Adds the containers that have become old enough, and leaves the regular scrapes their times. */
  async #scrapeEarly(
    name: string,
    scrapedAt: number,
    known: ScrapeHistory,
  ): Promise<ScrapeHistory> {
    const points = await this.#read(name);
    const history = points ? addEarlyScrape(known, points) : known;
    const usableAt = this.#clock.now() + (points ? timeUntilUsable(history) : RESOLUTION);
    const expiresAt = Math.min(scrapedAt + RESOLUTION, usableAt);
    this.#nodes.set(name, { scrapedAt, expiresAt, history });
    return history;
  }

  #evictStale(): void {
    for (const [name, { scrapedAt }] of this.#nodes) {
      if (this.#clock.now() - scrapedAt <= MAX_SCRAPE_AGE) return;
      this.#nodes.delete(name);
    }
  }

  async #scrape(
    name: string,
    known: ScrapeHistory | undefined,
  ): Promise<ScrapeHistory | undefined> {
    const points = await this.#read(name);
    return points && addScrape(known, points);
  }
}
