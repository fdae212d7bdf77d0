// The GitHub Action, run as the runner does: inputs in the environment, and results in files.
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun, run } from "../../src/platform/process.ts";
import { containers, lacks } from "../../src/testing/needs.ts";

const root = join(import.meta.dirname, "../..");
const { runs } = Bun.YAML.parse(readFileSync(join(root, "action.yml"), "utf8")) as {
  runs: { main: string; post: string };
};
const temp = mkdtempSync(join(tmpdir(), "kubun-action-"));
afterAll(() => rmSync(temp, { recursive: true, force: true }));

const files = Object.fromEntries(
  ["PATH", "ENV", "OUTPUT", "STATE"].map((name) => [`GITHUB_${name}`, join(temp, name)]),
);
const env = {
  ...process.env,
  ...files,
  RUNNER_TEMP: temp,
  KUBUN_HOME: join(temp, "home"),
  INPUT_START: "true",
};
const lines = (name: string) => readFileSync(join(temp, name), "utf8").trim().split("\n");
const variables = (name: string): Record<string, string> =>
  Object.fromEntries(lines(name).map((line) => line.split(/=(.*)/, 2)));

test.skipIf(lacks("node")).each(["", "--kubeconfig kc"])(
  "later steps find kubun and the cluster, and the end of the job deletes it: %j",
  async (flag) => {
    const main = await run(["node", join(root, runs.main)], {
      cwd: temp,
      env: { ...env, INPUT_ARGS: `--control-plane-only\n  --port 0 ${flag}` },
    });
    try {
      expect(main).toMatchObject({ code: 0 });
      expect(variables("OUTPUT").kubeconfig).toEndWith(flag ? "/kc" : "/admin.kubeconfig");
      const step = {
        ...env,
        ...variables("ENV"),
        PATH: `${lines("PATH").join(":")}:${process.env.PATH}`,
      };
      expect(
        await mustRun(["sh", "-c", 'test -r "$KUBECONFIG" && kubun status'], { env: step }),
      ).toContain("kube-apiserver");
    } finally {
      await mustRun(["node", join(root, runs.post)], {
        env: { ...env, STATE_cluster: variables("STATE").cluster },
      });
    }
    expect(existsSync(variables("OUTPUT")["data-dir"]!)).toBe(false);
  },
);

test.skipIf(lacks("node"))(
  "a wrong input fails the step with an annotation, and leaves nothing to delete",
  async () => {
    const { code, stdout } = await run(["node", join(root, runs.main)], {
      env: { ...env, INPUT_ARGS: "--name dev" },
    });
    expect([code, stdout]).toEqual([
      1,
      expect.stringContaining("::error::args must not have --data-dir or --name"),
    ]);
    expect(await run(["node", join(root, runs.post)], { env })).toMatchObject({
      code: 0,
      stdout: "",
    });
  },
);

test.skipIf(lacks("node"))("the input check fails the step, and annotates the file", async () => {
  writeFileSync(
    join(temp, "app.yaml"),
    "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: App\n",
  );
  const { code, stdout } = await run(["node", join(root, runs.main)], {
    cwd: temp,
    env: {
      ...env,
      GITHUB_ACTIONS: "true",
      GITHUB_WORKSPACE: temp,
      INPUT_CHECK: "app.yaml --kubernetes-version 1.37",
    },
  });
  expect([code, stdout]).toEqual([1, expect.stringContaining("\n::error file=app.yaml,line=4,")]);
});

test.skipIf(lacks("node", "slirp4netns", ...containers))(
  "the inputs of helm/kind-action create a kind cluster, and later steps find kind and kubectl",
  async () => {
    const kubectl = "#!/bin/sh\necho downloaded\n";
    const checksum = Bun.SHA256.hash(kubectl, "hex");
    using mirror = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: ({ url }) => new Response(url.endsWith(".sha256") ? checksum : kubectl),
    });
    const inputs = {
      INPUT_VERSION: "v0.29.0",
      INPUT_KUBECTL_VERSION: "v1.36.2",
      INPUT_KUBECONFIG: "kind.conf",
      INPUT_WAIT: "60s",
    };
    const main = await run(["node", join(root, runs.main)], {
      cwd: temp,
      env: { ...env, ...inputs, KUBUN_KUBECTL_MIRROR: mirror.url.origin },
    });
    try {
      expect(main).toMatchObject({ code: 0 });
      const step = {
        ...env,
        ...variables("ENV"),
        PATH: `${lines("PATH").at(-1)}:${process.env.PATH}`,
      };
      const output = await mustRun(["sh", "-ec", "kind --version; kind get nodes -A; kubectl"], {
        env: step,
      });
      expect(output).toBe("kind version 0.29.0\nchart-testing-control-plane\ndownloaded\n");
      expect(lines("kind.conf")).toContain("current-context: kind-chart-testing");
      expect(existsSync(variables("OUTPUT").kubeconfig!)).toBe(true);
    } finally {
      await mustRun(["node", join(root, runs.post)], {
        env: { ...env, STATE_cluster: variables("STATE").cluster },
      });
    }
    expect(existsSync(variables("OUTPUT")["data-dir"]!)).toBe(false);
  },
  180_000,
);
