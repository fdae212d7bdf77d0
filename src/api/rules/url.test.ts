import { expect, test } from "bun:test";
import {
  escapedPath,
  isRequestUri,
  parseRequestUri,
  parseUrl,
  queryValues,
  type UrlParts,
} from "./url.ts";

const parts = (text: string) => parseUrl(text) as UrlParts;

test.each([
  ["", "empty url"],
  ["example.com", "invalid URI for request"],
  ["://a", "missing protocol scheme"],
  ["https://a^b", 'invalid character "^" in host name'],
  ["https://a#b", 'invalid character "#" in host name'],
  ["https://a%41", 'invalid URL escape "%41"'],
  ["https://a/%4", 'invalid URL escape "%4"'],
  ["https://a:b", 'invalid port ":b" after host'],
  ["https://[::1", "missing ']' in host"],
  ["https://[1.2.3.4]", "invalid IP-literal"],
  ["https://a b@c", "net/url: invalid userinfo"],
  ["https://a/\n", "net/url: invalid control character in URL"],
])("%j is not a request URI: %s", (text, problem) => {
  expect(parseRequestUri(text)).toEqual(
    new SyntaxError(`parse ${JSON.stringify(text)}: ${problem}`),
  );
});

test.each([
  "*",
  "https://",
  "https://<a>",
  "https://a?%",
  "mailto:%",
  "https://[fe80::1%25eth0]:80",
])("%j is a request URI", (text) => {
  expect(isRequestUri(text)).toBe(true);
});

test("only the scheme and the host are normalized", () => {
  expect(parts("HTTPS://u@v@A%C3%A9:443/../%41?q#f")).toEqual({
    scheme: "https",
    user: "u@v",
    host: "Aé:443",
    path: "/../%41",
    query: "q",
    fragment: "f",
  });
});

test("a path is encoded again only if its encoding is invalid", () => {
  expect(["/%2f(", "/%2f( é", "mailto:a"].map(parts).map(escapedPath)).toEqual([
    "/%2f(",
    "//%28%20%C3%A9",
    "",
  ]);
});

test("a query loses its invalid pairs", () => {
  expect(Object.fromEntries(queryValues(parts("/?a=1+%2B&a&b=%&c=1;d=2")))).toEqual({
    a: ["1 +", ""],
  });
});
