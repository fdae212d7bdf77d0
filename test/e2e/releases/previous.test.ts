// The end-to-end tests of the release before the last that have changed since, against today's build.
//
// @long
// @reads scripts/public/ test/e2e/releases/exceptions.ts test/e2e/support/release.ts
// @needs time
// @peers releases helm kubectl-1.35 openrc python-client grpc-web grpcurl pyjwt
// @not-on-deno the release's tests run the executable
import { lastTwoReleases } from "../support/release.ts";
import { changedTests, describeRelease } from "./support/released-tests.ts";

const commit = lastTwoReleases[1];

await describeRelease(commit, await changedTests(commit));
