import { expect, test } from "bun:test";
import { apiServerPortOf } from "./spec-values.ts";

test.each([{}, { port: 0 }, { port: 443 }])(
  "a cluster that served on port 443 keeps it, if its record has %j",
  (record) => {
    expect(apiServerPortOf({ ...record, server: "https://127.0.0.1:443" })).toBe(443);
  },
);
