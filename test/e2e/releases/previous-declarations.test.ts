// What compiled with the release before the last still compiles.
//
// @long
// @reads scripts/public/
// @peers releases helm kubectl-1.35
// @not-on-deno it runs no cluster
import { lastTwoReleases } from "../support/release.ts";
import { describeDeclarations } from "./support/declarations.ts";

await describeDeclarations(lastTwoReleases[1]);
