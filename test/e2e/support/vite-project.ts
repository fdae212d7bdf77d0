// Runs the page of examples/web with Vite and Chromium, in a project that has no Vite
// configuration.
import { expect } from "bun:test";
import { appendFileSync, cpSync } from "node:fs";
import { join } from "node:path";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { ok, until } from "./cluster.ts";
import { root } from "./tools.ts";

const vite = ["node", "node_modules/vite/bin/vite.js"];
const ONLY_LOOPBACK = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";

const podsOf = (page: BrowserPage): Promise<string[]> =>
  page.evaluate(`cluster.in("v1/Pod").list().then(({ items }) =>
    items.filter((pod) => !pod.metadata.deletionTimestamp).map((pod) => pod.metadata.uid + " " + pod.spec.nodeName))`);

/** Returns the gzipped size of the scripts that the page has loaded so far. */
async function compressedBytesOf(page: BrowserPage): Promise<number> {
  const urls = await page.evaluate<string[]>(
    'performance.getEntriesByType("resource").map(({ name }) => name)',
  );
  const scripts = await Promise.all(
    [...new Set(urls)]
      .filter((url) => url.endsWith(".js"))
      .map(async (url) => (await fetch(url)).bytes()),
  );
  return scripts.reduce((sum, script) => sum + Bun.gzipSync(script).length, 0);
}

async function visit(dir: string, command: "dev" | "preview"): Promise<void> {
  const [port] = freePorts(1);
  const url = `http://127.0.0.1:${port}/`;
  await using _ = Bun.spawn(
    [...vite, command, "--host=127.0.0.1", `--port=${port}`, "--strictPort"],
    {
      cwd: dir,
      stdin: "pipe",
      stdout: "ignore",
    },
  );
  await until("Vite", () => fetch(url));
  await using page = await openPage(url, { args: [ONLY_LOOPBACK] });
  await page.waitForText("runs on simulated-");
  const nodes =
    'kubun.createApp(cluster, { token: false }).request("/api/v1/nodes").then((response) => response.json())';
  expect((await page.evaluate<{ items: object[] }>(nodes)).items).toHaveLength(3);
  if (command === "preview") {
    const bytes = await compressedBytesOf(page);
    console.log(`The page loaded ${bytes} bytes with gzip until its first response.`);
    expect(bytes).toBeWithin(100_000, 1_000_000);
  }
  expect(
    await page.evaluate<string[]>(
      '["Buffer", "process", "setImmediate"].filter((name) => name in globalThis)',
    ),
  ).toEqual([]);
  expect(
    await page.evaluate<number>(
      "cluster.clone().then(async (clone) => (await clone.in('v1/Pod').list().finally(() => clone.stop())).items.length)",
    ),
  ).toBe(3);

  await page.evaluate('cluster.stopNode("simulated-0").then(() => cluster.clock.advance(420_000))');
  const moved = await podsOf(page);
  expect(moved).toEqual(Array(3).fill(expect.stringMatching(/simulated-[12]$/)));
  await page.evaluate("delete globalThis.cluster");
  await page.reload();
  await page.until("globalThis.cluster");
  expect(await podsOf(page)).toEqual(moved);

  const startSecond =
    'kubun.Cluster.start({ storage: kubun.indexedDbStorage("example") }).then(() => "started", ({ name }) => name)';
  expect(await page.evaluate<string>(startSecond)).toBe("StorageInUseError");
  await page.evaluate("cluster.stop()");
  expect(await page.evaluate<string>(startSecond)).toBe("started");
}

/** @param dir a project in which kubun and Vite are installed */
export async function checkViteProject(dir: string): Promise<void> {
  cpSync(join(dir, "node_modules/kubun/examples/web"), dir, { recursive: true });
  appendFileSync(
    join(dir, "page.ts"),
    'import * as kubun from "kubun/web";\nObject.assign(globalThis, { kubun });\n',
  );
  await ok([join(root, "node_modules/.bin/tsc"), "--project", "."], { cwd: dir });
  await visit(dir, "dev");
  await ok([...vite, "build"], { cwd: dir });
  await visit(dir, "preview");
}
