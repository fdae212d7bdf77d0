// The latency from an endpoint change to nftables, with many Services.
import { Lines } from "../lines.ts";
import type { Row } from "../report.ts";
import { kubeProxy, Machine, ours } from "./machine.ts";

/** Per Service. */
const ENDPOINTS = 10;
/** Milliseconds between changes, longer than any proxy's minimum sync period. */
const PAUSE = 1200;

const endpoints = (i: number) =>
  Array.from(
    { length: ENDPOINTS },
    (_, n) => `10.100.${((i * ENDPOINTS + n) >> 8) & 255}.${(i * ENDPOINTS + n) & 255}`,
  );

/** Times at which the kernel's tables changed. */
class Changes implements Disposable {
  readonly #child;
  readonly #lines: ReadableStreamDefaultReader<Uint8Array>;
  #text = "";

  constructor(machine: Machine) {
    this.#child = machine.spawn(
      process.execPath,
      new URL("generations.ts", import.meta.url).pathname,
    );
    this.#lines = this.#child.stdout.getReader();
  }

  async #line(): Promise<string> {
    while (!this.#text.includes("\n")) {
      const { value } = await this.#lines.read();
      if (!value) throw new Error("the program that looks at nftables has ended");
      this.#text += Buffer.from(value).toString();
    }
    const [first, ...rest] = this.#text.split("\n");
    this.#text = rest.join("\n");
    return first!;
  }

  /** The time of the first change after `time`, in milliseconds since the epoch. */
  async after(time: number): Promise<number> {
    for (;;) {
      const found = Number(await this.#line());
      if (found > time) return found;
    }
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}

export async function changes(serviceCounts: readonly number[], quick: boolean): Promise<Row[]> {
  const rows: Row[] = [];
  await using machine = await Machine.make(0);
  let created = 0;
  let moves = 0;
  for (const count of serviceCounts) {
    await machine.fill(created, count, endpoints);
    created = count;
    const lines = new Lines("services");
    for (const program of [ours, ...(kubeProxy ? [kubeProxy] : [])]) {
      await using _proxy = await machine.proxy(program);
      using seen = new Changes(machine);
      // A proxy may do a full resync after it starts.
      await Bun.sleep(quick ? 2500 : 5000);
      for (let round = 0; round < (quick ? 3 : 7); round++) {
        await Bun.sleep(PAUSE);
        const startedAt = performance.timeOrigin + performance.now();
        const all = endpoints(round);
        // Use a new address each time, also across proxies.
        await machine.move(round, [...all.slice(1), `10.101.${++moves >> 8}.${moves & 255}`]);
        lines.add(
          program === ours,
          (await seen.after(startedAt)) - startedAt,
          `endpoint change to kernel, ${count} Services`,
          "ms",
          "at most 20",
          false,
        );
      }
    }
    rows.push(...lines.rows(kubeProxy?.name ?? null));
  }
  return rows;
}
