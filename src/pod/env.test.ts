import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { notFound } from "../api/status.ts";
import { serviceEnv } from "../kubelet/pod/service-env.ts";
import { type EnvSources, makeEnvironmentVariables } from "./env.ts";
import { expand } from "./expand.ts";
import { makePod } from "./testing.ts";
import { unescapedBytes } from "./utf8.ts";

const sources = (services: Record<string, string> = {}): EnvSources => ({
  configMap: async (name) => {
    if (name !== "map") throw notFound({ resource: "configmaps" }, name);
    return { metadata: { name }, data: { a: "1", b: "2" } };
  },
  secret: async (name) => ({
    metadata: { name },
    data: { s: Buffer.from("hidden").toString("base64") },
  }),
  file: async (volume, path) =>
    volume === "v" && path === "env"
      ? "# made\nA='1 2' # first\nB='x\ny'\nC= 'no'\n"
      : "what is this",
  addresses: { podIPs: ["10.0.0.2"], hostIPs: ["192.0.2.1"] },
  allocatable: { cpu: "4", memory: "1Gi", "ephemeral-storage": "1G" },
  services,
});

async function env(
  container: Partial<coreV1.Container>,
  services?: Record<string, string>,
): Promise<Record<string, string>> {
  const c = { name: "a", ...container };
  return Object.fromEntries(
    await makeEnvironmentVariables(makePod({ containers: [c] }), c, sources(services)),
  );
}

test("a Secret that is not UTF-8 keeps its bytes, also where it is expanded (kubernetes#139168)", async () => {
  const secret = async (name: string) => ({
    metadata: { namespace: "ns", name },
    data: { k: Buffer.of(0x61, 0xff).toString("base64") },
  });
  for (const container of [
    { envFrom: [{ secretRef: { name: "bin" } }] },
    { env: [{ name: "k", valueFrom: { secretKeyRef: { name: "bin", key: "k" } } }] },
  ]) {
    const c = {
      name: "a",
      ...container,
      env: [...(container.env ?? []), { name: "COPY", value: "💀$(k)" }],
    };
    const made = await makeEnvironmentVariables(makePod({ containers: [c] }), c, {
      ...sources(),
      secret,
    });
    expect(Array.from(made.values(), (value) => unescapedBytes(value).toHex())).toEqual([
      "61ff",
      "f09f928061ff",
    ]);
  }
});

describe("expand", () => {
  const values: Record<string, string> = { A: "1", B: "$(A)" };
  const cases: [text: string, expected: string][] = [
    ["plain", "plain"],
    ["$(A)", "1"],
    ["$$(A)", "$(A)"],
    ["$$$(A)", "$1"],
    ["$(B)", "$(A)"],
    ["$(NONE)", "$(NONE)"],
    ["$(A", "$(A"],
    ["$A $", "$A $"],
  ];
  for (const [text, expected] of cases)
    test(`${text} becomes ${expected}`, () =>
      expect(expand(text, (n) => values[n])).toBe(expected));

  test("leaves any text without a dollar as it is", async () => {
    await fc.assert(fc.property(fc.string(), (s) => s.includes("$") || expand(s, () => "x") === s));
  });
});

describe("environment", () => {
  test("lets a variable refer to those before it and to services", async () => {
    const got = await env(
      {
        env: [
          { name: "X", value: "$(S)" },
          { name: "Y", value: "<$(X)>" },
          { name: "Z", value: "$(LATER)" },
          { name: "LATER", value: "l" },
        ],
      },
      { S: "svc" },
    );
    expect(got).toEqual({ X: "svc", Y: "<svc>", Z: "$(LATER)", LATER: "l", S: "svc" });
  });

  test("takes whole maps and secrets with a prefix, and lets env win", async () => {
    const got = await env({
      envFrom: [{ prefix: "M_", configMapRef: { name: "map" } }, { secretRef: { name: "s" } }],
      env: [{ name: "M_a", value: "own" }],
    });
    expect(got).toEqual({ M_a: "own", M_b: "2", s: "hidden" });
  });

  test("skips missing optional references", async () => {
    const got = await env({
      envFrom: [{ configMapRef: { name: "none", optional: true } }],
      env: [
        { name: "X", valueFrom: { configMapKeyRef: { name: "map", key: "z", optional: true } } },
      ],
    });
    expect(got).toEqual({});
  });

  test("rejects missing references with upstream's messages", async () => {
    await expect(env({ envFrom: [{ configMapRef: { name: "none" } }] })).rejects.toThrow(
      'configmaps "none" not found',
    );
    await expect(
      env({ env: [{ name: "X", valueFrom: { secretKeyRef: { name: "s", key: "z" } } }] }),
    ).rejects.toThrow("couldn't find key z in Secret ns/s");
  });

  test("gives a limit that is not set as the node's allocatable", async () => {
    const ref = (resource: string, divisor?: string) => ({
      resourceFieldRef: { resource, ...(divisor ? { divisor } : {}) },
    });
    const got = await env({
      resources: { requests: { cpu: "250m" }, limits: { memory: "64Mi" } },
      env: [
        { name: "CPU", valueFrom: ref("limits.cpu") },
        { name: "REQUEST", valueFrom: ref("requests.cpu") },
        { name: "MEMORY", valueFrom: ref("limits.memory", "1Mi") },
      ],
    });
    expect(got).toEqual({ CPU: "4", REQUEST: "1", MEMORY: "64" });
  });

  test("gives an unset limit as the pod-level limit, if there is one", async () => {
    const names = ["cpu", "memory", "ephemeral-storage"];
    const container: coreV1.Container = {
      name: "a",
      resources: { limits: { cpu: "0" } },
      env: names.map((name) => ({
        name,
        valueFrom: { resourceFieldRef: { resource: `limits.${name}` } },
      })),
    };
    const pod = makePod({
      resources: { limits: { cpu: "2", memory: "64Mi" } },
      containers: [container],
    });
    expect(Object.fromEntries(await makeEnvironmentVariables(pod, container, sources()))).toEqual({
      cpu: "2",
      memory: String(64 * 2 ** 20),
      "ephemeral-storage": "1000000000",
    });
  });
});

test("Services become upstream's variables, always including the kubernetes Service", () => {
  const service = (namespace: string, name: string, clusterIP: string): coreV1.Service => ({
    metadata: { namespace, name },
    spec: { clusterIP, ports: [{ name: "http-web", port: 80, protocol: "TCP" }] },
  });
  const all = [
    service("default", "kubernetes", "10.96.0.1"),
    service("ns", "my-app", "10.96.0.9"),
    service("ns", "headless", "None"),
    service("other", "x", "10.96.0.7"),
  ];
  expect(serviceEnv(all, "ns", true)).toMatchObject({
    KUBERNETES_SERVICE_HOST: "10.96.0.1",
    MY_APP_SERVICE_HOST: "10.96.0.9",
    MY_APP_SERVICE_PORT: "80",
    MY_APP_SERVICE_PORT_HTTP_WEB: "80",
    MY_APP_PORT: "tcp://10.96.0.9:80",
    MY_APP_PORT_80_TCP_ADDR: "10.96.0.9",
  });
  expect(
    Object.keys(serviceEnv(all, "ns", true)).some(
      (k) => k.startsWith("HEADLESS") || k.startsWith("X_"),
    ),
  ).toBe(false);
  expect(Object.keys(serviceEnv(all, "ns", false)).some((k) => k.startsWith("MY_APP"))).toBe(false);
});

describe("a variable from a file in a volume", () => {
  const from = (key: string, path = "env", optional = false) =>
    env({
      env: [{ name: "X", valueFrom: { fileKeyRef: { volumeName: "v", path, key, optional } } }],
    });

  test("is the quoted text, including newlines", async () => {
    expect([(await from("A")).X, (await from("B")).X]).toEqual(["1 2", "x\ny"]);
  });

  test("is unset if it is optional and the file lacks it", async () => {
    expect((await from("C", "env", true)).X).toBeUndefined();
    await expect(from("C")).rejects.toThrow('environment variable key "C" not found in file "env"');
    await expect(from("A", "other")).rejects.toThrow(
      "invalid environment variable format at line 1: missing '='",
    );
  });
});

test("the total size of variables and arguments is limited, however they are built", async () => {
  const large = { name: "L", value: "x".repeat(100_000) };
  const copies = Array.from({ length: 30 }, (_, i) => ({ name: `C${i}`, value: "$(L)" }));
  expect(Object.keys(await env({ env: [large, ...copies.slice(0, 15)] }))).toHaveLength(16);
  for (const container of [
    { env: [large, ...copies] },
    { env: [large, { name: "M", value: "$(L)".repeat(100_000) }] },
    {
      envFrom: Array.from({ length: 30 }, (_, i) => ({
        prefix: `${large.value}${i}`,
        configMapRef: { name: "map" },
      })),
    },
  ])
    await expect(env(container)).rejects.toThrow("exceed the limit of 2 MiB");
});

test("text that only looks like references stays as it is", async () => {
  const unclosed = "$(".repeat(500_000);
  expect(await env({ env: [{ name: "A", value: `$(constructor)${unclosed}$$` }] })).toEqual({
    A: `$(constructor)${unclosed}$`,
  });
});
