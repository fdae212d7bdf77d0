import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";

/** The maximum number of bytes transferred for the first view. */
const MAX_BYTES = 300_000;

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer();
});
afterAll(() => s?.[Symbol.asyncDispose]());

const get = (path: string, headers: Record<string, string> = {}) =>
  fetch(s.server + path, {
    headers,
    tls: { ca: s.ca },
    redirect: "manual",
    decompress: false,
  } as RequestInit);

test("the page and its files are served without authentication, compressed, and with a strict Content-Security-Policy", async () => {
  const moved = await get("/console");
  expect([moved.status, moved.headers.get("location")]).toEqual([302, "console/"]);
  const page = await get("/console/");
  const html = await page.text();
  expect(page.headers.get("content-security-policy")).toContain(
    "default-src 'none'; script-src 'self'",
  );
  expect(html).not.toMatch(/<script(?![^>]*src=)/);
  const files = Array.from(
    html.matchAll(/(?:src|href)="\.?\/?([^"]+)"/g),
    ([, file]) => file!,
  ).filter((file) => !file.startsWith("data:"));
  const answers = await Promise.all(
    files.map((file) => get(`/console/${file}`, { "accept-encoding": "gzip" })),
  );
  const sizes = await Promise.all(answers.map(async (answer) => (await answer.bytes()).length));
  expect(sizes.length).toBeGreaterThan(1);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(MAX_BYTES);
  const forms = await Promise.all(
    ["gzip;q=1.0, br", "gzip", "x"].map((encoding) =>
      get("/console/", { "accept-encoding": encoding }),
    ),
  );
  expect(forms.map(({ headers }) => headers.get("content-encoding"))).toEqual(["br", "gzip", null]);
  const again = await get(`/console/${files[0]}`, {
    "if-none-match": answers[0]!.headers.get("etag")!,
  });
  expect(again.status).toBe(304);
  expect((await get("/console/none.js")).status).toBe(404);
});
