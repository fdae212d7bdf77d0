import { expect, test } from "bun:test";
import { hasFormat } from "./formats.ts";

test.each([
  ["date", ["2024-02-29"], ["2023-02-29", "2023-13-01"]],
  [
    "date-time",
    ["2024-02-29T00:00:00Z"],
    ["2023-02-29T00:00:00Z", "2024-02-29 00:00:00Z", "2024-02-29T24:00:00Z"],
  ],
  ["duration", ["0", "1h30m", "2 days", "PT5M"], ["", "1x", "2wks"]],
  ["email", ["a.b@c", "A <a@b>", '"a b"@c'], ["a..b@c", "a@b>", "a,b@c"]],
  ["isbn", ["0-8044-2957-X", "978-0-306-40615-7"], ["0-8044-2957-1", "978-0-306-40615-8", "0"]],
  ["creditcard", ["4111 1111 1111 1111", "5555555555554444"], ["4111 1111 1111 1112", "0000"]],
  ["hostname", [`${"a".repeat(63)}.test`], ["-a", `${"a.".repeat(127)}test`]],
  ["ipv6", ["::1"], ["10.0.0.1"]],
  ["k8s-short-name", ["a-b"], ["a.b"]],
  ["k8s-long-name", ["a.b"], ["A"]],
  ["unknown", ["a"], []],
])("the format %s accepts %j", (format, valid, invalid) => {
  expect([...valid, ...invalid].filter((text) => hasFormat(text, format))).toEqual([...valid]);
});
