// A sample of the last release's manual, examples and tests, against today's build.
//
// @peers releases helm kubectl-1.35
// @not-on-deno the release's tests run the executable
import { lastTwoReleases } from "../support/release.ts";
import { describeRelease, exampleTests, MANUAL_TEST } from "./support/released-tests.ts";

await describeRelease(
  lastTwoReleases[0],
  [
    MANUAL_TEST,
    ...exampleTests,
    "test/e2e/lifecycle/run.test.ts",
    "test/e2e/lifecycle/named.test.ts",
  ],
  ["README.md", "docs/library.md", "docs/backup.md"],
);
