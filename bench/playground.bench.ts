// The playground's first visit: the time until it shows a Ready node, and the bytes that it needs
// to start.
import { buildPlayground, type SiteFiles, serveSite } from "../scripts/bundles/playground-site.ts";
import { openPage } from "../src/testing/browser.ts";
import { unmet } from "../src/testing/needs.ts";
import { type Benchmark, NO_PEER, spread } from "./report.ts";

/**
 * Runs before the page's scripts. `readyNode` resolves with the milliseconds since the navigation
 * began.
 */
const OBSERVER_SCRIPT = `window.readyNode = new Promise((resolve) => {
  const check = () => document.querySelector(".node-card .badge.good") && resolve(performance.now());
  new MutationObserver(check).observe(document, { childList: true, subtree: true });
})`;
/** Milliseconds for a new browser to finish its own start. */
const BROWSER_START_DELAY = 2000;

async function measureVisit(
  files: SiteFiles,
): Promise<{ firstMs: number; reloadMs: number; kilobytes: number }> {
  const requested: string[] = [];
  await using host = serveSite(files, { onRequest: (path) => requested.push(path) });
  await using page = await openPage("about:blank");
  await page.addInitScript(OBSERVER_SCRIPT);
  await Bun.sleep(BROWSER_START_DELAY);
  const load = async (): Promise<number> => {
    await page.goto(host.url.href);
    await page.until("window.readyNode");
    const ms = await page.evaluate<number>("readyNode");
    await page.waitForText("Works offline");
    return ms;
  };
  const firstMs = await load();
  // The page registers its service worker after the sample application was created, so this
  // includes more than the first API response.
  const startFiles = requested.slice(0, requested.indexOf("service-worker.js"));
  const bytes = startFiles.reduce((sum, path) => sum + Bun.gzipSync(files.get(path)!).length, 0);
  return { firstMs, reloadMs: await load(), kilobytes: bytes / 1000 };
}

const benchmark: Benchmark = async ({ quick }) => {
  const missing = unmet("chromium");
  if (missing) {
    console.error(`skipped: ${missing}`);
    return [];
  }
  const files = await buildPlayground();
  const visits = [];
  for (let i = 0; i < (quick ? 1 : 5); i++) visits.push(await measureVisit(files));
  const row = { name: "playground", ...NO_PEER };
  return [
    {
      ...row,
      metric: "download until started, gzip",
      unit: "kB",
      ours: spread(visits.map(({ kilobytes }) => kilobytes)),
      aim: "below 1000 kB",
    },
    {
      ...row,
      metric: "first visit until a Ready node",
      unit: "ms",
      ours: spread(visits.map(({ firstMs }) => firstMs)),
      aim: "below 1000 ms",
    },
    {
      ...row,
      metric: "reload until a Ready node",
      unit: "ms",
      ours: spread(visits.map(({ reloadMs }) => reloadMs)),
      aim: "below 1000 ms",
    },
  ];
};

export default benchmark;
