// `kubun check` with generated cases, on what a change breaks, and on what it does not trust.
//
// @long
// @reads src/check/ src/library/check src/api/rules/references/ src/cmd/workloads/check.ts
// @peers helm
import { describe, expect, test } from "bun:test";
import { chmodSync, existsSync } from "node:fs";
import { join } from "node:path";
import {
  claimSpec,
  deployment,
  fileOf,
  jobSpec,
  mounting,
  object,
  reading,
  secret,
  service,
  statefulSet,
  workload,
} from "../../../src/check/testing.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { chart, ONE_NAME, Project, printing, refusing, tiered } from "../support/check-project.ts";
import { helm } from "../support/tools.ts";

const optional = (path: string, objects: object[]) => ({
  ...chart(path, [deployment("main")]),
  [`${path}/values.yaml`]: "metrics: {enabled: false}\n",
  [`${path}/templates/metrics.yaml`]: `{{ if .Values.metrics.enabled }}\n${fileOf(objects)}\n{{ end }}`,
});

const unmounted = deployment("web", {
  container: { volumeMounts: [{ name: "metrics", mountPath: "/a" }] },
});

describe("generated cases", () => {
  test("find nothing in a new chart, and render all of it", async () => {
    using project = new Project({});
    const { stdout } = await project.bash("helm create web >&2; check web -ojson");
    expect(JSON.parse(stdout)).toMatchObject({ findings: [], coverage: { neverRendered: [] } });
  });

  test("fail for one switch without a base, name what is old, and can be turned off", async () => {
    using project = new Project(optional("web", [unmounted]));
    expect(await project.check(["web", ONE_NAME])).toMatchObject(
      printing(
        1,
        `✗ with metrics.enabled=true
  web/templates/metrics.yaml: Deployment web: spec.template.spec.containers[0].volumeMounts[0].name: Not found: "metrics"
Rendered 2 of 2 templates in 2 cases.\n`,
      ),
    );
    expect(await project.check(["web", "--base=web", ONE_NAME])).toMatchObject(
      printing(1, "this is old"),
    );
    expect((await project.check(["web", "--set=a=b", ONE_NAME])).stdout).not.toContain("metrics");
    project.write({ ".kubun-check.yaml": "generate: false\n" });
    expect((await project.check([".", ONE_NAME])).stdout).not.toContain("metrics");
  });

  const reader = (name: string) => [
    secret("db"),
    deployment("web", { container: reading(name, "password") }),
  ];

  test.each([
    ["Not found", [deployment("web")], [unmounted]],
    [
      "must be lowercase",
      [deployment("web")],
      [deployment("web", { container: { image: "Web" } })],
    ],
    ["field is immutable", tiered("a"), tiered("b")],
    ["Secret credentials does not exist", reader("db"), reader("credentials")],
  ])("fail a change that the base passes: %s", async (message, before, after) => {
    using project = new Project(optional("charts/web", before));
    await project.commit();
    project.write(optional("charts/web", after));
    const { code, stdout } = await project.check([".", "--base=main", "-ojson", ONE_NAME]);
    expect([code, JSON.parse(stdout).findings]).toMatchObject([
      1,
      [
        {
          severity: "error",
          with: ["--set=metrics.enabled=true"],
          message: expect.stringContaining(message),
        },
      ],
    ]);
  });

  const claim = object("v1/PersistentVolumeClaim", "data", { spec: claimSpec() });
  const keeper = deployment("web", {
    pod: mounting("mine"),
    container: { volumeMounts: [{ name: "data", mountPath: "/data" }] },
  });

  test.each([
    [1, "the upgrade deletes this PVC", [claim], /metrics/g, "storage"],
    [1, "although it is still used", reader("db"), /.*"kind":"Secret".*/, ""],
    [1, "nothing mounts its PVC", [statefulSet("db", "1Gi")], /\.enabled/, ".enable"],
    [0, "metrics.enabled is declared, but", [secret("a")], /\.enabled/, ".enable"],
    [0, "leaves the PVC mine for yours", [keeper], /mine/, "yours"],
    [1, "no longer mounts its PVC", [keeper], /,"volumeMounts":.*?\]/, ""],
    [0, "the chart now refuses: gone", [secret("a")], /(?=\{\{ end)/, '{{ fail "gone" }}'],
  ])("keep the values of existing releases: %d, %s", async (code, text, objects, old, next) => {
    const files = optional("web", objects);
    using project = new Project(files);
    await project.commit();
    for (const [name, content] of Object.entries(files))
      if (typeof content === "string") project.write({ [name]: content.replace(old, next) });
    expect(await project.check(["web", "--base=main", ONE_NAME])).toMatchObject(
      printing(code, text),
    );
  });

  test("get the next upgrade", async () => {
    using project = new Project(optional("web", tiered("{{ .Chart.Version }}")));
    expect((await project.check(["web", ONE_NAME])).stdout).toMatch(
      /✗ with metrics.enabled=true\n.*immutable.*next version/s,
    );
  });

  test("find lost data behind an error that a major version accepts", async () => {
    using project = new Project(optional("web", [claim]));
    await project.commit();
    project.write({
      ...optional("web", []),
      ...chart("web", tiered("b", "main"), { version: "2.0.0" }),
    });
    expect(await project.check([".", "--base=main", ONE_NAME])).toMatchObject(
      printing(1, "deletes this PVC"),
    );
  });

  test("do not blame the mount of a volume that lacks a second value", async () => {
    const web = deployment("web", {
      pod: { volumes: [{ name: "a", secret: { secretName: "{{ .Values.source }}" } }] },
      container: { volumeMounts: [{ name: "a", mountPath: "/a" }] },
    });
    using project = new Project({
      ...optional("web", [web]),
      "web/values.yaml": "{metrics: {enabled: false}, source: ''}",
    });
    expect(JSON.parse((await project.check(["web", "-ojson", ONE_NAME])).stdout).findings).toEqual(
      [],
    );
  });

  test("upgrade a late case that has changed, with certificates, and list what none renders", async () => {
    const release = (path: string, tier: string) => ({
      ...chart(
        path,
        `{{ $ca := genCA "a" 1 }}{{ $cert := genSignedCert "b" nil nil 1 $ca }}
{{ if has .Values.mode (list "b" "c" "d" "e") }}{{ else if eq .Values.mode "f" }}
${fileOf(tiered(tier))}
{{ end }}
---
${fileOf([secret("a")])}`,
      ),
      [`${path}/values.yaml`]: "mode: a\n",
      [`${path}/templates/route.yaml`]: `{{ if .Values.route }}${fileOf([secret("b")])}{{ end }}`,
    });
    using project = new Project({ ...release("web", "b"), ...release("old/web", "a") });
    expect(await project.check(["web", "--base=old/web", ONE_NAME])).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(
        /with mode=f\n.*immutable.*Never rendered: templates.route.yaml/s,
      ),
    });
  });

  test("report a broken block and a value without effect, but no refusal, second value or other form", async () => {
    using project = new Project({
      ...chart(
        "web",
        `apiVersion: v1
kind: ServiceAccount
metadata:
  name: web
  {{- with .Values.labels }}
  labels: {{ toJson .Values.labels }}
  {{- end }}
imagePullSecrets:
{{- range .Values.pullSecrets }}
- name: {{ . | lower }}
{{- end }}
{{- if .Values.legacy | toJson | eq "true" }}{{ fail "legacy is gone" }}{{ end }}
{{- if .Values.alias.enabled }}
---
${fileOf([object("v1/Service", "a", { spec: { type: "ExternalName", externalName: "{{ .Values.alias.target }}" } })])}
{{- end }}`,
      ),
      "web/values.yaml":
        "{labels: {}, annotations: {}, pullSecrets: [], legacy: false, alias: {enabled: false, target: ''}}",
    });
    expect(
      JSON.parse((await project.check(["web", "-ojson", ONE_NAME])).stdout).findings,
    ).toMatchObject([
      {
        line: 6,
        with: [expect.stringContaining("labels=")],
        message: expect.stringContaining("nil pointer"),
      },
      {
        file: "web/values.yaml",
        message: "annotations is declared, but setting it changes nothing",
      },
    ]);
  });
});

test.each([
  ['from "2.4" to "2.5"', tiered("{{ .Chart.AppVersion }}")],
  [
    "must be no more than 52 characters",
    [
      object("batch/v1/CronJob", "{{ .Release.Name }}-nightly-database-maintenance", {
        spec: { schedule: "@daily", jobTemplate: { spec: jobSpec("a") } },
      }),
    ],
  ],
  [
    "in the namespace default, and the input has it in elsewhere",
    [
      object("v1/ServiceAccount", "web"),
      object("rbac.authorization.k8s.io/v1/ClusterRoleBinding", "web", {
        roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "view" },
        subjects: [{ kind: "ServiceAccount", name: "web", namespace: "default" }],
      }),
    ],
  ],
])(
  "the next appVersion, a long name and another namespace fail with %j, also in a change",
  async (text, objects) => {
    using project = new Project({
      ...chart("web", objects, { appVersion: "2.4" }),
      ...chart("old/web", [secret("a")]),
    });
    expect(await project.check(["web"])).toMatchObject(printing(1, text));
    expect(await project.check(["web", "--base=old/web"])).toMatchObject(printing(1, text));
  },
);

describe("a change", () => {
  const args = [".", "--base=main", ONE_NAME];

  test("fails if the defaults no longer render", async () => {
    using project = new Project({
      ...chart("web", [deployment("web")]),
      "web/values.yaml": "size: 80\n",
      "web/ci/a-values.yaml": "size: '81'\n",
    });
    await project.commit();
    project.write({ "web/values.schema.json": '{"properties": {"size": {"type": "string"}}}' });
    expect(await project.check(args)).toMatchObject(printing(1, "no longer renders"));
  });

  test("is not blamed for defaults that never installed, or for old warnings", async () => {
    using project = new Project(
      chart("web", [
        deployment("web", { container: { name: "{{ .Values.name }}" } }),
        service("other"),
      ]),
    );
    await project.commit();
    project.write({ "web/README.md": "" });
    expect(await project.check(args)).toMatchObject(printing(1, "this is old: main has it too"));
    project.write({ "web/ci/a-values.yaml": "name: a\n" });
    expect(await project.check(args)).toMatchObject(
      printing(
        0,
        "Not shown: 1 warning that main has too (see -o json)\nNot checked: web: its defaults, which do not install",
      ),
    );
  });

  test("is told that a StatefulSet's name was always too long", async () => {
    const release = (image: string) =>
      chart("web", [
        workload("StatefulSet", "{{ .Release.Name }}-database-of-the-application", {
          container: { image },
        }),
      ]);
    using project = new Project(release("db:1"));
    await project.commit();
    project.write(release("db:2"));
    expect(await project.check([".", "--base=main"])).toMatchObject(printing(1, "this is old"));
  });

  test("of the version accepts no lost data, and nothing under --strict", async () => {
    const release = (version: string, tier: string, claim: string) =>
      chart(
        "web",
        [...tiered(tier), object("v1/PersistentVolumeClaim", claim, { spec: claimSpec() })],
        { version },
      );
    using project = new Project(release("0.4.0", "a", "data"));
    await project.commit();
    for (const tier of ["a", "b"]) {
      project.write(release("0.5.0", tier, "files"));
      expect(await project.check(args)).toMatchObject(printing(1, "the upgrade deletes this PVC"));
    }
    project.write(release("0.5.0", "b", "data"));
    expect(await project.check([...args, "--strict"])).toMatchObject(printing(1, "immutable"));
  });

  test("of a dependency's range needs a new Chart.lock, also with a repository of ct.yaml", async () => {
    const needing = (version: string) =>
      chart("web", [], {
        dependencies: [
          {
            name: "db",
            version,
            repository: "@own",
            alias: "store",
            tags: ["a"],
            "import-values": [{ parent: "a", child: "b" }],
          },
        ],
      });
    using project = new Project({
      ...needing(">=1.0.0 <2.0.0"),
      ...chart("1/db", tiered("a")),
      ...chart("2/db", tiered("b"), { version: "2.0.0" }),
    });
    using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: ({ url }) => new Response(Bun.file(join(project.path, "repo", new URL(url).pathname))),
    });
    project.write({ "ct.yaml": `chart-repos: ["own=${server.url.origin}"]\n` });
    const script = `helm package 1/db 2/db -d repo; helm repo index repo; helm repo add own ${server.url.origin}
      helm dependency update web; helm repo remove own; check web ${ONE_NAME}`;
    expect(await project.bash(script)).toMatchObject({ code: 0 });
    await project.commit();
    project.write(needing("2.x.x"));
    expect(await project.check(["web", "--base=main", ONE_NAME])).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/Chart.lock\) is out of sync.*field is immutable/s),
    });
  });
});

describe.skipIf(lacks("kubectl"))("a kustomization", () => {
  const local = { ...chart("prod/charts/web", tiered("a")), "prod/charts/web/values.yaml": "" };

  test("cannot give Helm a plugin or a flag", async () => {
    const plugin = "prod/home/.data/plugins/own";
    using project = new Project(local);
    project.write({
      [`${plugin}/plugin.yaml`]:
        "name: own\nversion: 1.0.0\ndownloaders: [{command: run, protocols: [own]}]\n",
      [`${plugin}/run`]: `#!/bin/sh\ntouch ${project.path}/ran\n`,
      "prod/kustomization.yaml":
        "helmGlobals: {configHome: prod/home}\nhelmCharts: [{name: db, repo: 'own://a'}]\n",
    });
    chmodSync(join(project.path, plugin, "run"), 0o755);
    expect(await project.check(["prod"])).toMatchObject(refusing(/protocol handler/));
    expect(existsSync(join(project.path, "ran"))).toBe(false);
    project.write({
      "prod/kustomization.yaml": "helmCharts: [{name: web, releaseName: --post-renderer=run}]\n",
    });
    expect(await project.check(["prod"])).toMatchObject(refusing(/may not pass --post-renderer/));
  });

  test("reads a file above its directory as Flux does, but none outside of the repository", async () => {
    using project = new Project({
      ...local,
      "../outside.yaml": [secret("outside")],
      "shared/web.yaml": [service("alone")],
      "prod/kustomization.yaml": "resources: [../shared/web.yaml]\n",
    });
    await project.commit();
    expect(await project.check(["prod"])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /only Flux reads: shared.web.yaml\n {2}shared.web.yaml:1: Service alone/,
      ),
    });
    await project.bash(
      "ln -s ../../outside.yaml prod/link.yaml; ln -s ../../outside.yaml shared/link.yaml",
    );
    for (const path of ["../../outside.yaml", "link.yaml"]) {
      project.write({
        "prod/kustomization.yaml": `resources: [${path}]\nhelmCharts: [{name: web, releaseName: web}]\n`,
      });
      expect(await project.check(["prod"])).toMatchObject(refusing(/is outside of the repository/));
    }
    expect(await project.check(["shared"])).toMatchObject(
      refusing(/is a link out of the repository/),
    );
  });
});

test("neither ct.yaml nor a link in an archive leads to a file outside", async () => {
  using project = new Project({
    ...chart("web", [secret("a")]),
    "../outside.yaml": [secret("b")],
    "ct.yaml": "helm-extra-set-args: --set-file a=../outside.yaml\n",
  });
  expect(await project.check(["."])).toMatchObject(refusing(/must name a file of the repository/));
  const script = `ln -s "$PWD/../outside.yaml" web/templates; tar czf web.tgz web; check web.tgz ${ONE_NAME}`;
  expect(await project.bash(script)).toMatchObject(printing(0, "; 1 object\n"));
});

test("a directory of a commit is not taken for a bare repository, with its configuration", async () => {
  using project = new Project({
    "app/a.yaml": [secret("a")],
    "app/HEAD": "ref: refs/heads/main\n",
    "app/objects/empty": "",
    "app/refs/empty": "",
    "app/config": "[core]\nrepositoryformatversion = 0\nbare = false\nworktree = .\n",
  });
  await project.commit();
  expect(await project.check(["app", "--base=main"])).toMatchObject(
    refusing(/cannot use bare repository/),
  );
});

test("a part of a chart is refused with the chart's directory", async () => {
  using project = new Project(optional("web", []));
  expect(await project.check(["web/values.yaml"])).toMatchObject(
    refusing(/name the directory web$/m),
  );
});

test("a refusal after which Helm goes on gets a warning", async () => {
  const admission = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy";
  const rule = {
    apiGroups: [""],
    apiVersions: ["v1"],
    operations: ["DELETE"],
    resources: ["configmaps"],
  };
  using project = new Project({
    ...chart("web", [secret("a")]),
    ...chart("old/web", [secret("a"), object("v1/ConfigMap", "b")]),
    // Helm 3 only logs a deletion that fails in an upgrade, and the tests have Helm 4.
    "bin/helm": `#!/bin/sh\n"${helm()}" "$@" || [ "$1" = upgrade ]\n`,
    "policy.yaml": [
      object(admission, "keep", {
        spec: {
          matchConstraints: { resourceRules: [rule] },
          validations: [{ expression: "false", message: "ConfigMaps stay" }],
        },
      }),
      object(`${admission}Binding`, "keep", {
        spec: { policyName: "keep", validationActions: ["Deny"] },
      }),
    ],
  });
  chmodSync(join(project.path, "bin/helm"), 0o755);
  const { stdout } = await project.check([
    "web",
    "--base=old/web",
    "--with=policy.yaml",
    "-ojson",
    ONE_NAME,
  ]);
  expect(JSON.parse(stdout).findings[0]).toMatchObject({
    severity: "warning",
    message: expect.stringContaining("ConfigMaps stay"),
    details: ["Helm goes on after this refusal"],
  });
});
