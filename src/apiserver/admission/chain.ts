// Calls the plugins of the mutating or the validating admission phase in order, and records their
// latency metrics.
import {
  type AdmissionMetrics,
  type Observer,
  type Phase,
  secondsSince,
} from "../model/admission-metrics.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionPlugin } from "./model/admission.ts";

export class Chain {
  readonly #plugins: readonly { call: NonNullable<AdmissionPlugin[Phase]>; observe: Observer }[];
  readonly #observe: Observer;

  constructor(
    phase: Phase,
    plugins: readonly (readonly [name: string, AdmissionPlugin])[],
    metrics: AdmissionMetrics,
  ) {
    this.#plugins = plugins
      .filter(([, plugin]) => plugin[phase])
      .map(([name, plugin]) => ({
        call: plugin[phase]!.bind(plugin),
        observe: metrics.observer(phase, name),
      }));
    this.#observe = metrics.observer(phase);
  }

  /** Calls all plugins a second time if one asks for reinvocation. */
  async run(request: AdmissionRequest): Promise<void> {
    const { operation } = request;
    const started = performance.now();
    let last = started;
    for (let round = 0, rounds = 1; round < rounds; round++)
      for (const { call, observe } of this.#plugins) {
        try {
          const result = call(request);
          if (result && (await result) === "again") rounds = 2;
        } catch (error) {
          observe(secondsSince(last), operation, true);
          this.#observe(secondsSince(started), operation, true);
          throw error;
        }
        const now = performance.now();
        observe((now - last) / 1000, operation, false);
        last = now;
      }
    this.#observe((last - started) / 1000, operation, false);
  }
}
