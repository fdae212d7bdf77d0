// release/install.sh against a local server, with shell scripts in place of the executables.
//
// @integration
import { afterAll, describe, expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../src/platform/process.ts";
import { lacks } from "../../src/testing/needs.ts";

const scratch = mkdtempSync(join(tmpdir(), "kubun-install-script-"));
const names = [
  "kubun-linux-x64",
  "kubun-linux-x64-musl",
  "kubun-linux-arm64",
  "kubun-linux-arm64-musl",
  "kubun-darwin-arm64",
];
const contentOf = (name: string) => `#!/bin/sh\necho ${name} 1.0\necho Bun\n`;
const sums = names.map((name) => `${Bun.SHA256.hash(contentOf(name), "hex")}  ${name}\n`).join("");

/** Serves only the compressed executables. */
function compressedRelease(name: string, isCut: boolean): Response {
  if (name === "SHA256SUMS") return new Response(sums + sums.replaceAll("\n", ".gz\n"));
  if (!name.endsWith(".gz")) return new Response("", { status: 404 });
  return new Response(
    Bun.gzipSync(contentOf(name.slice(0, -3))).subarray(0, isCut ? -9 : undefined),
  );
}

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch({ url }) {
    const [, release, name = ""] = new URL(url).pathname.split("/");
    if (release === "none") return new Response("", { status: 404 });
    if (release?.startsWith("gzip")) return compressedRelease(name, release === "gzip-cut");
    return new Response(
      name === "SHA256SUMS" ? sums : contentOf(name).slice(0, release === "cut" ? -4 : undefined),
    );
  },
});

afterAll(async () => {
  await server.stop(true);
  rmSync(scratch, { recursive: true, force: true });
});

/** Installs over an older kubun, on a machine for which `uname` prints these words. */
async function install(release: string, system: string, machine: string, path = process.env.PATH) {
  const tools = mkdtempSync(join(scratch, "tools-"));
  const dir = join(tools, "my bin");
  mkdirSync(dir);
  writeFileSync(join(dir, "kubun"), "old");
  writeFileSync(
    join(tools, "uname"),
    `#!/bin/sh\nif [ $1 = -s ]; then echo ${system}; else echo ${machine}; fi\n`,
    { mode: 0o755 },
  );
  const command = [
    "sh",
    join(import.meta.dirname, "../../release/install.sh"),
    "--url",
    `${server.url}${release}/`,
    `--dir=${dir}`,
  ];
  const result = await run(command, { env: { PATH: `${tools}:${path}` } });
  expect(readdirSync(dir)).toEqual(["kubun"]);
  return { ...result, installed: readFileSync(join(dir, "kubun"), "utf8") };
}

describe.skipIf(lacks("curl"))("install.sh", () => {
  test.each([
    ["Linux", "x86_64", "kubun-linux-x64"],
    ["Linux", "aarch64", "kubun-linux-arm64"],
    ["Darwin", "arm64", "kubun-darwin-arm64"],
  ])("on %s %s it installs %s", async (system, machine, name) => {
    const { code, stdout, installed } = await install("v1", system, machine);
    expect([code, installed.replace("-musl", "")]).toEqual([0, contentOf(name)]);
    expect(stdout).toMatch(/^Installed kubun-\S+ 1\.0 as .*my bin\/kubun\n.* is not on your PATH/);
  });

  test("it takes the compressed executable of a release that has one", async () => {
    const { code, installed } = await install("gzip", "Darwin", "arm64");
    expect([code, installed]).toEqual([0, contentOf("kubun-darwin-arm64")]);
  });

  test.each([
    ["gzip-cut", "Linux", "x86_64", "could not be unpacked"],
    ["cut", "Linux", "x86_64", "does not match its checksum"],
    ["none", "Linux", "x86_64", "failed to download"],
    ["v1", "Darwin", "x86_64", "has no kubun-darwin-x64"],
    ["v1", "Linux", "riscv64", "this machine is riscv64"],
    ["v1", "MINGW64_NT", "x86_64", "run this in WSL2"],
  ])(
    "with the release %s on %s %s it keeps the old kubun: %s",
    async (release, system, machine, message) => {
      const { code, stderr, installed } = await install(release, system, machine);
      expect([code, stderr, installed]).toEqual([1, expect.stringContaining(message), "old"]);
    },
  );
});

test.skipIf(lacks("busybox"))("install.sh needs only BusyBox's programs", async () => {
  const applets = mkdtempSync(join(scratch, "busybox-"));
  for (const name of "awk chmod cut grep mkdir mktemp mv rm sed sh sha256sum wget".split(" "))
    symlinkSync(Bun.which("busybox")!, join(applets, name));
  const { code, installed } = await install("v1", "Linux", "x86_64", applets);
  expect([code, installed.replace("-musl", "")]).toEqual([0, contentOf("kubun-linux-x64")]);
});
