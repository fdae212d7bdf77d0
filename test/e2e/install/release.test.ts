// What scripts/release builds, used as its users would.
//
// @needs network
// @not-on-deno it tests the executables of a release
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { copyCheckout } from "../support/checkout.ts";
import { ok, run, until } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { kubectlOnPath, root } from "../support/tools.ts";

const TIMEOUT = 1_800_000;

describe.skipIf(lacks(exhaustive, "curl"))("a release", () => {
  const own = `linux-${process.arch}`;
  let scratch: string;
  let out: string;
  let server: Bun.Server<undefined>;

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), "kubun-release-"));
    out = join(scratch, "release");
    const serve = ({ url }: Request) => new Response(Bun.file(join(out, new URL(url).pathname)));
    server = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch: serve });
    await copyCheckout(join(scratch, "checkout"));
    await ok([join(root, "scripts/release"), `--out=${out}`, `--url=${server.url}`], {
      timeout: TIMEOUT,
    });
  }, TIMEOUT);

  afterAll(async () => {
    await server.stop(true);
    rmSync(scratch, { recursive: true, force: true });
  });

  test("has an executable for each platform, and their checksums", async () => {
    const starts = {
      "linux-x64": "/ld-linux-x86-64",
      "linux-arm64": "/ld-linux-aarch64",
      "linux-x64-musl": "/ld-musl-x86_64",
      "linux-arm64-musl": "/ld-musl-aarch64",
      // Mach-O's magic number and CPU type.
      "darwin-x64": "\xcf\xfa\xed\xfe\x07\x00\x00\x01",
      "darwin-arm64": "\xcf\xfa\xed\xfe\x0c\x00\x00\x01",
    };
    const checked = await ok(["sha256sum", "--check", "--strict", "SHA256SUMS"], { cwd: out });
    for (const [platform, start] of Object.entries(starts)) {
      expect(checked).toContain(`kubun-${platform}: OK`);
      expect(checked).toContain(`kubun-${platform}.gz: OK`);
      const bytes = readFileSync(join(out, `kubun-${platform}`));
      expect([
        platform,
        bytes.toString("latin1", 0, 4096).includes(start),
        bytes.includes(root),
      ]).toEqual([platform, true, false]);
    }
  });

  test("is installed by its script, piped from a server", async () => {
    const dir = join(scratch, "bin");
    const env = { no_proxy: "127.0.0.1" };
    expect(
      await ok(
        ["sh", "-c", 'curl -fsS "$0"install.sh | sh -s -- --dir "$1"', server.url.href, dir],
        { env },
      ),
    ).toMatch(/^Installed kubun /);
    expect(await ok([join(dir, "kubun"), "version"])).toContain(`Bun ${Bun.version}`);
  });

  test(
    "has the same executable when it is built later, in another directory and time zone",
    async () => {
      const again = join(scratch, "again");
      await ok([join(scratch, "checkout/scripts/release"), `--out=${again}`, `--platform=${own}`], {
        env: { TZ: "Asia/Tokyo" },
        timeout: TIMEOUT,
      });
      const sumOf = (dir: string) =>
        Bun.SHA256.hash(readFileSync(join(dir, `kubun-${own}`)), "hex");
      expect(sumOf(again)).toBe(sumOf(out));
    },
    TIMEOUT,
  );
});

const base = process.env.KUBUN_TEST_BASE_IMAGE;

test.skipIf(
  lacks(exhaustive, "root", "buildah", "podman", [
    "a Debian 13 image in KUBUN_TEST_BASE_IMAGE",
    base !== undefined,
  ]),
)(
  "the image runs a control plane in a plain container, and the example in a privileged one",
  async () => {
    const out = mkdtempSync(join(tmpdir(), "kubun-image-"));
    using _ = { [Symbol.dispose]: () => rmSync(out, { recursive: true, force: true }) };
    const flags = [`--out=${out}`, `--platform=linux-${process.arch}`, "--image", `--base=${base}`];
    await ok([join(root, "scripts/release"), ...flags], { timeout: TIMEOUT });
    await using machine = await OwnMachine.boot();
    const store = [
      `--root=${join(out, "storage")}`,
      "--runroot=/run/containers",
      "--tmpdir=/run/libpod",
    ];
    const podman = (...args: string[]) => ok(["podman", ...store, ...args], { machine });
    const kubectl = (...args: string[]) =>
      ok([kubectlOnPath(), `--kubeconfig=${join(out, "kubeconfig")}`, ...args], { machine });
    const [image] = /localhost\S+/.exec(
      await podman("load", "-q", "-i", join(out, `kubun-image-${process.arch}.tar`)),
    )!;
    for (const privileged of [false, true]) {
      await podman(
        "run",
        "-d",
        "--name=kubun",
        "--network=host",
        `--privileged=${privileged}`,
        image,
      );
      await using _container = {
        [Symbol.asyncDispose]: async () =>
          void (await podman("rm", "--force", "--volumes", "kubun")),
      };
      const isReady = async () =>
        (await run(["podman", ...store, "exec", "kubun", "kubun", "status"], { machine })).code ===
        0;
      await until("the cluster", isReady, { productDelay: 140_000 });
      writeFileSync(join(out, "kubeconfig"), await podman("exec", "kubun", "kubun", "kubeconfig"));
      expect(await kubectl("get", "nodes", "-o", "name")).toMatch(
        privileged ? /^node\/\S+\n$/ : /^$/,
      );
      if (!privileged) continue;
      await kubectl("apply", "-f", join(root, "examples/hello"));
      await kubectl("rollout", "status", "deployment/hello");
      const script = 'console.log(await (await fetch("http://hello")).text())';
      expect(
        await until("the page", () =>
          kubectl("exec", "deployment/hello", "--", "bun", "-e", script),
        ),
      ).toStartWith("Hello from hello-");
    }
  },
  TIMEOUT,
);
