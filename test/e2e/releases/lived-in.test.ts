// The used clusters of earlier releases that lived-in-sample.test.ts leaves out.
//
// @long
// @reads src/cluster/ src/apiserver/admission/ src/pod/ test/e2e/releases/support/lived-in.ts
// @reads src/backup/ src/components/ src/kind/
// @peers releases
import { PREVIOUS_RELEASE } from "../support/release.ts";
import { testLivedIn } from "./support/lived-in.ts";

await testLivedIn(PREVIOUS_RELEASE, "up");
// 0.10.0
await testLivedIn("4705edf15", "up");
await testLivedIn("4705edf15", "kind");
// 0.9.0
await testLivedIn("161a5c696", "up");
await testLivedIn("161a5c696", "kind");
// 0.8.0
await testLivedIn("5d0f0b328", "up");
await testLivedIn("5d0f0b328", "kind");
// 0.7.0
await testLivedIn("b9ad24351", "up");
await testLivedIn("b9ad24351", "kind");
// 0.6.0
await testLivedIn("eda5ec37f", "up");
await testLivedIn("eda5ec37f", "kind");
// 0.5.0
await testLivedIn("4da5e0d53", "up");
await testLivedIn("4da5e0d53", "kind");
// 0.4.0
await testLivedIn("9f1a91162", "up");
await testLivedIn("9f1a91162", "kind");
// 0.3.0 is the last release whose kind clusters have to be converted.
await testLivedIn("e3175e433", "kind");
