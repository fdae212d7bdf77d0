// How fast the WebAssembly kernel and its TypeScript twin build Maglev tables, including the
// encoding of endpoint names.
import { Maglev } from "../../src/network/maglev/maglev.ts";
import { twin } from "../../src/network/maglev/maglev-twin.ts";
import { bestRate, type Comparison } from "./comparison.ts";

export function compareMaglev(quick: boolean): Comparison[] {
  return [10, 100, 1000].map((count) => {
    const endpoints = Array.from({ length: count }, (_, i) => `10.244.${i >> 8}.${i & 255}:8080`);
    const tablesPerSecond = (maglev: Maglev): number =>
      bestRate(() => (maglev.table(endpoints)[0]! >= 0 ? 1 : 0), quick ? 200 : 1000);
    return {
      workload: `${count} endpoints`,
      unit: "tables/s",
      wasm: tablesPerSecond(new Maglev()),
      twin: tablesPerSecond(new Maglev(twin)),
    };
  });
}
