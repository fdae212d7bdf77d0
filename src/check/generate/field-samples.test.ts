import { expect, test } from "bun:test";
import { parseDocument } from "../../api/config/documents.ts";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import { ChartValues } from "./values.ts";

const pod = (spec: string): string => `apiVersion: apps/v1
kind: Deployment
spec:
  template:
    spec:
${spec.replace(/^(?!\{\{)/gm, "      ")}
`;

const container = (fields: string): string =>
  pod(`containers:\n- name: main\n${fields.replace(/^(?!\{\{)/gm, "  ")}`);

const widgets = {
  spec: {
    group: "example.com",
    names: { kind: "Widget" },
    versions: [
      {
        name: "v1",
        schema: {
          openAPIV3Schema: parseDocument(`
type: object
properties:
  spec:
    type: object
    properties:
      host: {type: integer, minimum: 10}
      interval: {type: string, pattern: "^[0-9]+s$"}
      rules:
        type: array
        items:
          type: object
          required: [action, weight]
          properties: {action: {type: string, enum: [keep, drop]}, weight: {type: integer}}`),
        },
      },
    ],
  },
} as CustomResourceDefinition;

const widget = (spec: string): string =>
  `apiVersion: example.com/v1\nkind: Widget\nspec:\n  ${spec}`;

/** The first sample of the only value, without the part of its name that is a hash. */
function sampleOf(valuesText: string, template: string): unknown {
  const values = parseDocument(valuesText) as object;
  const chart = new ChartValues({
    templates: new Map([["templates/a.yaml", template]]),
    valuesText,
    values,
    fixed: [],
    schema: undefined,
    subcharts: [],
    crds: [widgets],
  });
  const [sample = null] = chart.formsOf(["Values", ...Object.keys(values)]);
  return JSON.parse(JSON.stringify(sample).replace(/(?<=sample)-\w{4}/g, ""));
}

const header = [{ name: "sample", value: "sample" }];
const probe = (headers: string): string =>
  container(`livenessProbe:\n  httpGet:\n    httpHeaders:\n${headers}`);

test.each<[string, string, string, unknown]>([
  [
    "a pod's hostname has no dots",
    "hostname: ''",
    pod("hostname: {{ .Values.hostname }}"),
    "sample",
  ],
  [
    "the field counts, not the name",
    "host: ''",
    pod("subdomain: {{ .Values.host | quote }}"),
    "sample",
  ],
  [
    "an Ingress's host has dots",
    "a: ''",
    'kind: Ingress\nspec:\n  rules:\n  - host: "{{ .Values.a }}"\n',
    "sample.example.com",
  ],
  ["a list of structs", "a: []", probe("{{ toYaml .Values.a | indent 12 }}"), header],
  ["a block with a wrong indent", "a: []", probe("{{ toYaml .Values.a | indent 2 }}"), header],
  [
    "a list that a template ranges over",
    "a: []",
    probe("{{ range .Values.a }}\n    - name: {{ .key }}\n      value: {{ .text }}\n{{ end }}"),
    [{ key: "sample", text: "sample" }],
  ],
  [
    "a list that continues the template's own",
    "a: []",
    container("env:\n- name: A\n  value: b\n{{- toYaml .Values.a | nindent 8 }}"),
    [{ name: "sample", value: "a" }],
  ],
  [
    "a value that a helper prints",
    "a: []",
    `{{ define "h" }}{{ toYaml .value }}{{ end }}${pod('tolerations: {{- include "h" (dict "value" .Values.a) | nindent 8 }}')}`,
    [{ key: "sample", operator: "Exists" }],
  ],
  ["an enum", "a: ''", container("imagePullPolicy: {{ .Values.a }}"), "Always"],
  ["a quantity", "a: ''", container("resources:\n  limits:\n    memory: {{ .Values.a }}"), "37Mi"],
  ["a path", "a: null", container("workingDir: {{ .Values.a }}"), "/sample"],
  [
    "the resources of a PVC",
    "resources: {}",
    "kind: PersistentVolumeClaim\nspec:\n  resources: {{ toJson .Values.resources }}",
    { requests: { storage: "37Mi" } },
  ],
  ["a CRD's minimum", "host: null", widget("host: {{ .Values.host }}"), 10],
  ["a CRD's pattern", "a: ''", widget("interval: {{ .Values.a }}"), "30s"],
  [
    "a CRD's struct",
    "a: []",
    widget("rules: {{ toJson .Values.a }}"),
    [{ action: "keep", weight: 2 }],
  ],
  [
    "a block that a wrong indent moves into another list keeps its name's sample",
    "extraEnv: []",
    container("env:\n- name: A\n{{- toYaml .Values.extraEnv | nindent 6 }}"),
    [{ name: "sample", value: "a" }],
  ],
  ["a part of a text has none", "a: ''", container("image: web:{{ .Values.a }}"), null],
  ["the start of a text has none", "a: ''", container("workingDir: {{ .Values.a }}/b"), null],
  [
    "a text that the template parses has none",
    "a: ''",
    container('{{ if semverCompare ">1" .Values.a }}{{ end }}\nimage: {{ .Values.a }}'),
    null,
  ],
  [
    "a struct that shares its fields with the template has none",
    "a: {}",
    pod("{{- toYaml .Values.a | nindent 6 }}\ncontainers: []"),
    null,
  ],
])("a sample comes from its field: %s", (_, values, template, sample) => {
  expect(sampleOf(values, template)).toEqual(sample);
});
