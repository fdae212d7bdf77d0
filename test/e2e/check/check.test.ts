// `kubun check` with Helm, kustomize and Git. src/library/check.test.ts has the verdicts.
//
// @peers helm
// @on-deno a chart is upgraded from a Git revision
import { expect, test } from "bun:test";
import { chmodSync, existsSync, readdirSync, readFileSync } from "node:fs";

import { join } from "node:path";
import { deployment, fileOf, job, object, reading } from "../../../src/check/testing.ts";
import { identifyProcess } from "../../../src/platform/process.ts";
import { executable } from "../../../src/testing/executable.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import { chartYaml, hook, Project } from "../support/check-project.ts";

test("a chart is upgraded from a Git revision, with that revision's values, and nothing is left or changed", async () => {
  using project = new Project({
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
    stdout: `Checked 2 pods
Kubernetes 1.35; 5 objects
✓ install
✗ upgrade from main
  chart/templates/web.yaml: Deployment web: spec.selector: field is immutable
    changes the label "tier" from "a" to "b"
✓ drain
✓ uninstall
✓ next upgrade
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
  using project = new Project({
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
  using project = new Project({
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
    using project = new Project({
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
  using project = new Project({ "web.yaml": [deployment("web")] });
  await project.commit();
  expect(await project.check(["-", "--base=web.yaml"], fileOf([deployment("web")]))).toMatchObject({
    code: 0,
    stdout:
      "Checked 1 pod\nKubernetes 1.35; 1 object\n✓ install\n✓ upgrade from web.yaml\n  restarts nothing; deletes nothing\n✓ drain\n✓ uninstall\n",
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
    using project = new Project({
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
