// `bun console-reader.ts SIGN-IN-URL`: for each line of its input, waits until the console's
// overview has that text, and then prints a line. A program of its own, because Chromium has to be
// in the network namespace of the cluster.
import { openPage } from "../../../src/testing/browser.ts";

await using page = await openPage(process.argv[2]!);
for await (const text of console) {
  await page.waitForText(text);
  console.log("seen");
}
