// Runs one of upstream's programs for the length of a test.
import { join } from "node:path";
import { until } from "../../../src/testing/until.ts";
import { upstream } from "../setup.ts";
import { Scrape } from "./scrape.ts";

/** The programs make their own certificates. */
export const get = (url: string): Promise<Response> =>
  fetch(url, { tls: { rejectUnauthorized: false } });

export const scrape = async (url: string): Promise<Scrape> =>
  new Scrape(await (await get(url)).text());

/** Resolves once the program answers at `url`. Its log is in `dir`. */
export async function startProgram(
  name: string,
  flags: readonly string[],
  { dir, url }: { dir: string; url: string },
): Promise<AsyncDisposable> {
  await using resources = new AsyncDisposableStack();
  const log = Bun.file(join(dir, `${name}.log`));
  const child = Bun.spawn([upstream(name), ...flags], { stdout: "ignore", stderr: log });
  resources.defer(async () => {
    child.kill("SIGKILL");
    await child.exited;
  });
  await until(`${name} to serve`, async () => {
    if (child.exitCode !== null)
      throw new Error(`${name} exited:\n${(await log.text()).slice(-4000)}`);
    return (await get(url).catch(() => undefined))?.ok;
  });
  return resources.move();
}
