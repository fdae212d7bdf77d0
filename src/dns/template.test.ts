import { expect, test } from "bun:test";
import { readCorefile } from "./corefile/corefile.ts";
import { typeNumber } from "./model/types.ts";
import { parseRecord } from "./record-text.ts";
import { answerFromTemplates } from "./template.ts";
import { Rcode, type Reply } from "./wire.ts";

function ask(directives: string, name: string, type = "A"): Reply | undefined {
  const { servers } = readCorefile(`. {\n${directives}\n}`, {
    domain: "cluster.local",
    env: {},
    readGlob: () => new Map(),
    readFile: () => "",
    validatePath: () => {},
  });
  return answerFromTemplates(servers[0]!.templates!, name, typeNumber(type)!);
}

const hexTemplate = (option = ""): string => `template IN A test {
  match ^(\\d+)-(?P<hex>[[:xdigit:]]+)[.]
  answer "{{ .Name }} 1m {{ .Class }} {{ .Type }} 192.0.{{ index .Match 1 }}.{{ parseInt .Group.hex 16 8 }}"
  authority "{{ .Zone }} IN SOA ns.{{ .Zone }} admin.{{ .Zone }} (1 60 60 1h 60)"
  ${option}
}`;

test("a template makes records from the groups of its pattern", () => {
  expect(ask(hexTemplate(), "2-ff.test")).toMatchObject({
    answers: [{ name: "2-ff.test", ttl: 60, data: { address: Uint8Array.of(192, 0, 2, 255) } }],
    authorities: [
      { name: "test", ttl: 3600, data: { mname: "ns.test", numbers: [1, 60, 60, 3600, 60] } },
    ],
  });
  expect(() => ask(hexTemplate(), "2-fff.test")).toThrow("8 bits");
});

test("other zones and types pass, and other names only with fallthrough", () => {
  expect(ask(hexTemplate(), "2-ff.example")).toBeUndefined();
  expect(ask(hexTemplate(), "2-ff.test", "AAAA")).toBeUndefined();
  expect(ask(hexTemplate(), "www.test")?.rcode).toBe(Rcode.SERVFAIL);
  expect(ask(hexTemplate("fallthrough"), "www.test")).toBeUndefined();
});

test("a template without records suppresses a type", () => {
  expect(ask("template ANY AAAA", "a.test", "AAAA")).toMatchObject({ rcode: 0, answers: [] });
});

test.each([
  ["template IN B", "line 2: template: B is not a record type"],
  ["template IN A {\nmatch (\n}", "line 3: match:"],
  ['template IN A {\nanswer "{{ nothing }}"\n}', "line 3: answer:"],
  ['template IN A {\nanswer "a. A {{ .Remote }}"\n}', ".Remote is not supported"],
  ['template IN A {\nanswer "a. A 1.2.3"\n}', "not an IPv4 address"],
  ['template IN A {\nanswer "a. MX b."\n}', "has 1 fields after MX, not 2"],
])("%j is rejected", (directive, message) => {
  expect(() => ask(directive, "a.test")).toThrow(message);
});

test("a TXT record has each of its strings, without the comment", () => {
  expect(parseRecord('a. IN 5 TXT "; " b ; comment').data).toMatchObject({
    parts: [Uint8Array.of(2, 59, 32), Uint8Array.of(1, 98)],
  });
});

test("a template without a pattern answers for every name of its zone", () => {
  expect(ask("template IN A test {\nrcode NXDOMAIN\n}", "any.test")?.rcode).toBe(Rcode.NXDOMAIN);
});
