import { expect, test } from "bun:test";
import { join } from "node:path";

test("a first request without free file descriptors fails without crashing the process", async () => {
  const program = `
    import { openSync } from "node:fs";
    import { startFetchThread } from ${JSON.stringify(join(import.meta.dir, "start-fetch.ts"))};
    await startFetchThread();
    try {
      for (;;) openSync("/dev/null");
    } catch {
      // That call used the last free descriptor.
    }
    await fetch("http://127.0.0.1:1/").catch((error) => console.log(error.code));`;
  const child = Bun.spawn(
    ["sh", "-c", 'ulimit -n 100; exec "$0" -e "$1"', process.execPath, program],
    {
      stdout: "pipe",
      stderr: "ignore",
    },
  );
  expect([await new Response(child.stdout).text(), await child.exited]).toEqual(["EMFILE\n", 0]);
});
