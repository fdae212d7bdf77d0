import { describe, expect, test } from "bun:test";
import { parseDocument } from "../../api/config/documents.ts";
import { planCases } from "./cases.ts";
import { isSameOutput, settingsToReach, unseenSamples } from "./effects.ts";
import { excuseOf } from "./excuses.ts";
import { reduce } from "./reduce.ts";
import { argumentOf, nameOf, type Setting } from "./settings.ts";
import { withFastKeys } from "./templates.ts";
import { unfilledValues } from "./unfilled.ts";
import { type ChartSource, ChartValues } from "./values.ts";

const FILE = "templates/a.yaml";

const chartOf = (valuesText: string, template: string, more: Partial<ChartSource> = {}) =>
  new ChartValues({
    templates: new Map([[FILE, template]]),
    valuesText,
    values: parseDocument(valuesText),
    fixed: [],
    schema: undefined,
    subcharts: [],
    crds: [],
    ...more,
  });

const setting = (name: string, value: unknown): Setting => ({
  path: ["Values", ...name.split(".")],
  value,
});

const casesOf = (chart: ChartValues, base?: ChartValues): string[] =>
  planCases(chart, base).cases.map((settings) =>
    settings
      .map(argumentOf)
      .join(" ")
      .replace(/--set(-json)?=|(?<=sample)-\w{4}/g, ""),
  );

describe("generated cases", () => {
  test.each([
    "{{ if .Values.a }}{{ if .Values.b.c }}{{ end }}{{ end }}",
    "{{ if not .Values.a }}{{ else if (.Values.b).c }}{{ end }}",
    "{{ with .Values.b }}{{ if and $.Values.a .c }}{{ end }}{{ end }}",
    '{{- $b := .Values.b | default dict -}}{{ if .Values.a }}{{ index $b "c" }}{{ end }}',
    '{{ define "h" }}{{ .b.c }}{{ end }}{{ if .Values.a }}{{ include "h" (dict "b" .Values.b) }}{{ end }}',
    "{{/* it's {{ end }} */}}{{ if .Values.a }}{{ `}}` }}{{ .Values.b.c }}{{ end }}",
  ])("flip a switch with the one that encloses it: %s", (template) => {
    const chart = chartOf("{a: false, b: {c: false}}", template);
    expect(chart.readsOf(["Values", "b", "c"])).toHaveLength(1);
    expect(casesOf(chart)[0]).toBe("a=true b.c=true");
  });

  test("take enums from the schema and from conditions", () => {
    const schema = {
      properties: { mode: { $ref: "#/$defs/mode" } },
      $defs: { mode: { enum: ["a", "b", "c"] } },
    };
    expect(casesOf(chartOf("mode: a", "{{ .Values.mode }}", { schema }))).toEqual([
      "mode=b",
      "mode=c",
    ]);
    expect(casesOf(chartOf("mode: a", '{{ if eq .Values.mode "ha" }}{{ end }}'))).toEqual([
      "mode=ha",
    ]);
  });

  test("change ports and counts in one case, but not what the user has set", () => {
    const texts = ["{port: 80, replicas: 1}", "{{ .Values.port }}{{ .Values.replicas }}"] as const;
    expect(casesOf(chartOf(...texts))[0]).toMatch(/^port=2\d{4} replicas=3$/);
    expect(casesOf(chartOf(...texts, { fixed: [["Values", "port"]] }))).toEqual(["replicas=3"]);
  });

  test.each([
    ["extraEnv: []", "{{ toYaml .Values.extraEnv }}", ['extraEnv=[{"name":"sample","value":"a"}]']],
    ["extraEnv: {}", "{{ range .Values.extraEnv }}{{ . }}{{ end }}", ['extraEnv={"sample":"a"}']],
    ["extraEnv: []", "{{ range .Values.extraEnv }}{{ .key }}{{ end }}", []],
    ["tier: ''", "priorityClassName: {{ .Values.tier }}", ["tier=sample"]],
    ["volumeAttributesClassName: ''", "{{ .Values.volumeAttributesClassName }}", []],
    ["greeting: ''", "{{ .Values.greeting }}", []],
  ])("fill %s by its Kubernetes name, in the form that %s takes", (values, template, cases) => {
    expect(casesOf(chartOf(values, template))).toEqual(cases);
  });

  test("keep apart what the chart refuses together", () => {
    const template = '{{ if and .Values.a .Values.b }}{{ fail "one" }}{{ end }}';
    expect(casesOf(chartOf("{a: false, b: false}", template))).toEqual(["a=true", "b=true"]);
  });

  test("have the APIs that templates wait for", () => {
    const template = '{{ if .Capabilities.APIVersions.Has "example.com/v1" }}{{ end }}';
    expect(casesOf(chartOf("", template))).toEqual(["--api-versions=example.com/v1"]);
  });

  test("are bounded, and begin with the template that has changed", () => {
    const modes = [..."bcdefg"];
    const templates = new Map<string, string>(
      modes.flatMap((p) =>
        modes.map(
          (q) =>
            [
              `templates/${p}${q}.yaml`,
              `{{ if and (eq .Values.p "${p}") (eq .Values.q "${q}") }}{{ end }}`,
            ] as const,
        ),
      ),
    );
    const head = chartOf("{p: a, q: a}", "", { templates });
    const base = chartOf("{p: a, q: a}", "", {
      templates: new Map(templates).set("templates/gf.yaml", ""),
    });
    expect(casesOf(head).length).toBeLessThan(20);
    expect(casesOf(head)).not.toContain("p=g q=f");
    expect(casesOf(head, base)[0]).toBe("p=g q=f");
  });
});

test.each([[[7]], [[0, 199]], [[3, 50, 51]]])(
  "a failure is reduced to its causes %j in few tries",
  (causes) => {
    const steps = reduce([...Array(200).keys()], (item) => item < 10);
    let tries = 0;
    let step = steps.next();
    for (; !step.done; tries++) {
      const { value } = step;
      step = steps.next(causes.every((cause) => value.includes(cause)));
    }
    expect(step.value).toEqual(causes);
    expect(tries).toBeLessThan(12 * causes.length);
  },
);

const evidenceFor = (chart: ChartValues, settings: Setting[], message: string) =>
  excuseOf(chart, { settings, problem: { severity: "error", message }, file: FILE, objects: [] })
    ?.evidence;

test.each([
  ["{{ .Values.tls.secret }}", "secretName: Required value", "chart"],
  ["{{ .Values.tls.secret }}", "image: Required value", "wording"],
  ["{{ .Values.tls.secert }}", "secretName: Required value", undefined],
  ["{{ .Values.tls.secret }}", 'volumeMounts[0].name: Not found: "tls"', undefined],
  ["", 'Invalid value: "IPv6": not configured on this cluster', "wording"],
  ["", "ShareProcessNamespace and HostPID cannot both be enabled", undefined],
  ["", "may only be used when `type` is 'LoadBalancer'", undefined],
])("a branch with %j and the error %j has an excuse by: %p", (body, message, evidence) => {
  const chart = chartOf(
    "tls: {enabled: false, secret: ''}",
    `{{ if .Values.tls.enabled }}${body}{{ end }}`,
  );
  expect<unknown>(evidenceFor(chart, [setting("tls.enabled", true)], message)).toBe(evidence);
});

test("the empty values that no case fills are named once, without their parts", () => {
  const chart = chartOf(
    "{a: '', b: {}, c: [], d: x, e: '', unread: ''}",
    "{{ .Values.a }}{{ if .Values.b }}{{ .Values.b.x }}{{ end }}{{ range .Values.c }}{{ .y }}{{ end }}{{ .Values.d }}{{ .Values.e }}",
  );
  expect(unfilledValues(chart, [setting("e", "x")])).toEqual(["a", "b", "c"]);
});

test.each([
  ["", []],
  ["{{ if .Values.a }}{{ if .Values.b.labels }}{{ end }}{{ end }}", ["a"]],
  ["{{ toYaml .Values.b }}", undefined],
  ['{{ include "unknown" . }}', undefined],
  ["{{ if .Release.IsUpgrade }}{{ .Values.b.labels }}{{ end }}", undefined],
])("a value can be shown to have no effect in %j with %j", (template, names) => {
  const chart = chartOf("{a: false, b: {labels: {}}}", template);
  expect(settingsToReach(chart, setting("b.labels", { c: "d" }))?.map(nameOf)).toEqual(names);
});

test.each([
  ["{{ .Values.replicaCount }}", ["replicas"]],
  ["{{ .Values.replicas }}", []],
])("a number of replicas may have no effect in %j: %j", (template, names) => {
  const renderings = [{ settings: [setting("replicas", 4)], text: "" }];
  expect(unseenSamples(chartOf("replicas: 2", template), renderings).map(nameOf)).toEqual(names);
});

test("random lines and empty fields are no effect of a value", () => {
  expect(isSameOutput("a: 1\nb: x", "a: 1\nb: y", "a: 1\nlabels:\n  {}\nb: z")).toBe(true);
  expect(isSameOutput("a: 1\nb: x", "a: 1\nb: y", "a: 2\nb: z")).toBe(false);
});

test.each([
  ['{{ (lookup "v1" "Secret" "a" .Values.existingSecret).data.a }}', true],
  ["{{ if .Values.existingSecret }}{{ .Values.misspelled.a }}{{ end }}", false],
])("whether %j fails only for lack of the user's object: %p", (template, lacks) => {
  const chart = chartOf("existingSecret: ''", template);
  const message = "nil pointer evaluating interface {}.a";
  expect(evidenceFor(chart, [setting("existingSecret", "b")], message) === "chart").toBe(lacks);
});

test("only the calls that generate a key are made faster", () => {
  const others = 'a=genCA {{ .Values.genCA }} {{ print "(genCA" }} {{ 1 | genCA "a" }}';
  expect(withFastKeys(`{{ $ca := genCA "a" 1 }} ${others}`)).toBe(
    `{{ $ca := genPrivateKey "ecdsa" | genCAWithKey "a" 1 }} ${others}`,
  );
});
