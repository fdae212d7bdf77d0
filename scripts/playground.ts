// `npm run playground`: builds the playground into dist/playground, and serves it.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { bool, integer, parseFlags, UsageError } from "../src/cmd/model/flags.ts";
import { buildPlayground, type SiteFiles, serveSite } from "./bundles/playground-site.ts";

const USAGE = "npm run playground -- [--port PORT] [--build-only]";

const flags = {
  // The default is a fixed port, because a browser keeps a separate cluster for each origin.
  port: integer("PORT", 8642, "the port on 127.0.0.1, or 0 for any free one", [0, 65_535]),
  "build-only": bool(false, "write the directory and exit"),
};

const outdir = join(import.meta.dirname, "../dist/playground");

function serve(files: SiteFiles, port: number): void {
  try {
    console.log(`Open ${serveSite(files, { port }).url} in a browser. Press Ctrl+C to stop.`);
  } catch (error) {
    throw new UsageError(
      `cannot listen on port ${port} (${(error as NodeJS.ErrnoException).code}): choose another one with --port`,
    );
  }
}

async function main(): Promise<void> {
  const { values, help } = parseFlags({ name: "playground", flags }, process.argv.slice(2));
  if (help) return console.log(USAGE);
  const files = await buildPlayground();
  rmSync(outdir, { recursive: true, force: true });
  for (const [path, text] of files) await Bun.write(join(outdir, path), text);
  console.log(`Built ${outdir}, which any static file host can serve.`);
  if (!values["build-only"]) serve(files, values.port as number);
}

try {
  await main();
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`playground: ${error.message}\nUsage: ${USAGE}`);
  process.exit(2);
}
