// A used cluster of the last release, upgraded to this version.
//
// @peers releases
import { lastTwoReleases } from "../support/release.ts";
import { testLivedIn } from "./support/lived-in.ts";

await testLivedIn(lastTwoReleases[0], "kind");
