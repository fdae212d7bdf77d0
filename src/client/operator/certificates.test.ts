import { expect, test } from "bun:test";
import { credentialsIn, credentialToServe, renewedFiles } from "./certificates.ts";

const HOST = "notes-webhooks.ops.svc";
const MINUTE = 60_000;
const ISSUED = Date.UTC(2030, 0, 1);
const RENEWED = ISSUED + 250 * 86_400_000;

const first = renewedFiles([], HOST, ISSUED);
const second = renewedFiles(credentialsIn(first, HOST, RENEWED), HOST, RENEWED);
const servedAt = (files: typeof first, now: number): string =>
  credentialToServe(credentialsIn(files, HOST, now), now).cert;

test("a renewed certificate is served only ten minutes after its CA was published", () => {
  expect(servedAt(second, RENEWED)).toBe(first["tls.crt"]!);
  expect(servedAt(second, RENEWED + 10 * MINUTE - 1)).toBe(first["tls.crt"]!);
  expect(servedAt(second, RENEWED + 10 * MINUTE)).toBe(second["tls.crt"]!);
});

test("the first certificate is served at once", () => {
  expect(servedAt(first, ISSUED)).toBe(first["tls.crt"]!);
});

test("of two new certificates, the older is served", () => {
  const again = renewedFiles(credentialsIn(first, HOST, ISSUED), HOST, ISSUED + MINUTE);
  expect(servedAt(again, ISSUED + 2 * MINUTE)).toBe(first["tls.crt"]!);
});
