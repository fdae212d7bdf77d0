// A loop of route lookups, which only the benchmarks compile.
import { lookup4 } from "./routes";

/** Looks up u32 addresses, and returns how many have a next hop. */
export function lookups(table: i32, addresses: i32, count: i32): i32 {
  let found = 0;
  for (const end = addresses + (count << 2); addresses < end; addresses += 4)
    if (lookup4(table, load<u32>(addresses)) >= 0) found++;
  return found;
}
