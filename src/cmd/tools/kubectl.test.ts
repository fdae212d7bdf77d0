// `kubun kubectl` with a mirror on loopback, and shell scripts as kubectl.
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kubeconfigText } from "../../cluster/credentials/kubeconfig/kubeconfig.ts";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-kubectl-"));
const script = (version: string) => `#!/bin/sh
case $1 in
  version) echo '{"clientVersion":{"gitVersion":"${version}"}}' ;;
  apply) read line <"$3"; echo "$line" ;;
  wait) echo waiting; read line ;;
  *) printf '%s\\n' ${version} "\${KUBECONFIG##*/}" "$@"; exit 7 ;;
esac
`;
const command = [
  process.execPath,
  join(import.meta.dirname, "../../main.ts"),
  "kubectl",
  "--name",
  "dev",
];
const published = script("v1.35.12");
const requests: string[] = [];
const mirror = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch(request) {
    const { pathname } = new URL(request.url);
    requests.push(pathname);
    if (pathname.endsWith(".sha256"))
      return new Response(createHash("sha256").update(published).digest("hex"));
    return new Response(pathname.startsWith("/good/") ? published : `${published}# changed`);
  },
});
afterAll(() => {
  void mirror.stop(true);
  rmSync(root, { recursive: true, force: true });
});

/** A machine with the stopped cluster dev, and perhaps a kubectl. */
function machine(release: "good" | "bad", installed?: string) {
  const home = mkdtempSync(join(root, "home-"));
  const dir = join(home, "clusters/dev");
  mkdirSync(dir, { recursive: true });
  const [server, kubeconfig] = ["https://127.0.0.1:1", join(dir, "admin.kubeconfig")];
  writeFileSync(
    kubeconfig,
    kubeconfigText({ name: "kubun-dev", server, caPem: "a", certPem: "b", keyPem: "c" }),
  );
  writeFileSync(
    join(dir, "cluster.json"),
    JSON.stringify({
      format: 1,
      id: "0000000a",
      name: "dev",
      runDir: join(home, "run"),
      server,
      kubeconfig,
    }),
  );
  if (installed) writeFileSync(join(home, "kubectl"), script(installed), { mode: 0o755 });
  const env = {
    KUBUN_HOME: home,
    PATH: home,
    KUBUN_KUBECTL_MIRROR: `${mirror.url.origin}/${release}`,
  };
  const start = (...args: string[]) =>
    Bun.spawn([...command, ...args], { env, stdin: "pipe", stderr: "pipe" });
  const run = async (...args: string[]) => {
    const child = start(...args);
    return {
      stdout: (await new Response(child.stdout).text()).trim().split("\n"),
      stderr: await new Response(child.stderr).text(),
      code: await child.exited,
    };
  };
  return { home, env, start, run };
}

test("a kubectl that is too old is replaced by one download; arguments, the exit code and signals are kubectl's", async () => {
  const { start, run } = machine("good", "v1.30.0");
  requests.length = 0;
  expect(await run("-n", "a b", "exec", "--", "--name")).toMatchObject({
    code: 7,
    stdout: ["v1.35.12", "admin.kubeconfig", "-n", "a b", "exec", "--", "--name"],
  });
  const waiting = start("wait");
  await waiting.stdout.getReader().read();
  waiting.kill("SIGTERM");
  await waiting.exited;
  expect(waiting.signalCode).toBe("SIGTERM");
  expect(requests.map((path) => path.replace(/amd64|arm64/, "ARCH"))).toEqual(
    [".sha256", ""].map((end) => `/good/v1.35.12/bin/${process.platform}/ARCH/kubectl${end}`),
  );
});

test.skipIf(lacks(["Linux", process.platform === "linux"]))(
  "kubectl can read the pipe of a `<(...)`",
  async () => {
    const { env } = machine("bad", "v1.35.0");
    const shell = [Bun.which("bash")!, "-c", '"$@" apply -f <(echo manifest)', "bash"];
    expect(await mustRun([...shell, ...command], { env })).toContain("manifest");
  },
);

test("a kubectl within one minor version is used as it is", async () => {
  expect(await machine("bad", "v1.34.2").run("get")).toMatchObject({
    stderr: "",
    stdout: ["v1.34.2", "admin.kubeconfig", "get"],
  });
});

test("a download with another checksum is neither run nor kept", async () => {
  const { home, run } = machine("bad");
  expect(await run("get")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("has the SHA-256 checksum"),
  });
  expect(readdirSync(join(home, "cache"))).toEqual([]);
});
