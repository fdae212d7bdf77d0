// The frame rate of scrolling a table of pods, and each frame's cost on the browser's main thread.
// `--only applications` measures the diagram of applications and the first load.

import { openPage } from "../src/testing/browser.ts";
import { unmet } from "../src/testing/needs.ts";
import { Server } from "./api/servers.ts";
import { applications } from "./console/applications.ts";
import { type Benchmark, NO_PEER, type Row, runGroups, spread } from "./report.ts";

const FRAMES = 100;
/** The scroll speeds, in pixels per frame. */
const speeds: readonly [pixels: number, name: string][] = [
  [40, "scrolling by a wheel"],
  [4000, "dragging the scroll bar: all rows change"],
];

const scrolling: Benchmark = async ({ quick }) => {
  const count = quick ? 2000 : 10_000;
  await using server = await Server.startOurs(["--disable-admission-plugins=ServiceAccount"]);
  const api = await server.transport();
  const pods = { group: "", version: "v1", resource: "pods", namespace: "default" };
  for (let i = 0; i < count; i++)
    await api.create(pods, {
      metadata: { name: `web-${i}` },
      spec: { containers: [{ name: "web", image: "web" }] },
    });
  await using page = await openPage(`https://${server.host}/console/`);
  await page.until("document.querySelector('#token')");
  await page.evaluate(
    `sessionStorage.setItem('kubun-token', '${server.token}'); location.hash = '#/pods'; location.reload()`,
  );
  await page.until(`document.querySelector("[role=status]")?.textContent.trim() === "${count}"`);
  // Measure thread CPU time, which other load does not affect.
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("Performance.enable", { timeDomain: "threadTicks" });
  const spent = async (): Promise<number> => {
    const { metrics } = await devTools.send("Performance.getMetrics");
    return metrics.find(({ name }) => name === "TaskDuration")!.value * 1000;
  };
  const rows: Row[] = [];
  const scroll = async (pixels: number) => {
    const before = await spent();
    const took = await page.evaluate(`new Promise((resolve) => {
      const box = document.querySelector(".rows");
      let left = ${FRAMES};
      box.scrollTop = 0;
      let first;
      const next = (now) => {
        first ??= now;
        box.scrollTop = (box.scrollTop + ${pixels}) % (box.scrollHeight - box.clientHeight);
        if (left-- > 0) requestAnimationFrame(next);
        else resolve(now - first);
      };
      requestAnimationFrame(next);
    })`);
    return { cost: ((await spent()) - before) / FRAMES, rate: (1000 * FRAMES) / Number(took) };
  };
  for (const [pixels, name] of speeds) {
    const runs = [await scroll(pixels), await scroll(pixels), await scroll(pixels)];
    const row = {
      name: "console",
      metric: `${count} pods, ${name}`,
      ...NO_PEER,
    };
    rows.push(
      { ...row, unit: "pictures/s", ours: spread(runs.map((run) => run.rate)), aim: "50" },
      {
        ...row,
        metric: `a picture of ${row.metric}`,
        unit: "ms",
        ours: spread(runs.map((run) => run.cost)),
        aim: "below 16 ms",
      },
    );
  }
  return rows;
};

const benchmark: Benchmark = async (options) => {
  const missing = unmet("chromium");
  if (missing) {
    console.error(`skipped: ${missing}`);
    return [];
  }
  return runGroups({ scrolling, applications }, options);
};

export default benchmark;
