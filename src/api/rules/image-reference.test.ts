import { expect, test } from "bun:test";
import { normalizeReference, parseReference, withDefaultTag } from "./image-reference.ts";

const hex = "a".repeat(64);
const cases: [string, string][] = [
  ["busybox", "docker.io/library/busybox:latest"],
  ["busybox:1.36", "docker.io/library/busybox:1.36"],
  ["user/app", "docker.io/user/app:latest"],
  ["docker.io/busybox", "docker.io/library/busybox:latest"],
  ["index.docker.io/busybox", "docker.io/library/busybox:latest"],
  ["localhost/app", "localhost/app:latest"],
  ["localhost:5000/app:2", "localhost:5000/app:2"],
  ["example.com/pause:3.10", "example.com/pause:3.10"],
  ["kubun.dev/bun", "kubun.dev/bun:latest"],
  [`busybox@sha256:${hex}`, `docker.io/library/busybox@sha256:${hex}`],
  [`a.b/c/d:e@sha256:${hex}`, `a.b/c/d:e@sha256:${hex}`],
  [hex, `sha256:${hex}`],
];

test.each(cases)("%s is %s", (text, full) => {
  expect(normalizeReference(text)).toBe(full);
});

test("normalization is idempotent", () => {
  for (const [text] of cases)
    expect(normalizeReference(normalizeReference(text))).toBe(normalizeReference(text));
});

test.each(["", "Foo", "a b", "a:", ":a", "a@sha256:1", "a/../b", "-/b", "a//b", "http://a/b"])(
  "%j is refused",
  (text) => {
    expect(() => parseReference(text)).toThrow("invalid reference format");
  },
);

test("the error mentions uppercase letters", () => {
  expect(() => parseReference("Foo")).toThrow("repository name (library/Foo) must be lowercase");
});

test.each([
  [hex, "cannot specify 64-byte hexadecimal strings"],
  [`a@sha256:${hex.slice(1)}`, "invalid checksum digest length"],
  [`a@sha256:${hex.toUpperCase()}`, "invalid checksum digest format"],
  [`a@md5:${hex}`, "unsupported digest algorithm"],
  [`a/${"b".repeat(256)}`, "repository name must not be more than 255 characters"],
])("%s is rejected with the reason", (text, why) => {
  expect(() => parseReference(text)).toThrow(why);
});

test("a name without a tag or digest gets the default tag", () => {
  const names = ["localhost:5000/a", "localhost:5000/a:1", `a@sha256:${hex}`];
  expect(names.map(withDefaultTag)).toEqual([
    "localhost:5000/a:latest",
    "localhost:5000/a:1",
    `a@sha256:${hex}`,
  ]);
});
