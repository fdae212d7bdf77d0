import { expect, test } from "bun:test";
import { urlPort } from "./url-port.ts";

test.each([
  ["https://a:443", 443],
  ["https://[::1]", 443],
  ["https://a:80", 80],
  ["http://a:80", 80],
  ["https://a:0", 0],
  ["dns://a:53", 53],
])("the port of %s is %d", (url, port) => {
  expect(urlPort(url)).toBe(port);
});
