// test/differential/http/ compares these rules with Go's.
import { expect, test } from "bun:test";
import { redirectOf } from "./redirects.ts";
import type { Field, Hop } from "./request.ts";

const hopWith = (method: string): Hop => ({
  method,
  url: new URL("https://a.test/?token=secret"),
  fields: [["authorization", "Bearer secret"]],
});

test.each([302, 307])(
  "a %d from HTTPS to HTTP takes only a read, without credentials",
  (status) => {
    const response = Response.redirect("http://a.test/", status);
    const get = hopWith("GET");
    const post = hopWith("POST");
    expect(redirectOf(response, get, get)).toMatchObject({ method: "GET", fields: [] });
    expect(redirectOf(response, post, post)).toBeUndefined();
    expect(redirectOf(response, get, post)).toBeUndefined();
  },
);

const redirect = (location: string, status = 302): Response =>
  new Response(null, { status, headers: { location } });

test("only a redirect with an HTTP or HTTPS location is followed", () => {
  const get = hopWith("GET");
  expect(redirectOf(redirect("/b", 201), get, get)).toBeUndefined();
  expect(redirectOf(new Response(null, { status: 302 }), get, get)).toBeUndefined();
  expect(() => redirectOf(redirect("https://["), get, get)).toThrow("failed to parse Location");
  expect(() => redirectOf(redirect("file:///a"), get, get)).toThrow('protocol scheme "file"');
});

test.each([
  ["POST", 303, "GET", undefined, []],
  ["HEAD", 303, "HEAD", undefined, []],
  ["POST", 307, "POST", "text", ["content-type"]],
])("a %s becomes, after a %d, a %s with the body %p", (method, status, next, body, names) => {
  const fields: Field[] = ["content-type", "accept"].map((name) => [name, "text/plain"]);
  const last = { ...hopWith(method), fields, body: "text" };
  const hop = redirectOf(redirect("/b", status), last, hopWith("PUT"))!;
  expect([hop.method, hop.body]).toEqual([next, body]);
  expect(hop.fields.map(([name]) => name)).toEqual([...names, "accept", "referer"]);
});

test.each([
  ["/c", "https://b.a.test/c", ["host", "cookie"]],
  ["https://b.a.test/", "https://b.a.test/", ["cookie"]],
  ["//a.test", "https://a.test/", ["cookie"]],
  ["https://nota.test", "https://nota.test/", []],
])("a second redirect, to %s, leads to %s with %j", (location, url, names) => {
  const fields: Field[] = ["host", "cookie", "referer"].map((name) => [name, "old"]);
  const last = { method: "GET", url: new URL("https://u:p@b.a.test/b?q"), fields };
  const hop = redirectOf(redirect(location), last, hopWith("GET"))!;
  expect(hop.url.origin + hop.url.pathname).toBe(url);
  expect(hop.fields).toEqual([
    ...names.map((name): Field => [name, "old"]),
    ["referer", "https://b.a.test/b?q"],
  ]);
});

test("a write follows a redirect within HTTP, also if its chain began with HTTPS", () => {
  const first = hopWith("POST");
  const last = { ...first, url: new URL("http://a.test/") };
  expect(redirectOf(redirect("/b", 307), last, first)?.url.href).toBe("http://a.test/b");
});
