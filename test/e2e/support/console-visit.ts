// `bun console-visit.ts SIGN-IN-URL`: uses the console of a cluster that runs examples/hello.
// A program of its own, because Chromium has to be in the network namespace of that cluster.
import { userOf } from "../../../src/console/testing/user.ts";
import { openPage } from "../../../src/testing/browser.ts";

await using page = await openPage(process.argv[2]!);
const user = userOf(page);
await user.waitForLoad();
await user.navigate("#/pods");
await page.waitForText("hello-");
// The editor is a script that the page loads on demand.
await user.navigate("#/deployments.apps/default/hello/yaml");
await page.waitForText("apiVersion: apps/v1");
