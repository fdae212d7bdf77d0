// The manual, examples and library tests of the last release, against today's build.
//
// @long
// @reads scripts/public/ test/e2e/releases/exceptions.ts test/e2e/support/release.ts
// @needs time
// @peers releases helm kubectl-1.35 openrc python-client grpc-web grpcurl pyjwt deno
// @not-on-deno the release's tests run the executable
import { lastTwoReleases } from "../support/release.ts";
import { describeRelease, manualTests } from "./support/released-tests.ts";

const commit = lastTwoReleases[0];

await describeRelease(commit, await manualTests(commit));
