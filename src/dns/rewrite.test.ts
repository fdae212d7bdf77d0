// Cases are those of CoreDNS' own plugin.
import { expect, test } from "bun:test";
import { readCorefile } from "./corefile/corefile.ts";
import { rewrite } from "./rewrite.ts";
import type { ResourceRecord } from "./wire.ts";

const rulesOf = (...lines: string[]) =>
  readCorefile(`. {\n${lines.map((l) => `rewrite ${l}`).join("\n")}\n}`, {
    domain: "cluster.local",
    env: {},
    readGlob: () => new Map(),
    readFile: () => "",
    validatePath: () => {},
  }).servers[0]!.rewrites;
const A = 1;
const a = (name: string, ttl = 60): ResourceRecord => ({
  name,
  ttl,
  data: { type: "A", address: Uint8Array.of(192, 0, 2, 1) },
});
const cname = (name: string, target: string): ResourceRecord => ({
  name,
  ttl: 60,
  data: { type: "CNAME", target },
});

test.each([
  ["name example.net example.org", "example.net", "example.org", "example.net"],
  ["name example.net example.org", "www.example.net", undefined, undefined],
  ["name prefix foo bar", "foo.example.com", "bar.example.com", "bar.example.com"],
  ["name prefix foo bar answer auto", "foo.example.com", "bar.example.com", "foo.example.com"],
  ["name prefix foo bar", "coredns.foo", undefined, undefined],
  ["name suffix com org", "foo.example.com", "foo.example.org", "foo.example.org"],
  [
    "name suffix .schmoogle.com. .google.com. answer auto",
    "a.schmoogle.com",
    "a.google.com",
    "a.schmoogle.com",
  ],
  ["name suffix com org", "com.coredns", undefined, undefined],
  [
    "name substring service.us-west-1.example.org service.us-west-1.consul",
    "ftp.service.us-west-1.example.org",
    "ftp.service.us-west-1.consul",
    "ftp.service.us-west-1.consul",
  ],
  [
    "name regex (.*)-(us-west-1)\\.coredns\\.rocks {1}.service.{2}.consul answer name (.*)\\.service\\.(us-west-1)\\.consul {1}-{2}.coredns.rocks",
    "ftp-us-west-1.coredns.rocks",
    "ftp.service.us-west-1.consul",
    "ftp-us-west-1.coredns.rocks",
  ],
])("%s: %s is rewritten to %s, and answered as %s", (rule, queried, name, answered) => {
  const found = rewrite(rulesOf(rule), queried, A);
  expect(found?.name).toBe(name);
  if (found) expect(found.restore(a(found.name)).name).toBe(answered!);
});

test("names in record data are rewritten too, if the rule says so", () => {
  const rule =
    "name suffix .arpa .arpa answer auto answer value (.*)\\.service\\.consul\\. {1}.coredns.rocks.";
  const found = rewrite(rulesOf(rule), "30.30.30.10.in-addr.arpa", 12)!;
  expect(found.restore(cname(found.name, "ftp.service.consul")).data).toMatchObject({
    target: "ftp.coredns.rocks",
  });
});

test("continue chains rules, and responses are rewritten in reverse order", () => {
  const rules = rulesOf(
    "continue name a.test b.test",
    "continue ttl b.test 30-100",
    "stop name b.test c.test",
    "name c.test d.test",
    "ttl a.test 5",
  );
  const found = rewrite(rules, "a.test", A)!;
  expect(found.name).toBe("c.test");
  expect([10, 60, 500].map((ttl) => found.restore(a("c.test", ttl)))).toEqual([
    a("a.test", 30),
    a("a.test", 60),
    a("a.test", 100),
  ]);
});
