import { describe, expect, test } from "bun:test";
import { deletionOrder } from "./collector.ts";
import { credentialsFor, type DockerConfig, dockerConfig } from "./credentials.ts";
import { applyDefaultImageTag, goDuration } from "./manager.ts";

describe("image names", () => {
  const cases: [string, string][] = [
    ["busybox", "busybox:latest"],
    ["busybox:1", "busybox:1"],
    ["registry:5000/a/b", "registry:5000/a/b:latest"],
    [`a@sha256:${"0".repeat(64)}`, `a@sha256:${"0".repeat(64)}`],
    ["kubun.dev/bun", "kubun.dev/bun:latest"],
  ];
  for (const [name, expected] of cases)
    test(`${name} is ${expected}`, () => expect(applyDefaultImageTag(name)).toBe(expected));
  test("invalid names are rejected", () => {
    for (const name of ["", " x", "a/B:1", "-x"])
      expect(() => applyDefaultImageTag(name)).toThrow("couldn't parse image name");
  });
});

describe("credentials", () => {
  const held = (registries: DockerConfig["registries"]) => ({
    uid: "u",
    namespace: "n",
    name: "s",
    registries,
  });
  const auth = (user: string) => ({ auth: Buffer.from(`${user}:p:w`).toString("base64") });
  const users = (image: string, registries: string[]) =>
    credentialsFor(image, [
      held(Object.fromEntries(registries.map((r) => [r, auth(r.replace(":", "_"))]))),
    ]).map((c) => c.auth.username);

  test("match by host, port and path, the most specific first", () => {
    expect(
      users("reg.example.com/team/app:1", [
        "reg.example.com",
        "reg.example.com/team",
        "reg.example.com/other",
        "example.com",
      ]),
    ).toEqual(["reg.example.com/team", "reg.example.com"]);
    expect(users("reg.example.com:5000/app", ["reg.example.com", "reg.example.com:5000"])).toEqual([
      "reg.example.com_5000",
    ]);
  });
  test("match by globs over one label", () => {
    expect(users("a.example.com/app", ["*.example.com"])).toEqual(["*.example.com"]);
    expect(users("a.b.example.com/app", ["*.example.com"])).toEqual([]);
  });
  test("match one character by ?, any number by *, and others only by themselves", () => {
    const globs = [
      "eu-?.io",
      "e*.io",
      "eu-1*.io",
      "eu?.io",
      "eu-1?.io",
      "u-1.io",
      "eu.io",
      "eu+-1.io",
    ];
    expect(users("eu-1.io/app", globs).sort()).toEqual(["e*.io", "eu-1*.io", "eu-?.io"]);
  });
  test("match a path by its prefix, and never a port by a glob", () => {
    const paths = ["https://r.io/v2/", "*.io/team/app", "r.io/te", "r.io/v2/team/app", "r.io/x"];
    expect(users("r.io/team/app", paths)).toEqual([
      "r.io/v2/team/app",
      "r.io/te",
      "https_//r.io/v2/",
      "*.io/team/app",
    ]);
    expect(users("r.io:5000/app", ["*.*.*", "r.io:*", "r.io.5000"])).toEqual([]);
  });
  test("for Docker Hub match images without a registry", () =>
    expect(users("library/app", ["https://index.docker.io/v1/"]).length).toBe(1));
  test("keep colons in passwords", () =>
    expect(credentialsFor("r.io/a", [held({ "r.io": auth("u") })])[0]?.auth).toMatchObject({
      username: "u",
      password: "p:w",
      serverAddress: "",
    }));
  test("are read from both Secret types, and a malformed one is named", () => {
    const data = (key: string, text: string) => ({ [key]: Buffer.from(text).toString("base64") });
    const secret = (type: string, d: Record<string, string>) => ({
      metadata: { uid: "u", namespace: "n", name: "s" },
      type,
      data: d,
    });
    expect(
      dockerConfig(
        secret(
          "kubernetes.io/dockerconfigjson",
          data(".dockerconfigjson", '{"auths":{"r.io":{}}}'),
        ),
      ),
    ).toEqual(held({ "r.io": {} }));
    expect(
      dockerConfig(secret("kubernetes.io/dockercfg", data(".dockercfg", '{"r.io":{}}'))),
    ).toEqual(held({ "r.io": {} }));
    expect(() => dockerConfig(secret("kubernetes.io/dockercfg", data(".dockercfg", "{")))).toThrow(
      "secret n/s: .dockercfg is not JSON",
    );
  });
});

test("durations read as Go prints them", () => {
  expect([5, 1500, 10_000, 80_000, 300_000, 3_661_000].map(goDuration)).toEqual([
    "5ms",
    "1.5s",
    "10s",
    "1m20s",
    "5m0s",
    "1h1m1s",
  ]);
});

test("least recently used images are collected first, and recent ones are kept", () => {
  const now = 1_000_000;
  const candidates = [
    { id: "young", size: 100, lastUsed: now - 1000 },
    { id: "old", size: 10, lastUsed: 0 },
    { id: "middle", size: 10, lastUsed: now - 500_000 },
  ];
  expect(deletionOrder(candidates, now, 120_000).map(({ id }) => id)).toEqual(["old", "middle"]);
});
