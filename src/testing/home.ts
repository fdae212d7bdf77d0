// bunfig.toml preloads this file. The test runner sets KUBUN_HOME. A plain `bun test` does not, and
// must not touch the developer's clusters or layer cache either.
import { afterAll } from "bun:test";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

if (!process.env.KUBUN_HOME) {
  const home = join(tmpdir(), `kubun-home-${crypto.randomUUID()}`);
  process.env.KUBUN_HOME = home;
  afterAll(() => rmSync(home, { recursive: true, force: true }));
}
