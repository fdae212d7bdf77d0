import { expect, test } from "bun:test";
import { redactSecret } from "./redact.ts";

test("a Secret keeps the keys of its data and annotations, and none of their values", () => {
  const secret = {
    metadata: { name: "a", annotations: { copy: "hunter2" } },
    data: { pin: "MTIz" },
  };
  expect(redactSecret(secret, (valueIn) => `${valueIn(secret)?.length} bytes`)).toEqual({
    metadata: { name: "a", annotations: { copy: "7 bytes" } },
    data: { pin: "4 bytes" },
  });
  expect(redactSecret({ metadata: {} }, () => "")).toEqual({ metadata: {} });
});

test("a placeholder can read the value in another version of the Secret", () => {
  const version = (pin: string) => ({ metadata: {}, data: { pin } });
  const redacted = redactSecret(version("new"), (valueIn) => valueIn(version("old"))!);
  expect(redacted.data).toEqual({ pin: "old" });
});
