// Prints the time of each change of this network namespace's nftables, in
// milliseconds since the epoch.
import { nftablesGeneration } from "../../src/platform/linux/nft-generation.ts";

let before = nftablesGeneration();
for (;;) {
  await Bun.sleep(0.5);
  const now = nftablesGeneration();
  if (now === before) continue;
  before = now;
  console.log(performance.timeOrigin + performance.now());
}
