import { expect, test } from "bun:test";
import { HealthResults } from "../platform/health-results.ts";
import { defaultGates } from "../testing/default-version.ts";
import { healthChecks } from "./health-checks.ts";
import { health } from "./http/health.ts";
import type { CompleteOptions } from "./options.ts";
import type { Storages } from "./storage/storages.ts";

async function ask(path: string, hasStarted: boolean, query = "verbose"): Promise<string> {
  const storage = { checkHealth: () => undefined, checkReadiness: () => undefined };
  const storages = { all: [storage], ready: true } as unknown as Storages;
  const checks = healthChecks(
    {} as CompleteOptions,
    defaultGates,
    storages,
    () => undefined,
    () => hasStarted,
  );
  const reply = await health(path, new URLSearchParams(query), checks, new HealthResults());
  return `${reply?.status} ${reply?.payload}`;
}

test.each(["/healthz", "/livez", "/readyz"])("%s lists the post-start hooks", async (path) => {
  const lines = (await ask(path, true)).split("\n");
  expect(lines[0]).toBe("200 [+]ping ok");
  expect(lines).toContain("[+]poststarthook/storage-readiness ok");
  expect(lines).toContain("[+]autoregister-completion ok");
});

test("a slow start fails /healthz and /readyz, but not /livez", async () => {
  expect(await ask("/livez", false)).toStartWith("200 ");
  expect(await ask("/readyz/poststarthook/rbac/bootstrap-roles", false)).toStartWith("500 ");
  expect(await ask("/healthz", false)).toContain("[-]autoregister-completion failed");
});

test("excluding a check that does not exist gets a warning", async () => {
  expect(await ask("/readyz", true, "verbose&exclude=b&exclude=ping&exclude=a")).toEndWith(
    'cannot be excluded: no matches for "a","b"\nreadyz check passed\n',
  );
});
