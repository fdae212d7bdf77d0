// Collects samples of kubun and a peer, and computes their ratios.
import { type Row, spread } from "./report.ts";

interface Line {
  unit: string;
  aim: string;
  higherIsBetter: boolean;
  ours: number[];
  peer: number[];
}

/** One sample of a metric. */
export type Figure = [
  value: number,
  metric: string,
  unit: string,
  aim: string,
  higherIsBetter?: boolean,
];

/** The samples of kubun or of a peer. */
export interface Samples {
  title: string;
  figures: Figure[];
}

/** The metrics of one comparison, in order of first appearance. */
export class Lines {
  readonly #lines = new Map<string, Line>();
  readonly #name: string;
  readonly #suffix: string;

  /** @param suffix appended to each metric's name */
  constructor(name: string, suffix = "") {
    this.#name = name;
    this.#suffix = suffix;
  }

  add(
    isOurs: boolean,
    value: number,
    metric: string,
    unit: string,
    aim: string,
    higherIsBetter = true,
  ): void {
    let line = this.#lines.get(metric);
    if (!line) {
      line = { unit, aim, higherIsBetter, ours: [], peer: [] };
      this.#lines.set(metric, line);
    }
    (isOurs ? line.ours : line.peer).push(value);
  }

  rows(peer: string | null): Row[] {
    return [...this.#lines].map(([metric, line]) => {
      const ours = spread(line.ours);
      const peerValue = line.peer.length > 0 ? spread(line.peer).median : null;
      const quotient =
        peerValue === null
          ? Number.NaN
          : line.higherIsBetter
            ? ours.median / peerValue
            : peerValue / ours.median;
      // 0 / 0 has no ratio.
      const ratio = Number.isNaN(quotient) ? null : quotient;
      const { unit, aim } = line;
      return {
        name: this.#name,
        metric: `${metric}${this.#suffix}`,
        unit,
        ours,
        peer: peerValue === null ? null : peer,
        peerValue,
        ratio,
        aim,
      };
    });
  }
}

/** Returns the rows for each peer in turn, or kubun's alone if there is no peer. */
export function rowsBesidePeers(name: string, own: Samples, peers: readonly Samples[]): Row[] {
  return (peers.length > 0 ? peers : [undefined]).flatMap((peer) => {
    const lines = new Lines(name);
    for (const figure of own.figures) lines.add(true, ...figure);
    for (const figure of peer?.figures ?? []) lines.add(false, ...figure);
    return lines.rows(peer?.title ?? null);
  });
}
