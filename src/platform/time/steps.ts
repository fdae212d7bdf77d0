import { Slices } from "./slices.ts";

/** Runs a generator to completion in timed slices. It yields wherever it may be paused. */
export async function runCooperatively<T>(
  work: Generator<void, T>,
  slices: Slices = new Slices(),
): Promise<T> {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    if (slices.isOver) await slices.pause();
  }
}

/** The slices of a start. They are long, because little else can be served until it ends. */
export const startupSlices = (): Slices => new Slices({ minimum: 20 });

/** Runs a generator to completion synchronously. */
export function runSync<T>(work: Generator<void, T>): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}
