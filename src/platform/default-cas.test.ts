// @needs linux
import { expect, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { selfSigned } from "../rpc/testing/certificate.ts";
import { mustRun } from "./process.ts";

test("Bun does not load NODE_EXTRA_CA_CERTS, but kubun's connections trust it and child processes inherit it", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-cas-"));
  const pair = selfSigned("company");
  const file = join(dir.path, "ca.pem");
  writeFileSync(file, pair.cert);
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: pair,
    fetch: () => new Response("trusted"),
  });
  const program = `
    import { skipDefaultCAs } from ${JSON.stringify(join(import.meta.dirname, "default-cas.ts"))};
    import { tlsTrustOptions } from ${JSON.stringify(join(import.meta.dirname, "tls-trust.ts"))};
    import { run } from ${JSON.stringify(join(import.meta.dirname, "./process.ts"))};
    skipDefaultCAs();
    const get = (tls) => fetch("${server.url}", { tls }).then((response) => response.text(), () => "refused");
    console.log(await get(undefined), await get(tlsTrustOptions(undefined)), (await run(["printenv", "NODE_EXTRA_CA_CERTS"])).stdout);`;
  const output = await mustRun([process.execPath, "-e", program], {
    env: { PATH: process.env.PATH, NODE_EXTRA_CA_CERTS: file },
  });
  expect(output.trim()).toBe(`refused trusted ${file}`);
});
