// `kubun check` with Helm, kustomize and Git. src/library/check.test.ts has the verdicts.
//
// @peers helm
// @on-deno a chart is upgraded from a Git revision
import { afterAll, expect, test } from "bun:test";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { deployment, fileOf, job, object, reading } from "../../src/check/testing.ts";
import { identifyProcess, mustRun, run } from "../../src/platform/process.ts";
import { executable } from "../../src/testing/executable.ts";
import { lacks } from "../../src/testing/needs.ts";
import { eventually, until } from "../../src/testing/until.ts";
import { helm } from "./support/tools.ts";

const top = mkdtempSync(join(tmpdir(), "kubun-test-"));
afterAll(() => rmSync(top, { recursive: true, force: true }));

/** A working directory, with a home and a temporary directory of its own. */
class Project {
  readonly path = mkdtempSync(join(top, "project-"));
  readonly home = mkdtempSync(join(top, "home-"));
  readonly env = {
    PATH: `${this.path}/bin:${dirname(helm())}:${process.env.PATH}`,
    HOME: this.home,
    TMPDIR: this.home,
    // The check must not use these.
    KUBECONFIG: join(this.path, "absent"),
    HELM_KUBECONTEXT: "production",
    HELM_NAMESPACE: "production",
  };

  constructor(files: Record<string, string | object[]>) {
    this.write(files);
  }

  write(files: Record<string, string | object[]>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.path, name)), { recursive: true });
      writeFileSync(join(this.path, name), typeof content === "string" ? content : fileOf(content));
    }
  }

  git(...args: string[]): Promise<string> {
    const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    return mustRun(["git", ...identity, ...args], { cwd: this.path, env: this.env });
  }

  async commit(): Promise<void> {
    await this.git("init", "--initial-branch=main");
    await this.git("add", ".");
    await this.git("commit", "--message=base");
  }

  check(args: string[], input?: string) {
    const command = [executable, "check", "--kubernetes-version=1.35", ...args];
    return run(command, { cwd: this.path, env: this.env, input });
  }
}

const chartYaml = (more = ""): string => `apiVersion: v2\nname: web\nversion: 1.0.0\n${more}`;
const hook = (events: string) => ({ annotations: { "helm.sh/hook": events } });

test("a chart is upgraded from a Git revision, with that revision's values, and nothing is left or changed", async () => {
  const project = new Project({
    ".gitignore": "charts/\n",
    "chart/Chart.yaml": chartYaml("dependencies: [{name: db, version: 1.0.0}]\n"),
    "chart/charts/db/Chart.yaml": chartYaml().replace("web", "db"),
    "chart/charts/db/templates/secret.yaml": [
      object("v1/Secret", "db", { stringData: { password: "p" } }),
    ],
    "chart/templates/web.yaml": [
      deployment("web", {
        labels: { tier: "{{ .Values.tier }}" },
        container: reading("db", "password"),
      }),
    ],
    "chart/templates/migrate.yaml": [
      job("migrate", {
        metadata: hook("pre-install,pre-upgrade,pre-delete"),
        spec: { ttlSecondsAfterFinished: 0 },
      }),
    ],
    "chart/templates/class.yaml": [
      object("storage.k8s.io/v1/StorageClass", "standard", { provisioner: "kubun.dev/local" }),
    ],
    "chart/templates/monitor.yaml": [object("example.com/v1/Monitor", "web")],
    "production.yaml": "tier: a\n",
  });
  await project.commit();
  project.write({ "production.yaml": "tier: b\n" });
  const index = readFileSync(join(project.path, ".git/index"));
  expect(
    await project.check(["./chart/", "--base=main", "-f", "production.yaml", "-n", "shop"]),
  ).toEqual({
    code: 1,
    stderr: "",
    stdout: `Kubernetes 1.35; 5 objects
✓ install
✗ upgrade from main
  chart/templates/web.yaml: Deployment web: spec.selector: field is immutable
    changes the label "tier" from "a" to "b"
✓ drain
✓ uninstall
Not checked:
  Namespace shop is assumed to exist
  main is assumed to use the working tree's copy of the chart db
  no operator acts on Monitor (example.com)
  the CRD of Monitor (example.com) is assumed, and accepts any fields
`,
  });
  expect(readFileSync(join(project.path, ".git/index"))).toEqual(index);
  expect(await project.git("status", "--short")).toBe(" M production.yaml\n");
  expect(readdirSync(project.home)).toEqual([]);
});

test("a hook that cannot end is an error, without Helm's timeout", async () => {
  const project = new Project({
    "Chart.yaml": chartYaml(),
    "templates/account.yaml": [object("v1/ServiceAccount", "web")],
    "templates/migrate.yaml": [
      job("migrate", { metadata: hook("pre-install"), pod: { serviceAccountName: "web" } }),
    ],
  });
  const { code, stdout } = await project.check([".", "-ojson"]);
  expect([code, JSON.parse(stdout).findings]).toMatchObject([
    1,
    [
      {
        file: "templates/migrate.yaml",
        message: expect.stringContaining('serviceaccount "web" not found'),
        details: ["Helm waits for this pre-install hook"],
      },
    ],
  ]);
});

test("a removed API fails a chart, and a template that does not render ends the check", async () => {
  const project = new Project({
    "Chart.yaml": chartYaml(),
    "templates/old.yaml": [object("batch/v1beta1/CronJob", "old")],
  });
  expect(await project.check(["."])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(
      'templates/old.yaml: CronJob old: no matches for kind "CronJob" in version "batch/v1beta1"',
    ),
  });
  project.write({ "templates/old.yaml": "\n{{ nonsense }}\n" });
  expect(await project.check(["."])).toEqual({
    code: 2,
    stdout: "",
    stderr: expect.stringContaining("templates/old.yaml:2"),
  });
});

test.skipIf(lacks("kubectl"))(
  "a kustomization's finding has the line of its base's file",
  async () => {
    const service = (clusterIP: string): string =>
      `kind: Service\napiVersion: v1\nmetadata: {name: web}\nspec:\n  ports: [{port: 80}]\n  clusterIP: ${clusterIP}\n`;
    const project = new Project({
      "base/kustomization.yaml": "resources: [service.yaml]\n",
      "base/service.yaml": service('""'),
      "prod/kustomization.yaml": "resources: [../base]\nnamePrefix: prod-\n",
    });
    await project.commit();
    project.write({ "base/service.yaml": service("None") });
    expect(await project.check(["prod", "--base=HEAD"])).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(
        /\n {2}base\/service\.yaml:\d: Service prod-web: spec\.clusterIPs\[0\]: may not change once set/,
      ),
    });
  },
);

test("standard input is checked, and an unknown base or path ends the check", async () => {
  const project = new Project({ "web.yaml": [deployment("web")] });
  await project.commit();
  expect(await project.check(["-", "--base=web.yaml"], fileOf([deployment("web")]))).toMatchObject({
    code: 0,
    stdout: "Kubernetes 1.35; 1 object\n✓ install\n✓ upgrade from web.yaml\n✓ drain\n✓ uninstall\n",
  });
  expect(await project.check(["web.yaml", "--base=mian"])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("the base mian is neither a path nor a Git revision"),
  });
  expect(await project.check(["wbe.yaml"])).toMatchObject({
    code: 2,
    stderr: "kubun: wbe.yaml: no such file or directory\n",
  });
});

test.each(["SIGINT", "SIGKILL"] as const)(
  "%s leaves no file and no Helm behind",
  async (signal) => {
    // This Helm never ends, so that the signal arrives while it runs.
    const project = new Project({
      "chart/Chart.yaml": chartYaml(),
      "bin/helm": "#!/bin/sh\necho $$ > pid.new && mv pid.new pid && exec sleep 1000\n",
    });
    chmodSync(join(project.path, "bin/helm"), 0o755);
    const command = [executable, "check", "chart", "--kubernetes-version=1.35"];
    await using kubun = Bun.spawn(command, { cwd: project.path, env: project.env });
    const pidFile = join(project.path, "pid");
    const pid = await until(
      "Helm to start",
      () => existsSync(pidFile) && Number(readFileSync(pidFile, "utf8")),
    );
    expect(readdirSync(project.home)).toHaveLength(1);
    kubun.kill(signal);
    expect(await kubun.exited).toBe(signal === "SIGINT" ? 130 : 137);
    await eventually(() =>
      expect([identifyProcess(pid), readdirSync(project.home)]).toEqual([undefined, []]),
    );
  },
);
