// Pulls from registries that behave in the ways in which real ones differ.
//
// @integration

import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { hash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Manifest } from "../../api/rules/image-manifest.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { type Clock, SimulatedClock } from "../../platform/time/clock.ts";
import { urlPort } from "../../platform/url-port.ts";
import { startBalancer } from "../../testing/routes.ts";
import { until } from "../../testing/until.ts";
import { type Intercept, MockRegistry, type ReceivedRequest } from "../testing/registry.ts";
import { ImageNotFound } from "./errors.ts";
import { HEADER_TIMEOUT } from "./exchange.ts";
import { architecture } from "./oci.ts";
import { type Credentials, Puller } from "./registry.ts";
import { hostsOf, type RegistryHost } from "./registry-hosts.ts";
import { ImageStore } from "./store.ts";

let dir: string;
let registry: MockRegistry;
let store: ImageStore;
/** Milliseconds of each delay between attempts. */
let delays: number[];
let time: SimulatedClock;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "kubun-pull-"));
  registry = new MockRegistry();
  store = new ImageStore(dir);
  delays = [];
  time = new SimulatedClock();
  await registry.putImage("app", "v1");
});

afterEach(() => {
  registry[Symbol.dispose]();
  rmSync(dir, { recursive: true, force: true });
});

/** Delays pass at once; timeouts only when a test advances `time`. */
const clock: Clock = {
  now: () => time.now(),
  elapsed: () => time.elapsed(),
  after(ms, fn) {
    if (ms >= HEADER_TIMEOUT) return time.after(ms, fn);
    delays.push(ms);
    queueMicrotask(fn);
    return { cancel() {} };
  },
};

interface PullOptions {
  name?: string;
  login?: Partial<Credentials>;
  hosts?: Partial<RegistryHost>[];
}

/** Returns the content of the image's file "name". */
async function pull({
  name = `${registry.host}/team/app:v1`,
  login,
  hosts,
}: PullOptions = {}): Promise<string> {
  const credentials = login && {
    username: "",
    password: "",
    auth: "",
    identityToken: "",
    registryToken: "",
    ...login,
  };
  const hostsFor = (domain: string) =>
    (hosts ?? [{}]).map((host) => ({ ...hostsOf(domain, [])[0]!, ...host }));
  const image = await new Puller(store, hostsFor, clock).pull(name, credentials);
  return readFileSync(join(store.lowerDirs(image)[0]!, "name"), "utf8");
}

const status = (code: number, headers: HeadersInit = {}) =>
  new Response(null, { status: code, headers });
const denial = (code: number, message: string, headers: HeadersInit = {}) =>
  Response.json({ errors: [{ code: "DENIED", message }] }, { status: code, headers });
const manifestOf = (tag: string) => JSON.parse(registry.content.get(tag)!.toString()) as Manifest;
const linux = { os: "linux", architecture };

describe("cached content", () => {
  test("costs one HEAD, also after a restart and a garbage collection", async () => {
    await registry.putIndex({ other: { os: "linux", architecture: "s390x" }, mine: linux }, "v2");
    const name = `${registry.host}/team/app:v2`;
    await pull();
    registry.takeLog();
    expect(await pull({ name })).toBe("mine");
    expect(registry.takeLog()).toEqual([
      "HEAD manifests",
      "GET manifests",
      "GET manifests",
      "GET blobs",
      "GET blobs",
    ]);
    await store.remove(`${registry.host}/team/app:v1`);
    store = new ImageStore(dir);
    for (const again of [name, store.find(name)!.digests[0]!, `${registry.host}/copy:v2`]) {
      expect(await pull({ name: again })).toBe("mine");
      expect(registry.takeLog()).toEqual(["HEAD manifests"]);
    }
  });

  test("is not fetched again when only another platform of the index has changed", async () => {
    await registry.putIndex({ mine: linux }, "v1");
    await pull();
    await registry.putIndex({ mine: linux, other: { os: "linux", architecture: "s390x" } }, "v1");
    registry.takeLog();
    await pull();
    expect(registry.takeLog()).toEqual(["HEAD manifests", "GET manifests"]);
  });

  test("is replaced when the tag moves, and denied when access is", async () => {
    await pull();
    const { digest } = await registry.putImage("newer", "v1");
    expect(await pull()).toBe("newer");
    registry.intercept = () => status(403);
    await expect(pull({ name: `${registry.host}/team/app@${digest}` })).rejects.toThrow(
      "403 Forbidden",
    );
  });

  test("is not available to another registry that only knows its digest", async () => {
    await pull();
    const { digest } = registry.put(registry.content.get("v1")!);
    using other = new MockRegistry();
    other.intercept = ({ method }) =>
      method === "HEAD" ? status(200, { "docker-content-digest": digest }) : undefined;
    await expect(pull({ name: `${other.host}/app:v1` })).rejects.toBeInstanceOf(ImageNotFound);
  });
});

describe("a manifest", () => {
  test.each([200, 400, 405, 501])(
    "is fetched once if HEAD gives %i and no digest",
    async (code) => {
      registry.intercept = ({ method }) => (method === "HEAD" ? status(code) : undefined);
      expect(await pull()).toBe("app");
      expect(registry.takeLog().filter((line) => line === "GET manifests")).toHaveLength(1);
    },
  );

  test("may embed blobs, place them elsewhere, use SHA-512, and list blobs that are not layers", async () => {
    const { config, layers } = manifestOf("v1");
    const bytes = registry.content.get(layers[0]!.digest)!;
    using elsewhere = new MockRegistry();
    elsewhere.put(bytes, "layer");
    const urls = [
      "ftp://127.0.0.1/layer",
      `${elsewhere.origin}/missing`,
      `${elsewhere.origin}/layer`,
    ];
    const manifest = {
      config: { ...config, data: registry.content.get(config.digest)!.toString("base64") },
      layers: [
        { ...layers[0], digest: `sha512:${hash("sha512", bytes)}`, urls },
        { ...config, mediaType: "application/vnd.example.signature" },
      ],
    };
    registry.put(manifest, "v1");
    registry.content.delete(config.digest);
    expect(await pull({ login: { registryToken: "secret" } })).toBe("app");
    expect(elsewhere.requests.map(({ headers }) => headers.get("authorization"))).toEqual([
      null,
      null,
    ]);
  });

  test("and its config are read as Go reads them", async () => {
    const { config, layers } = manifestOf("v1");
    const { rootfs } = JSON.parse(registry.content.get(config.digest)!.toString());
    const spelled = {
      RootFS: rootfs,
      Config: { env: ["A=1"], Cmd: null, Healthcheck: {} },
      history: null,
    };
    const unset = { mediaType: null, urls: null, annotations: null, data: null };
    registry.put(
      { Config: registry.put(spelled), LAYERS: [{ ...layers[0], ...unset }], manifests: null },
      "v1",
    );
    expect(await pull()).toBe("app");
    expect<unknown>(store.config(store.list()[0]!).config).toEqual({
      Env: ["A=1"],
      Healthcheck: {},
    });
  });

  test("that cannot be run reports why", async () => {
    const chart = {
      config: {
        ...registry.put({ name: "chart" }),
        mediaType: "application/vnd.cncf.helm.config.v1+json",
      },
      layers: [],
    };
    const rows: [Buffer | object, string][] = [
      [{ schemaVersion: 1, fsLayers: [] }, "schema 1 are not supported"],
      [
        chart,
        "not a container image: its config has the media type application/vnd.cncf.helm.config.v1+json",
      ],
      [
        { layers: [{ size: "1" }] },
        "invalid manifest: json: cannot unmarshal string into Go struct field Descriptor.layers.size of type int64",
      ],
      [Buffer.from("<html>Sign in"), `the registry's response is not a manifest: "<html>Sign in"`],
      [{ manifests: [{ digest: "sha256:../../x" }] }, 'invalid digest "sha256:../../x"'],
      [
        { manifests: [{ digest: "x", platform: { os: "windows", architecture: "amd64" } }] },
        `no match for platform in manifest: this machine is linux/${architecture}, and the image has windows/amd64`,
      ],
    ];
    for (const [manifest, expected] of rows) {
      registry.put(manifest, "v1");
      await expect(pull()).rejects.toThrow(expected);
    }
  });

  test("and a layer are checked against their digests and sizes", async () => {
    const layer = manifestOf("v1").layers[0]!;
    const replacing =
      (name: string, size: number): Intercept =>
      (r) =>
        r.name === name ? new Response("x".repeat(size)) : undefined;
    registry.intercept = replacing(registry.put(registry.content.get("v1")!).digest, 1);
    await expect(pull()).rejects.toThrow("unexpected digest");
    registry.intercept = replacing(layer.digest, layer.size);
    await expect(pull()).rejects.toThrow(`expected ${layer.digest}`);
    registry.intercept = replacing(layer.digest, layer.size + 1);
    await expect(pull()).rejects.toThrow(`is larger than the ${layer.size} bytes`);
    expect(store.list()).toEqual([]);
  });
});

describe("authentication", () => {
  const BASIC = `Basic ${btoa("me:se:cret")}`;
  const login = { username: "me", password: "se:cret" };

  /** Makes a registry demand the token "good", which `issueToken` answers requests for. */
  function demandToken(
    server: MockRegistry,
    issueToken: (request: ReceivedRequest) => Response,
    extra = "",
  ): void {
    const challenge = `Bearer realm="${server.origin}/token?tenant=1",service="mock",scope="aws"${extra}`;
    server.intercept = (request) => {
      if (request.kind === "token") return issueToken(request);
      if (request.headers.get("authorization") === "Bearer good") return undefined;
      return denial(401, "no access to team/app", [
        ["www-authenticate", 'Basic realm="mock"'],
        ["www-authenticate", challenge],
      ]);
    };
  }
  const tokenIf = (isAllowed: boolean, code = 401) =>
    isAllowed ? Response.json({ access_token: "good" }) : denial(code, "wrong password");
  const tokenRequests = () => registry.requests.filter(({ kind }) => kind === "token");

  test("prefers Bearer to Basic, and asks once for the repository's and the challenge's scopes", async () => {
    demandToken(registry, () => Response.json({ Token: "good", access_token: "" }));
    expect(await pull()).toBe("app");
    expect(tokenRequests().map(({ url }) => decodeURIComponent(url.search))).toEqual([
      "?tenant=1&service=mock&scope=aws&scope=repository:team/app:pull",
    ]);
  });

  const byGet = (expected: string) => (r: ReceivedRequest) =>
    tokenIf(r.method === "GET" && r.headers.get("authorization") === expected, 404);
  const byPost = (grant: string, field: string, value: string) => (r: ReceivedRequest) =>
    tokenIf(
      r.form.get("grant_type") === grant &&
        r.form.get(field) === value &&
        r.form.get("service") === "mock",
      405,
    );

  test.each([
    ["a password by GET", login, byGet(BASIC), ["GET"]],
    ["an encoded password by GET", { auth: btoa("me:se:cret") }, byGet(BASIC), ["GET"]],
    ["a password by POST", login, byPost("password", "password", "se:cret"), ["GET", "POST"]],
    [
      "an identity token by POST",
      { username: "0000", identityToken: "id" },
      byPost("refresh_token", "refresh_token", "id"),
      ["POST"],
    ],
    [
      "an identity token by GET",
      { identityToken: "id" },
      byGet(`Basic ${btoa(":id")}`),
      ["POST", "GET"],
    ],
    ["a registry token", { registryToken: "good" }, () => status(500), []],
  ])("works with a server that takes %s", async (_, credentials, issueToken, methods) => {
    demandToken(registry, issueToken);
    expect(await pull({ login: credentials })).toBe("app");
    expect(tokenRequests().map(({ method }) => method)).toEqual(methods);
  });

  test("sends a rejected Basic password once for each method, and none that is meant for another server", async () => {
    registry.intercept = ({ headers }) =>
      headers.get("authorization") === BASIC
        ? undefined
        : status(401, { "www-authenticate": "Basic" });
    await expect(pull({ login: { ...login, password: "wrong" } })).rejects.toThrow(
      "pull access denied",
    );
    expect(
      registry.requests
        .filter(({ headers }) => headers.has("authorization"))
        .map(({ method }) => method),
    ).toEqual(["HEAD", "GET"]);
    await expect(
      pull({ login: { ...login, serverAddress: "https://other.test" } }),
    ).rejects.toThrow("no basic auth credentials");
    expect(await pull({ login: { ...login, serverAddress: registry.origin } })).toBe("app");
  });

  test("renews a token that is rejected or has expired in the middle of a pull", async () => {
    demandToken(registry, () => Response.json({ token: "good", expires_in: 10 }));
    const demand = registry.intercept;
    let isRejected = false;
    registry.intercept = (request) => {
      if (request.method === "GET" && request.kind === "manifests") time.advance(11_000);
      if (request.name !== manifestOf("v1").layers[0]!.digest || isRejected) return demand(request);
      isRejected = true;
      return demand({ ...request, headers: new Headers() });
    };
    expect(await pull()).toBe("app");
    expect(tokenRequests()).toHaveLength(3);
  });

  test("gives each host of a redirect only the answer to its own challenge", async () => {
    using gateway = new MockRegistry();
    using cdn = new MockRegistry();
    for (const [name, bytes] of registry.content) cdn.content.set(name, bytes);
    gateway.intercept = ({ url, headers }) =>
      headers.get("authorization") === BASIC
        ? status(307, { location: registry.origin + url.pathname })
        : status(401, { "www-authenticate": "Basic" });
    demandToken(registry, byGet(BASIC));
    const demand = registry.intercept;
    registry.intercept = (r) =>
      demand(r) ??
      (r.kind === "blobs" ? status(302, { location: `${cdn.origin}/cdn/${r.name}` }) : undefined);
    expect(await pull({ name: `${gateway.host}/team/app:v1`, login })).toBe("app");
    const seen = (server: MockRegistry) =>
      new Set(
        server.requests.flatMap((r) =>
          r.kind === "token" ? [] : [r.headers.get("authorization")],
        ),
      );
    expect([gateway, registry, cdn].map(seen)).toEqual([
      new Set([null, BASIC]),
      new Set([null, "Bearer good"]),
      new Set([null]),
    ]);
  });

  test("reports the registry's own reason, and no secret", async () => {
    demandToken(registry, ({ method }) => (method === "GET" ? tokenIf(false) : status(404)));
    await expect(pull({ login })).rejects.toThrow(
      /failed to fetch oauth token: .* 401 Unauthorized: denied: wrong password$/,
    );
    demandToken(registry, () => Response.json({}));
    await expect(pull()).rejects.toThrow(
      "failed to fetch anonymous token: authorization server did not include a token",
    );
    demandToken(registry, () => Response.json({ token: "bad" }), ',error="insufficient_scope"');
    await expect(pull()).rejects.toThrow(
      /pull access denied.*server message: insufficient_scope.*denied: no access to team\/app$/,
    );
    registry.intercept = () => denial(403, "billing is\ndisabled");
    await expect(pull()).rejects.toThrow(/403 Forbidden: denied: billing is disabled$/);
    registry.intercept = ({ kind }) =>
      kind === "cdn" ? status(403) : status(307, { location: "/cdn/x?signature=secret" });
    await expect(pull()).rejects.toThrow(/\/cdn\/x\?signature=REDACTED: 403 Forbidden$/);
  });

  test("retries a token server that is unavailable", async () => {
    demandToken(registry, () => tokenIf(tokenRequests().length > 2, 503));
    expect(await pull()).toBe("app");
    expect(delays).toEqual([100, 200]);
  });
});

describe("a failed request", () => {
  /** Answers the first request for each method and path with `response`. */
  function failOnce(response: () => Response | Promise<Response>): void {
    const seen = new Set<string>();
    registry.intercept = ({ method, name }) =>
      seen.size < seen.add(method + name).size ? response() : undefined;
  }

  test.each([408, 429, 500, 502, 503, 504])(
    "is retried after status %i, for any request",
    async (code) => {
      failOnce(() => status(code));
      expect(await pull()).toBe("app");
      expect(delays).toEqual([100, 100, 100, 100]);
    },
  );

  test.each([
    ["3", 3000],
    ["Thu, 01 Jan 2026 00:00:07 GMT", 7000],
    ["soon", 100],
  ])("with Retry-After: %s waits %i ms", async (header, delay) => {
    failOnce(() => status(429, { "retry-after": header }));
    expect(await pull()).toBe("app");
    expect(new Set(delays)).toEqual(new Set([delay]));
  });

  test.each(["3600", "Fri, 02 Jan 2026 00:00:00 GMT"])(
    "with Retry-After: %s fails at once",
    async (header) => {
      registry.intercept = () => status(429, { "retry-after": header });
      await expect(pull()).rejects.toThrow("429 Too Many Requests");
      expect(delays).toEqual([]);
      expect(registry.requests).toHaveLength(1);
    },
  );

  test("is abandoned after five attempts", async () => {
    registry.intercept = ({ method }) =>
      method === "GET" ? denial(429, "pull rate limit reached") : undefined;
    await expect(pull()).rejects.toThrow("429 Too Many Requests: denied: pull rate limit reached");
    expect(delays).toEqual([100, 200, 400, 800]);
  });

  test("is retried when no response comes", async () => {
    const never = Promise.withResolvers<Response>();
    registry.intercept = () => (registry.requests.length === 1 ? never.promise : undefined);
    const pulled = pull();
    await until("the first request", () => registry.requests.length === 1);
    time.advance(HEADER_TIMEOUT);
    expect(await pulled).toBe("app");
    never.resolve(status(500));
  });

  test("goes to the next host at once if a mirror is unavailable, and the registry's 404 is reported", async () => {
    using mirror = new MockRegistry();
    mirror.intercept = () => status(503, { "retry-after": "5" });
    expect(await pull({ hosts: [{ api: `${mirror.origin}/v2` }, {}] })).toBe("app");
    expect(delays).toEqual([]);
    mirror[Symbol.dispose]();
    const absent = pull({
      name: `${registry.host}/team/app:v2`,
      hosts: [{ api: `${mirror.origin}/v2` }, {}],
    });
    await expect(absent).rejects.toBeInstanceOf(ImageNotFound);
  });

  test("does not follow a redirect to a file", async () => {
    registry.intercept = () => status(307, { location: `file://${dir}/images.json` });
    await expect(pull()).rejects.toThrow('unsupported protocol scheme "file"');
  });
});

test("a pull does not use the connections of an earlier one, which may have gone silent", async () => {
  using balancer = await startBalancer(urlPort(registry.origin));
  const name = `127.0.0.1:${balancer.port}/team/app:v1`;
  const content = await pull({ name });
  balancer.silence();
  expect(await pull({ name })).toBe(content);
});

describe("TLS", () => {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = issueCertificate({ commonName: "registry-ca", isCa: true, ...times });
  const serving = issueCertificate(
    { commonName: "registry", hosts: ["127.0.0.1"], usages: ["serverAuth"], ...times },
    ca,
  );

  test("is verified for an https:// host, without retries", async () => {
    using secure = new MockRegistry(serving);
    await secure.putImage("secure", "v1");
    const api = `${secure.origin}/v2`;
    await expect(pull({ hosts: [{ api }] })).rejects.toThrow(
      "x509: certificate signed by unknown authority",
    );
    expect(delays).toEqual([]);
    expect(await pull({ hosts: [{ api, tls: { ca: [ca.cert] } }] })).toBe("secure");
  });

  test("is detected on localhost and not verified there, but on a host that it redirects to", async () => {
    using secure = new MockRegistry(serving);
    using cdn = new MockRegistry(serving);
    await secure.putImage("secure", "v1");
    const name = `${secure.host}/app:v1`;
    expect(await pull({ name })).toBe("secure");
    secure.intercept = () => status(307, { location: cdn.origin });
    await expect(pull({ name })).rejects.toThrow("x509: certificate signed by unknown authority");
  });
});

test("a pull gets the build that its tag has now, while an older build is still being pulled", async () => {
  const puller = new Puller(store, (domain) => hostsOf(domain, []), clock);
  const name = `${registry.host}/team/app:v1`;
  const blobs = Promise.withResolvers<undefined>();
  const count = (request: string): number =>
    registry.requests.filter(({ method, kind }) => `${method} ${kind}` === request).length;
  registry.intercept = ({ kind }) => (kind === "blobs" ? blobs.promise : undefined);
  const slow = [puller.pull(name), puller.pull(name)];
  await until("both have resolved", () => count("HEAD manifests") === 2 && count("GET blobs") > 0);
  registry.intercept = () => undefined;
  await registry.putImage("fix", "v1");
  const fixed = await puller.pull(name);
  expect(readFileSync(join(store.lowerDirs(fixed)[0]!, "name"), "utf8")).toBe("fix");
  blobs.resolve(undefined);
  for (const old of await Promise.all(slow)) expect(old.id).not.toBe(fixed.id);
  expect(store.list().filter(({ tags }) => tags.includes(name))).toMatchObject([{ id: fixed.id }]);
  // A config and a layer for each build.
  expect(count("GET blobs")).toBe(4);
});
