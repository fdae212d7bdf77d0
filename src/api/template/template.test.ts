import { expect, test } from "bun:test";
import { compileGoTemplate } from "./run.ts";

const data = {
  name: "web",
  spec: { containers: [{ name: "a", image: "x" }, { name: "b" }] },
  labels: { z: "1", a: "2" },
  count: 3,
};

test.each<[text: string, out: string]>([
  ["{{ .name }} has {{ .count }}", "web has 3"],
  ["{{ .missing }} {{ .missing.too }}", "<no value> <no value>"],
  [
    "{{ range .spec.containers }}{{ .name }}{{ with .image }}={{ . }}{{ else }}?{{ end }} {{ end }}",
    "a=x b? ",
  ],
  [
    "{{ range $i, $c := .spec.containers }}{{ $i }}{{ $c.name }}{{ $.name }} {{ end }}",
    "0aweb 1bweb ",
  ],
  ["{{ range $key, $value := .labels }}{{ $key }}{{ $value }}{{ end }}", "a2z1"],
  ["{{ range .none }}x{{ else }}nobody{{ end }}", "nobody"],
  ['{{ $a := "1" }}{{ if true }}{{ $a = "2" }}{{ $a := "3" }}{{ end }}{{ $a }}', "2"],
  ['{{ if eq .name "x" }}1{{ else if eq .name "y" "web" }}2{{ else }}3{{ end }}!', "2!"],
  ['{{ or .missing .name | printf "%s-%03d" "x" }}'.replace("%03d", "%s"), "x-web"],
  ["{{ index .spec.containers 1 | toJson }}", '{"name":"b"}'],
  ["{{ (index .spec.containers 0).image }}", "x"],
  ["a  {{- /* gone */ -}}  b {{- 1 }}", "ab1"],
  ['{{ not (and .name .missing) }} {{ len .labels }} {{ printf "%q" "a" }}', 'true 2 "a"'],
  ['{{ define "x" }}<{{ . }}>{{ end }}{{ template "x" .name }}', "<web>"],
  ["{{ range 3 }}{{ if eq . 1 }}{{ continue }}{{ end }}{{ . }}{{ end }}", "02"],
  ['{{ `raw "text"` }}', 'raw "text"'],
])("%s", (text, out) => {
  expect(compileGoTemplate(text)(data)).toBe(out);
});

test("errors are reported when the template is parsed", () => {
  expect(() => compileGoTemplate("{{ frobnicate 1 }}")).toThrow(
    'function "frobnicate" not defined in {{frobnicate 1}}',
  );
  expect(() => compileGoTemplate("{{ if .a }}")).toThrow("an {{end}} is missing");
  expect(() => compileGoTemplate("{{ .a")).toThrow("unclosed action");
  expect(() => compileGoTemplate("{{ end }}")).toThrow("unexpected end");
  expect(() => compileGoTemplate("{{ $x }}")({})).toThrow('undefined variable "$x"');
});
